/**
 * The Kubernetes API server, and its HTTP API.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { readFileSync, writeFileSync } from "node:fs";
import { Agent, request as httpsRequest } from "node:https";
import type { IncomingMessage } from "node:http";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { reservePorts } from "../../reserved_ports.ts";
import type { Certificates } from "./certificates.ts";
import { Program } from "./program.ts";

/** How long events live. */
export const EVENT_TTL_MS = 20_000;

/** How often the API server compacts: what is older than this interval, at most twice as old. */
export const COMPACTION_INTERVAL_MS = 45_000;

const TOKEN = "scenario";
const READY_DEADLINE_MS = 240_000;
const CALL_DEADLINE_MS = 40_000;
const POLL_MS = 300;

/** An object of the API, or a list, or a refusal, as JSON. */
// deno-lint-ignore no-explicit-any
export type Json = any;

/** What a request was answered with; `code` is 0 when no answer came, and `body` says why. */
export interface Answer {
  readonly code: number;
  readonly body: Json;
}

/** The API server, which is killed and started again. */
export class ApiServer {
  readonly url: string;
  readonly #program: Program;
  readonly #authority: string;
  // No keep-alive: Deno 2.9.3 can send a request twice (findings/deno_http_sends_twice.sh).
  readonly #agent = new Agent({ keepAlive: false });

  private constructor(url: string, program: Program, authority: string) {
    this.url = url;
    this.#program = program;
    this.#authority = authority;
  }

  /** Starts the program at `path` on `endpoints`, and waits until it is ready. */
  static async start(
    path: string,
    folder: string,
    endpoints: readonly string[],
    { authority, apiServer: own }: Certificates,
  ): Promise<ApiServer> {
    const [port] = await reservePorts(1);
    const tokens = join(folder, "tokens.csv");
    writeFileSync(tokens, `${TOKEN},admin,1,system:masters\n`, { mode: 0o600 });
    const program = new Program("kube-apiserver", [
      // Where others would reach it, which may not be loopback; nobody tries.
      ...[path, "--bind-address", "127.0.0.1", "--advertise-address", "192.0.2.1"],
      ...["--secure-port", `${port}`, "--token-auth-file", tokens],
      ...["--tls-cert-file", own.certificate, "--tls-private-key-file", own.privateKey],
      ...["--etcd-servers", endpoints.join(), "--etcd-cafile", authority],
      ...["--etcd-certfile", own.certificate, "--etcd-keyfile", own.privateKey],
      ...["--etcd-compaction-interval", `${COMPACTION_INTERVAL_MS}ms`],
      ...["--event-ttl", `${EVENT_TTL_MS}ms`, "--service-cluster-ip-range", "10.0.0.0/24"],
      ...["--service-account-issuer", "https://kubernetes.default.svc"],
      ...["--service-account-key-file", own.certificate],
      ...["--service-account-signing-key-file", own.privateKey],
      // What is created is not to wait for controllers, which do not run here.
      ...["--disable-admission-plugins", "ServiceAccount,ResourceQuota"],
      // Watches of this kind go to the store, all others to the memory of the API server.
      ...["--watch-cache-sizes", "resourcequotas#0"],
    ], join(folder, "kube-apiserver.log"));
    const server = new ApiServer(
      `https://127.0.0.1:${port}`,
      program,
      readFileSync(authority, "utf8"),
    );
    program.start();
    await server.untilReady();
    return server;
  }

  /** Options with which kubectl reaches it. */
  kubectlOptions(certificates: Certificates): string[] {
    return [
      ...["--server", this.url, "--token", TOKEN],
      ...["--certificate-authority", certificates.authority],
    ];
  }

  async untilReady(): Promise<void> {
    const end = performance.now() + READY_DEADLINE_MS;
    for (;;) {
      this.#program.checkRunning();
      const { code, body } = await this.call("GET", "/readyz");
      if (code === 200) return;
      if (performance.now() > end) {
        throw new Error(`kube-apiserver does not get ready: ${JSON.stringify(body)}`);
      }
      await setTimeout(POLL_MS);
    }
  }

  /** Kills it and starts it again. */
  async restart(): Promise<void> {
    await this.#program.kill();
    this.#program.start();
    await this.untilReady();
  }

  async stop(): Promise<void> {
    this.#agent.destroy();
    await this.#program.kill();
  }

  /** Sends a request; never rejects. */
  async call(method: string, path: string, body?: Json): Promise<Answer> {
    try {
      const signal = AbortSignal.timeout(CALL_DEADLINE_MS);
      const response = await this.#send(method, path, body, signal);
      let text = "";
      for await (const part of response.setEncoding("utf8")) text += part;
      const isJson = response.headers["content-type"]?.startsWith("application/json");
      return { code: response.statusCode ?? 0, body: isJson ? JSON.parse(text) : text };
    } catch (error) {
      return { code: 0, body: String(error) };
    }
  }

  /**
   * The events of a watch as they come, until it ends, breaks off or `signal` is aborted. A refusal is
   * an event as well.
   */
  async *watch(path: string, signal: AbortSignal): AsyncGenerator<Json> {
    try {
      const response = await this.#send("GET", path, undefined, signal);
      if (response.statusCode !== 200) {
        response.resume();
        return yield { type: "ERROR", object: { code: response.statusCode } };
      }
      let rest = "";
      for await (const part of response.setEncoding("utf8")) {
        const lines = (rest + part).split("\n");
        rest = lines.pop()!;
        for (const line of lines) yield JSON.parse(line);
      }
    } catch {
      // The server has ended, or nobody wants to hear more: who asked goes on from the last line.
    }
  }

  #send(method: string, path: string, body: Json, signal: AbortSignal): Promise<IncomingMessage> {
    const bytes = Buffer.from(body === undefined ? "" : JSON.stringify(body));
    return new Promise((resolve, reject) => {
      const sent = httpsRequest(this.url + path, {
        method,
        signal,
        agent: this.#agent,
        ca: this.#authority,
        headers: {
          authorization: `Bearer ${TOKEN}`,
          "content-type": "application/json",
          // Without it, the body of a DELETE is taken for the next request.
          "content-length": bytes.length,
        },
      }, resolve);
      sent.once("error", reject).end(bytes);
    });
  }
}
