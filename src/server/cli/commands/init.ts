/**
 * `flaredb init`: creates a cluster whose members run with `--auto-join`.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import { initCluster } from "../../../../mod.ts";
import { certificateDnsNames, parseNodeName } from "../../../api/internal.ts";
import { CancelledError, TimedOutError } from "../../../api/node.ts";
import type { TlsOptions } from "../../../api/transport_grpc.ts";
import { type ClientTlsFlags, clientTlsOf } from "../common/client_tls.ts";
import { examples, integer } from "../common/command.ts";
import { CommandFailedError, EXIT_CODE, UsageError } from "../common/errors.ts";
import type { Terminal } from "../common/terminal.ts";

/** Defines `flaredb init`. */
export function defineInit(command: Command, terminal: Terminal): void {
  command
    .description(
      "Create a new cluster from initial members that are waiting with --auto-join or autoJoin. " +
        "Run it once. It is refused if an initial member knows a cluster.",
    )
    .argument("<address>", "peer URL or HOST:PORT of any initial member")
    .option("--cacert <file>", "CA of the peers; without it, the member is not verified")
    .option("--cert <file>", "peer certificate of an initial member")
    .option("--key <file>", "private key of that certificate")
    .option("--timeout-ms <ms>", "time to wait for the initial members", integer(1), 60_000)
    .addHelpText(
      "after",
      examples(
        "flaredb init http://db-0.db:2380",
        "flaredb init https://db-0.db:2380 --cacert ca.pem --cert node-db-0.pem --key node-db-0.key",
      ),
    )
    .action(async (address, flags) => {
      const tls = peerTlsOf(flags, address);
      const options = { tls, timeoutMs: flags.timeoutMs, signal: terminal.signal };
      await initCluster(address, options).catch((cause) => {
        if (cause instanceof CancelledError) throw new CommandFailedError(cause.message, { cause });
        if (!(cause instanceof TimedOutError)) throw cause;
        throw new CommandFailedError(cause.message, { cause, exitCode: EXIT_CODE.unavailable });
      });
      terminal.out("Cluster created.\n");
    });
}

/** Selects the trust model that fits the certificate. */
function peerTlsOf(flags: ClientTlsFlags, address: string): TlsOptions | undefined {
  if (/^(http|unix):/.test(address)) return undefined;
  const given = clientTlsOf(flags);
  if (given === undefined && !/^(https|unixs):/.test(address)) return undefined;
  const { ca, certificate, privateKey } = given ?? {};
  if (certificate === undefined || privateKey === undefined) {
    throw new UsageError("a peer port with TLS requires --cert and --key");
  }
  const hasNodeName = certificateDnsNames(certificate).some(parseNodeName);
  const trust = ca === undefined ? "none" : hasNodeName ? "flaredb" : "etcd";
  return { certificates: { ca, certificate, privateKey }, trust };
}
