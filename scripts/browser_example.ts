/**
 * Builds the browser demo and serves it on loopback: `deno task example:browser [PORT]`.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { extname, join } from "node:path";
import process from "node:process";
import { buildSync } from "esbuild";
import { PROJECT_ROOT } from "./project_files.ts";

const EXAMPLE = join(PROJECT_ROOT, "examples/browser");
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
  const [script] = buildSync({
    entryPoints: [join(EXAMPLE, "main.ts")],
    bundle: true,
    format: "esm",
    write: false,
  }).outputFiles;
  const files = new Map<string, Uint8Array>([
    ["/index.html", readFileSync(join(EXAMPLE, "index.html"))],
    ["/style.css", readFileSync(join(EXAMPLE, "style.css"))],
    ["/main.js", script.contents],
  ]);
  const server = await listen(files, port);
  const address = server.address();
  const boundPort = typeof address === "object" && address !== null ? address.port : port;
  return {
    url: `http://${HOST}:${boundPort}/`,
    close: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

function listen(files: ReadonlyMap<string, Uint8Array>, port: number): Promise<Server> {
  const server = createServer((request, response) => {
    const path = new URL(request.url ?? "/", "http://page").pathname.replace(/^\/$/, "/index.html");
    const file = files.get(path);
    if (file === undefined) {
      response.writeHead(404).end();
    } else {
      response.writeHead(200, { "content-type": TYPES[extname(path)] }).end(file);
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
