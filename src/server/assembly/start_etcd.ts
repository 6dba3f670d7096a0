/**
 * Starts a member from etcd's settings, like `embed.StartEtcd` in Go.
 *
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { resolveIdentity } from "./identity.ts";
import { checkEtcdOptionNames, type EtcdOptions } from "./options.ts";
import { type RunningServer, serve } from "./serve.ts";

/** Handle of a server started by {@linkcode startEtcd}. Disposing of it stops the server. */
export interface RunningEtcd extends RunningServer, AsyncDisposable {
  /** Client URLs with their bound ports, for any etcd client. */
  readonly endpoints: string[];
  /** Path of the data directory. */
  readonly data: string;
}

/**
 * Starts an etcd-compatible server in this process. Without options, it is a single member on free
 * loopback ports with temporary data. Resolves once it is listening; requests then wait for a
 * leader, and `ready` reports when there is one.
 *
 * @throws ConfigError if an option is unknown or invalid.
 * @throws ServerError if the member cannot find or take part in its cluster.
 * @throws BackupError `RESTORE_REQUIRED` if the data directory belongs to etcd.
 * @throws RaftError if the data directory is locked or corrupted, a certificate is unusable, or an
 * address is in use.
 * @throws The reason of `signal`.
 *
 * @example A server for one test
 * ```ts
 * import { EtcdClient } from "flaredb/etcd";
 * import { startEtcd } from "flaredb";
 *
 * await using etcd = await startEtcd();
 * const client = new EtcdClient({ endpoints: etcd.endpoints });
 * await client.put("greeting", "hello");
 * client.close();
 * ```
 */
export async function startEtcd(options: EtcdOptions = {}): Promise<RunningEtcd> {
  checkEtcdOptionNames(options);
  const data = options.data ?? mkdtempSync(join(tmpdir(), "flaredb-"));
  const removeTemporary = (): void => {
    if (options.data === undefined) rmSync(data, { recursive: true, force: true });
  };
  try {
    const server = await serve({
      ...options,
      data,
      ...await resolveIdentity({ ...options, data }),
    });
    const stop = () => server.stop().finally(removeTemporary);
    return {
      ...server,
      endpoints: [...server.clientUrls],
      data,
      stop,
      [Symbol.asyncDispose]: stop,
    };
  } catch (error) {
    removeTemporary();
    throw error;
  }
}
