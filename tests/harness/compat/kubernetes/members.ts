/**
 * The three members that the API server stores its objects on: of FlareDB, or of a real etcd to tell
 * whether a difference is ours. Both speak TLS with everybody and ask everybody for a certificate.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { EtcdClient } from "../../../../src/etcd/mod.ts";
import { runArguments, type Runtime } from "../../../../scripts/npm/runtimes.ts";
import { PROJECT_ROOT } from "../../../../scripts/project_files.ts";
import { reservePorts } from "../../reserved_ports.ts";
import { type Certificates, CLUSTER_ID } from "./certificates.ts";
import { Program } from "./program.ts";

export const MEMBER_COUNT = 3;

const READY_DEADLINE_MS = 120_000;
const POLL_MS = 200;

/** What the members run: a program at `path`, and which runtime that is, if it is not etcd. */
export interface Store {
  readonly path: string;
  readonly runtime: Runtime["name"] | "etcd";
}

interface Place {
  readonly id: number;
  readonly client: string;
  readonly peer: string;
}

/** The members, each in a process of its own. */
export class Members {
  readonly endpoints: readonly string[];
  readonly client: EtcdClient;
  readonly #programs: readonly Program[];

  private constructor(
    endpoints: readonly string[],
    client: EtcdClient,
    programs: readonly Program[],
  ) {
    this.endpoints = endpoints;
    this.client = client;
    this.#programs = programs;
  }

  /** Starts them, with their data and logs in `folder`, and waits until they serve. */
  static async start(store: Store, folder: string, certificates: Certificates): Promise<Members> {
    const ports = await reservePorts(2 * MEMBER_COUNT);
    const places = Array.from({ length: MEMBER_COUNT }, (_, index) => ({
      id: index + 1,
      client: `127.0.0.1:${ports[2 * index]}`,
      peer: `127.0.0.1:${ports[2 * index + 1]}`,
    }));
    const command = store.runtime === "etcd" ? etcdArguments : flaredbArguments;
    const programs = places.map((place) => {
      const args = [...command(place, places, folder), ...tlsArguments(place.id, certificates)];
      const runtimeArgs = store.runtime === "etcd"
        ? []
        : runArguments(store.runtime, join(PROJECT_ROOT, "src/cli/main.ts"));
      const log = join(folder, `node-${place.id}.log`);
      return new Program(`member ${place.id}`, [store.path, ...runtimeArgs, ...args], log);
    });
    const { authority, apiServer } = certificates;
    const endpoints = places.map(({ client }) => `https://${client}`);
    const client = new EtcdClient({
      endpoints,
      deadlineMs: 10_000,
      tls: {
        ca: readFileSync(authority),
        certificate: readFileSync(apiServer.certificate),
        privateKey: readFileSync(apiServer.privateKey),
      },
    });
    const members = new Members(endpoints, client, programs);
    for (const program of programs) program.start();
    await members.untilReady();
    return members;
  }

  /** The index of the member that leads. */
  async leader(): Promise<number> {
    for (;;) {
      const seen = await this.#status();
      const leader = seen.findIndex((one) =>
        one !== undefined && one.header.memberId === one.leader
      );
      if (leader >= 0) return leader;
      await setTimeout(POLL_MS);
    }
  }

  /** Resolves when all members know one leader and have applied what it had. */
  async untilReady(): Promise<void> {
    const end = performance.now() + READY_DEADLINE_MS;
    let applied = 0;
    for (;;) {
      for (const program of this.#programs) program.checkRunning();
      const seen = await this.#status();
      const leader = seen.find((one) => one !== undefined && one.header.memberId === one.leader);
      if (applied === 0 && leader !== undefined) applied = Number(leader.raftIndex);
      const isReady = leader !== undefined &&
        seen.every((one) =>
          one?.leader === leader.leader && Number(one.raftAppliedIndex) >= applied
        );
      if (isReady) return;
      if (performance.now() > end) throw new Error("the members do not catch up with a leader");
      await setTimeout(POLL_MS);
    }
  }

  kill(index: number): Promise<void> {
    return this.#programs[index].kill();
  }

  /** Starts a member again that was killed. */
  start(index: number): void {
    this.#programs[index].start();
  }

  /** @throws Error when a member has logged an error: nothing happens here that is one. */
  checkLogs(): void {
    for (const program of this.#programs) {
      const line = program.findOutput(/^[\d:.]+ error /);
      if (line !== undefined) throw new Error(`${program.name} logged ${line}`);
    }
  }

  async stop(): Promise<void> {
    this.client.close();
    await Promise.all(this.#programs.map((program) => program.kill()));
  }

  #status() {
    return Promise.all(
      this.endpoints.map((endpoint) => this.client.status({ endpoint }).catch(() => undefined)),
    );
  }
}

function flaredbArguments({ id }: Place, all: readonly Place[], folder: string): string[] {
  return [
    ...["start", "--id", `${id}`, "--cluster-id", CLUSTER_ID, "--data", join(folder, `data-${id}`)],
    ...["--members", all.map((one) => `${one.id}=${one.peer}/${one.client}`).join()],
    // A log so short that a member that was away needs a snapshot.
    ...["--compact-entries", "100", "--compact-keep", "20", "--compact-keep-lagging", "100"],
  ];
}

function etcdArguments({ id, client, peer }: Place, all: readonly Place[], folder: string) {
  return [
    ...["--name", `node-${id}`, "--data-dir", join(folder, `data-${id}`), "--log-level", "warn"],
    ...["--listen-client-urls", `https://${client}`, "--advertise-client-urls"],
    ...[`https://${client}`, "--listen-peer-urls", `https://${peer}`, "--peer-client-cert-auth"],
    ...["--initial-advertise-peer-urls", `https://${peer}`, "--initial-cluster-state", "new"],
    ...["--initial-cluster", all.map((one) => `node-${one.id}=https://${one.peer}`).join()],
  ];
}

/** Options that both have. */
function tlsArguments(id: number, { authority, members }: Certificates): string[] {
  const { certificate, privateKey } = members[id - 1];
  const of = (prefix: string): string[] => [
    ...[`--${prefix}trusted-ca-file`, authority, `--${prefix}cert-file`, certificate],
    ...[`--${prefix}key-file`, privateKey],
  ];
  return [...of(""), ...of("peer-"), "--client-cert-auth"];
}
