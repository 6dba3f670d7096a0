/** Embedded nodes with admin ports, and an in-process CLI to operate them. */
import { join } from "node:path";
import { type Node, open, type OpenOptions } from "../../../mod.ts";
import { adminPort } from "../../../src/server/admin/mod.ts";
import { runCommandLine } from "../../../src/server/cli/command_line.ts";
import { FakeTerminal } from "../../server/cli/fake_terminal.ts";
import { reservePorts } from "../../harness/reserved_ports.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";

export const LONG = { timeoutMs: 60_000 };

/** Addresses and a factory for the nodes 1 to 4 of the cluster `shop`. */
export interface Nodes {
  readonly directory: string;
  peer(id: number): string;
  admin(id: number): string;
  start(id: number, options?: Partial<OpenOptions>): Promise<Node>;
}

/** Runs `body` with a cluster of the given initial members, then stops all started nodes. */
export function withNodes(initial: number[], body: (nodes: Nodes) => Promise<void>): Promise<void> {
  return withDirectory(async (directory) => {
    const ports = await reservePorts(8);
    const peer = (id: number) => `127.0.0.1:${ports[id - 1]}`;
    const admin = (id: number) => `127.0.0.1:${ports[id + 3]}`;
    const started: Node[] = [];
    const start: Nodes["start"] = async (id, options) => {
      const node = await open({
        id,
        cluster: "shop",
        data: join(directory, String(id)),
        members: Object.fromEntries(initial.map((id) => [id, peer(id)])),
        address: peer(id),
        admin: adminPort({ address: admin(id) }),
        tickMs: 30,
        machine: { apply() {}, snapshot: () => new Uint8Array(), restore() {} },
        ...options,
      });
      started.push(node);
      return node;
    };
    try {
      await body({ directory, peer, admin, start });
    } finally {
      await Promise.all(started.map((node) => node.stop({ handoverMs: 0 })));
    }
  });
}

/** Runs a CLI command and returns its exit code and combined output. */
export async function flaredb(...args: string[]): Promise<{ code: number; text: string }> {
  const terminal = new FakeTerminal();
  const code = await runCommandLine(args, terminal);
  return { code, text: terminal.output + terminal.errors };
}

/** Creates a CA and certificates for node 1, alice and bob. Returns the node's file paths. */
export async function createCertificates(directory: string, days = 365) {
  const common = ["--dir", directory, "--cluster", "shop", "--days", String(days)];
  await flaredb("cert", "ca", "--dir", directory);
  await flaredb("cert", "node", ...common, "--name", "1", "--hosts", "127.0.0.1");
  for (const name of ["alice", "bob"]) await flaredb("cert", "client", ...common, "--name", name);
  return {
    ca: join(directory, "ca.pem"),
    certificate: join(directory, "node-1.pem"),
    privateKey: join(directory, "node-1.key"),
  };
}
