/**
 * Serves the status page at `/`, with its script, stylesheet and icon. The document shows the essentials
 * without JavaScript. An unauthorized caller gets the page without data, rather than an error. The page must
 * load before it can prompt the user for a token.
 */
import { readFileSync } from "node:fs";
import type { FastifyReply, FastifyRequest } from "fastify";
import type { Caller } from "../../../api/access.ts";
import type { HttpContext } from "../handlers/exchange.ts";
import { dispatchLocal } from "../handlers/local.ts";
import { commonHeaders, notStarted } from "../handlers/render/problems.ts";
import { routeRejectionOf } from "../handlers/request/authorize.ts";
import { validateRequest } from "../handlers/request/validate.ts";
import { advanceTimes } from "../page/clock.ts";
import { type HttpGet, loadPageData } from "../page/load.ts";
import { overview } from "../page/location.ts";
import { type PageData, PageLoadError } from "../page/model.ts";
import { icon, style } from "../page/style.ts";
import { htmlOf, part } from "../page/vdom.ts";
import { type PageState, pageOf, titleOf } from "../page/view.ts";

interface PageFile {
  readonly type: string;
  readonly text: string;
}

/**
 * The browser loads nothing from other origins and runs no inline scripts, so a lock name cannot inject a
 * script.
 */
const pageHeaders = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
};

let files: ReadonlyMap<string, PageFile> | undefined;

/** Reads the page's files once at startup, because they may be replaced on disk while the process runs. */
export function loadPage(): void {
  if (files !== undefined) return;
  const script = readFileSync(new URL("../page/page-bundle.js", import.meta.url), "utf8");
  files = new Map([
    ["style.css", { type: "text/css; charset=utf-8", text: style }],
    ["icon.svg", { type: "image/svg+xml", text: icon }],
    ["main.js", { type: "text/javascript; charset=utf-8", text: script }],
  ]);
}

/** Serves a static file. Returns false if it does not exist. */
export function servePageFile(
  { options }: HttpContext,
  name: string,
  request: FastifyRequest,
  reply: FastifyReply,
): boolean {
  const file = files?.get(name);
  if (file === undefined) return false;
  reply.headers(commonHeaders(options, request.id)).headers(pageHeaders).type(file.type).send(file.text);
  return true;
}

/**
 * Timeout for loading the data that is rendered into the document. The page's script refetches the data as
 * soon as the script loads.
 */
const loadTimeoutMs = 1_000;

export function servePage(
  context: HttpContext,
  caller: Caller,
  request: FastifyRequest,
  reply: FastifyReply,
  failed: (error: unknown) => void,
): void {
  documentFor(context, caller, request).then((text) => {
    const headers = commonHeaders(context.options, request.id);
    reply.headers(headers).headers(pageHeaders).type("text/html; charset=utf-8").send(text);
  }, failed);
}

async function documentFor(context: HttpContext, caller: Caller, request: FastifyRequest): Promise<string> {
  const { seen, refused } = await loadDataFor(context, caller, request);
  const needsToken = refused?.status === 401;
  const failure = refused === undefined || needsToken ? undefined : { title: refused.message, advice: [] };
  const state: PageState = { seen, at: new Date().toISOString().replace(/\.\d+Z/, "Z"), failure };
  const note = needsToken ? "Viewing locks requires a token. Enable JavaScript to enter one. " : "";
  const head = part(
    "head",
    {},
    part("meta", { charset: "utf-8" }),
    part("meta", { name: "viewport", content: "width=device-width, initial-scale=1" }),
    part("title", {}, titleOf(state)),
    part("link", { rel: "icon", href: "page/icon.svg" }),
    part("link", { rel: "stylesheet", href: "page/style.css" }),
    part("script", { type: "module", src: "page/main.js" }),
  );
  const body = part(
    "body",
    { "data-needs": needsToken ? "token" : undefined },
    pageOf(state),
    part("noscript", {}, part("p", { class: "panel" }, `${note}Reload the page to update it.`)),
  );
  return `<!doctype html>\n${htmlOf(part("html", { lang: "en" }, head, body))}\n`;
}

/** Loads the page's data through in-process requests, with the caller's permissions. */
async function loadDataFor(
  context: HttpContext,
  caller: Caller,
  { id }: FastifyRequest,
): Promise<{ readonly seen?: PageData; readonly refused?: PageLoadError }> {
  const { options, host } = context;
  if (options.node() === undefined) return { refused: new PageLoadError(503, notStarted(options, caller)) };
  // Check access here rather than by making a request. On a secured cluster, a rejected request would write
  // an audit entry on every page load.
  const rejection = routeRejectionOf(caller, { kind: "route", id: "get-cluster", param: "" });
  if (rejection !== undefined) return { refused: new PageLoadError(401, rejection.problem.detail) };
  const get: HttpGet = (path) =>
    new Promise((resolve) => {
      // History reads files and may query other members, so leave it to the script.
      if (path.startsWith("v1/history")) return resolve({ status: 0, body: undefined });
      const cancelTimer = host.after(loadTimeoutMs, () => {
        hangUp();
        resolve({ status: 503, body: { detail: "This node did not respond in time." } });
      });
      const localRequest = {
        id,
        method: "GET",
        target: `/${path}`,
        identify: () => ({ caller }),
        validateRequest,
      };
      const hangUp = dispatchLocal(context, localRequest, (status, _headers, text) => {
        cancelTimer();
        resolve({ status, body: JSON.parse(String(text)) });
      });
    });
  try {
    const seen = await loadPageData(get, overview);
    const quietMs = options.node()?.status().quietMs ?? 0;
    const runsOut = seen.cluster.leader === undefined ? "nothing" : "all";
    return { seen: { ...seen, found: advanceTimes(seen.found, quietMs, runsOut) } };
  } catch (error) {
    if (error instanceof PageLoadError) return { refused: error };
    throw error;
  }
}
