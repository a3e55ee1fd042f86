/**
 * The names that the hook assigns to agents. A main agent is named after its session. Each subagent has its
 * own name, so that the tools can distinguish subagents. All of a session's edit locks share one holder, so
 * that a file can pass between an agent and its subagents.
 */
import { createHash } from "node:crypto";

const subagentSuffix = /\/sub-[0-9a-f]{8}$/;

/**
 * Returns an agent's name. `subagentId` is empty for the main agent. A subagent's ID is shortened to a hash,
 * because the model has to repeat the name in every call.
 */
export function agentName(session: string, subagentId: string): string {
  if (subagentId === "") return session;
  return `${session}/sub-${createHash("sha256").update(subagentId).digest("hex").slice(0, 8)}`;
}

/** Returns the named holder that owns the edit locks for `agent`'s session. */
export function editorOf(agent: string): string {
  return `agent ${sessionOf(agent)}`;
}

/**
 * Returns true if the two names refer to the same agent, or to a main agent and one of its subagents. Returns
 * false for two different subagents.
 */
export function canShareFiles(one: string, other: string): boolean {
  return sessionOf(one) === other || one === sessionOf(other) || one === other;
}

function sessionOf(agent: string): string {
  return agent.replace(subagentSuffix, "");
}
