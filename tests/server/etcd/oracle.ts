/**
 * Helpers for tests that compare this server with responses recorded from etcd 3.7.4. Revisions are
 * written relative to `B`, the store's initial revision, and member identity is omitted.
 */

import type { EtcdServerOptions } from "../../../src/server/etcd/mod.ts";
import { type Plain, ReferenceClient } from "./reference_client.ts";
import { type Served, withServer } from "./support.ts";

/** Runs `action` with a client of a new server, whose store is at revision 1. */
export function withReference(
  action: (client: ReferenceClient, served: Served) => Promise<void>,
  options?: Partial<EtcdServerOptions>,
): Promise<void> {
  return withServer(async (served) => {
    const client = new ReferenceClient(served.address);
    try {
      await action(client, served);
    } finally {
      client.close();
    }
  }, options);
}

/** Formats a revision relative to the store's initial revision: `B`, `B+1` and so on. */
export function relative(revision: string | undefined): string {
  const above = Number(revision ?? 0) - 1;
  return above < 0 ? "0" : above === 0 ? "B" : `B+${above}`;
}

/** Formats a pair as `a=1 c1 m2 v2 L77`: relative create and mod revisions, version, lease. */
export function pairOf(kv: Plain): string {
  const { key, value = "", createRevision = 1, modRevision = 1, version = 0, lease } = kv;
  const above = (revision: string) => Number(revision) - 1;
  return `${key}=${value} c${above(createRevision)} m${above(modRevision)} v${version}` +
    (lease === undefined ? "" : ` L${lease}`);
}

/** Formats a watch response as one line. */
export function watchLine(response: Plain): string {
  const { watchId = "0", header, created, canceled, compactRevision, cancelReason, events } =
    response;
  const parts = [`${watchId}`, relative(header?.revision)];
  if (created) parts.push("created");
  if (canceled) parts.push("canceled");
  if (compactRevision !== undefined) parts.push(`compacted ${relative(compactRevision)}`);
  if (cancelReason !== undefined) parts.push(cancelReason);
  for (const { type = "PUT", kv, prevKv } of events ?? []) {
    parts.push(`${type} ${pairOf(kv)}${prevKv === undefined ? "" : ` (${pairOf(prevKv)})`}`);
  }
  return parts.join(" | ");
}
