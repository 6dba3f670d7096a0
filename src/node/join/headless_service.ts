/**
 * Finds the replicas of a Kubernetes StatefulSet through its headless service. DNS lists a pod even
 * while it is partitioned or its process is down, so it reveals members that cannot be polled.
 *
 * @module
 */

import { lookup } from "node:dns/promises";
import type { MemberRecord } from "../../raft/mod.ts";
import { endpointsOf } from "../../transport/address.ts";

/** Resolves a host name to its IP addresses. */
export type Lookup = (host: string) => Promise<readonly string[]>;

/** Matches `SET-N.SERVICE` and `SET-N.SERVICE.NAMESPACE.svc…`, and captures the service's name. */
const POD_HOST = /^[^.]+-\d+\.([^.]+(?:\.[^.]+\.svc(?:\..*)?)?)$/;

const systemLookup: Lookup = async (host) =>
  (await lookup(host, { all: true })).map(({ address }) => address);

/** The pods behind the initial members' service, according to DNS. */
export class HeadlessService {
  /** Host name of the service. Undefined unless all initial members are pods of one service. */
  readonly host: string | undefined;
  readonly #lookup: Lookup;
  /** The latest answer for each host name. A failed lookup is no evidence that a pod is gone. */
  readonly #answers = new Map<string, readonly string[]>();
  readonly #pending = new Set<string>();
  /** Host names whose latest lookup failed. */
  readonly #failed = new Set<string>();

  constructor(initial: readonly MemberRecord[], lookup = systemLookup) {
    const [host, ...others] = initial.map(({ address }) => POD_HOST.exec(hostOf(address!))?.[1]);
    this.host = others.every((other) => other === host) ? host : undefined;
    this.#lookup = lookup;
  }

  /** Resolves the service and the hosts of these member addresses again. */
  refresh(addresses: readonly string[]): void {
    if (this.host === undefined) return;
    for (const host of [this.host, ...addresses.map(hostOf)]) {
      if (this.#pending.has(host)) continue;
      this.#pending.add(host);
      void this.#lookup(host).catch(() => undefined).then((answer) => {
        this.#pending.delete(host);
        if (answer === undefined) this.#failed.add(host);
        else this.#failed.delete(host);
        this.#answers.set(host, answer ?? this.#answers.get(host) ?? []);
      });
    }
  }

  /**
   * Returns the IP addresses of the pods other than those at these member addresses, or undefined
   * until the first lookup of the service has ended.
   */
  podsExcept(addresses: readonly string[]): string[] | undefined {
    if (this.host === undefined) return [];
    const known = addresses.flatMap((address) => this.#answers.get(hostOf(address)) ?? []);
    return this.#answers.get(this.host)?.filter((ip) => !known.includes(ip));
  }

  /** Returns whether the latest lookups succeeded, and the service lists none of these members. */
  excludes(addresses: readonly string[]): boolean {
    if (this.host === undefined) return false;
    const hosts = [this.host, ...addresses.map(hostOf)];
    if (hosts.some((host) => this.#failed.has(host) || !this.#answers.has(host))) return false;
    return this.podsExcept(addresses)!.length === this.#answers.get(this.host)!.length;
  }
}

function hostOf(address: string): string {
  return endpointsOf(address)[0].host;
}
