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
import { TestProcess } from "../../process.ts";

/** Time to live of Kubernetes events. */
export const EVENT_TTL_MS = 20_000;

/** Compaction interval of the API server, which retains one to two intervals of history. */
export const COMPACTION_INTERVAL_MS = 45_000;

const TOKEN = "scenario";
const READY_TIMEOUT_MS = 240_000;
const CALL_TIMEOUT_MS = 40_000;
const POLL_MS = 300;

/** JSON of a Kubernetes object, list or error status. */
// deno-lint-ignore no-explicit-any
export type Json = any;

/** An HTTP response. If the request failed, `code` is 0 and `body` is the error message. */
export interface ApiResponse {
  readonly code: number;
  readonly body: Json;
}

/** A kube-apiserver process that can be killed and restarted. */
export class ApiServer {
  readonly url: string;
  readonly #launch: () => TestProcess;
  #process: TestProcess;
  readonly #authority: string;
  // No keep-alive: Deno 2.9.3 can send a request twice (findings/deno_http_sends_twice.sh).
  readonly #agent = new Agent({ keepAlive: false });

  private constructor(url: string, launch: () => TestProcess, authority: string) {
    this.url = url;
    this.#launch = launch;
    this.#process = launch();
    this.#authority = authority;
  }

  /** Starts the program at `path` on `endpoints`, and waits until it is ready. */
  static async start(
    path: string,
    directory: string,
    endpoints: readonly string[],
    { authority, apiServer: own }: Certificates,
  ): Promise<ApiServer> {
    const [port] = await reservePorts(1);
    const tokens = join(directory, "tokens.csv");
    writeFileSync(tokens, `${TOKEN},admin,1,system:masters\n`, { mode: 0o600 });
    const args = [
      // The advertised address must not be loopback. Nothing connects to it.
      ...["--bind-address", "127.0.0.1", "--advertise-address", "192.0.2.1"],
      ...["--secure-port", `${port}`, "--token-auth-file", tokens],
      ...["--tls-cert-file", own.certificate, "--tls-private-key-file", own.privateKey],
      ...["--etcd-servers", endpoints.join(), "--etcd-cafile", authority],
      ...["--etcd-certfile", own.certificate, "--etcd-keyfile", own.privateKey],
      ...["--etcd-compaction-interval", `${COMPACTION_INTERVAL_MS}ms`],
      ...["--event-ttl", `${EVENT_TTL_MS}ms`, "--service-cluster-ip-range", "10.0.0.0/24"],
      ...["--service-account-issuer", "https://kubernetes.default.svc"],
      ...["--service-account-key-file", own.certificate],
      ...["--service-account-signing-key-file", own.privateKey],
      // These admission plugins wait for controllers, which this test does not run.
      ...["--disable-admission-plugins", "ServiceAccount,ResourceQuota"],
      // Disable the watch cache for resource quotas, so that their watches reach the store.
      ...["--watch-cache-sizes", "resourcequotas#0"],
    ];
    const launch = () =>
      new TestProcess(path, args, { logFile: join(directory, "kube-apiserver.log") });
    const server = new ApiServer(
      `https://127.0.0.1:${port}`,
      launch,
      readFileSync(authority, "utf8"),
    );
    await server.untilReady();
    return server;
  }

  /** Returns the kubectl flags for connecting to this API server. */
  kubectlOptions(certificates: Certificates): string[] {
    return [
      ...["--server", this.url, "--token", TOKEN],
      ...["--certificate-authority", certificates.authority],
    ];
  }

  async untilReady(): Promise<void> {
    const end = performance.now() + READY_TIMEOUT_MS;
    for (;;) {
      this.#process.checkRunning();
      const { code, body } = await this.call("GET", "/readyz");
      if (code === 200) return;
      if (performance.now() > end) {
        throw new Error(`kube-apiserver did not become ready: ${JSON.stringify(body)}`);
      }
      await setTimeout(POLL_MS);
    }
  }

  /** Kills and restarts the API server, and waits until it is ready. */
  async restart(): Promise<void> {
    await this.#process.stop("SIGKILL");
    this.#process = this.#launch();
    await this.untilReady();
  }

  async stop(): Promise<void> {
    this.#agent.destroy();
    await this.#process.stop("SIGKILL");
  }

  /** Sends a request; never rejects. */
  async call(method: string, path: string, body?: Json): Promise<ApiResponse> {
    try {
      const signal = AbortSignal.timeout(CALL_TIMEOUT_MS);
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
   * Yields watch events until the stream ends or `signal` aborts. An HTTP error becomes an `ERROR`
   * event.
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
      // The server exited or the watch was aborted. The caller resumes from the last event.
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
          // Without a content length, the body of a DELETE is parsed as the next request.
          "content-length": bytes.length,
        },
      }, resolve);
      sent.once("error", reject).end(bytes);
    });
  }
}
