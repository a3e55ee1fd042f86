/**
 * Resolves members' client addresses. The sources are the cluster file, the configuration in the log, and
 * each member's announcement on connecting. A new or moved member might not appear in any cluster file.
 */

import { formatAddress, type HostPort, parseAddress } from "../base/host-port.ts";
import { memberName } from "../base/identity.ts";
import { addressOf, noMembers, replicasOf } from "../core/raft/configuration.ts";
import type { Configuration, MemberId } from "../core/raft/types.ts";
import { hostNamesOf, isHostOrAlias } from "./config/address.ts";
import type { ClusterConfig } from "./config/types.ts";
import { resolveMember } from "./node/membership-plan.ts";

export class AddressBook {
  /** The latest configuration in this node's log. */
  configuration: Configuration = noMembers;
  readonly #config: ClusterConfig;
  /** The host names that the cluster file lists for this node and its peers. */
  #hosts: ReadonlySet<string>;

  constructor(config: ClusterConfig) {
    this.#config = config;
    this.#hosts = hostNamesOf(config);
  }

  /** Updates the host names from a reloaded cluster file. */
  reload(config: ClusterConfig): void {
    this.#hosts = hostNamesOf(config);
  }

  /**
   * Returns true if clients may use this host name in requests. The host names of all members are accepted,
   * because redirects point to them.
   */
  isKnownHost(name: string): boolean {
    const members = replicasOf(this.configuration).map(
      (member) => parseAddress(addressOf(this.configuration, member)?.http ?? "")?.host.toLowerCase() ?? "",
    );
    return [...this.#hosts, ...members].some((host) => isHostOrAlias(name, host));
  }

  /**
   * Returns the URL of a member, given its ID or name, or undefined if no address is known. Prefers the
   * address that the member announced, because the member may have moved since it was added.
   */
  urlOf(
    idOrName: string,
    self: { readonly name: string; readonly id: MemberId | undefined },
    known: {
      readonly leader: MemberId | undefined;
      /** Returns the address that a member announced. */
      readonly httpOf: (member: MemberId) => string | undefined;
    },
  ): string | undefined {
    const member = resolveMember(this.configuration, idOrName, known.leader);
    const inFile = (name: string): HostPort | undefined =>
      this.#config.members.find(({ id }) => id === name)?.http;
    // A member and its replacement may share a name, so compare IDs when possible.
    const isSelf = member === undefined ? memberName(idOrName) === self.name : member === self.id;
    const advertised = isSelf
      ? undefined
      : member && (known.httpOf(member) ?? addressOf(this.configuration, member)?.http);
    const configured = inFile(isSelf ? self.name : memberName(idOrName));
    const found = advertised ?? (configured && formatAddress(configured));
    return found === undefined
      ? undefined
      : `${this.#config.security.tls === undefined ? "http" : "https"}://${found}`;
  }
}
