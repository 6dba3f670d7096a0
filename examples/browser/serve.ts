/**
 * Builds the browser demo and serves it on loopback: `deno task example:browser [PORT]`.
 *
 * @module
 */

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { tmpdir } from "node:os";
import { extname, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { compile } from "../../scripts/npm/compile.ts";

const HERE = fileURLToPath(new URL(".", import.meta.url));
const HOST = "127.0.0.1";
const PORT_DEFAULT = 8080;
const TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
};

/** A running demo server. */
export interface ServedPage {
  /** URL of the demo. */
  readonly url: string;
  close(): Promise<void>;
}

/** Builds and serves the demo. Port 0 selects a free port. */
export async function servePage(port: number): Promise<ServedPage> {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-browser-"));
  const scripts = compile({
    entries: ["examples/browser/main.ts"],
    directory,
    declarations: false,
  });
  const files = new Map<string, string>([
    ["/", join(HERE, "index.html")],
    ["/style.css", join(HERE, "style.css")],
    ...scripts.map((path): [string, string] => [`/${path}`, join(directory, path)]),
  ]);
  const server = await listen(files, port);
  const address = server.address();
  const boundPort = typeof address === "object" && address !== null ? address.port : port;
  return {
    url: `http://${HOST}:${boundPort}/`,
    close: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

function listen(files: ReadonlyMap<string, string>, port: number): Promise<Server> {
  const server = createServer((request, response) => {
    const file = files.get(new URL(request.url ?? "/", "http://page").pathname);
    if (file === undefined) {
      response.writeHead(404).end();
    } else {
      const type = TYPES[extname(file)] ?? "application/octet-stream";
      response.writeHead(200, { "content-type": type }).end(readFileSync(file));
    }
  });
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(port, HOST, () => resolve(server));
  });
}

if (import.meta.main) {
  const page = await servePage(Number(process.argv[2] ?? PORT_DEFAULT));
  console.log(`Open ${page.url} (Ctrl-C to stop)`);
  process.once("SIGINT", () => void page.close().then(() => process.exit(0)));
}
