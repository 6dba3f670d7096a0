/**
 * An S3-compatible bucket as a destination. aws4fetch, an optional dependency, signs the requests.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "../../base/error_message.ts";
import { joinBytes } from "../../base/join_bytes.ts";
import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import { ConfigError } from "../../raft/mod.ts";
import { BackupError } from "../../storage/backup_error.ts";
import {
  type Chunks,
  DamagedObject,
  type Destination,
  isInRange,
  type NameRange,
} from "./destination.ts";

/** Size of an uploaded part and of a downloaded range. Some services need parts of equal size. */
const PART_BYTES = 8 * 1024 * 1024;
const PARTS_MAX = 10_000;
/** Size of the first range, which is all that a reader of the header needs. */
const FIRST_RANGE_BYTES = 256 * 1024;
/** A request may take this long, plus the time for its bytes at the slowest accepted rate. */
const TIMEOUT_MS = 10_000;
const BYTES_PER_MS_MIN = 32;
const RETRY_DELAYS_MS = [100, 400, 1_600];

/**
 * An access key for S3.
 * @ignore
 */
export interface S3Credentials {
  /** ID of the key. */
  readonly accessKeyId: string;
  /** Secret of the key. */
  readonly secretAccessKey: string;
  /** Token of temporary credentials. */
  readonly sessionToken?: string | undefined;
}

/**
 * How to reach an S3-compatible service.
 * @ignore
 */
export interface S3Options {
  /**
   * URL of the service, to which the bucket's name is appended as a path.
   * @default `AWS_ENDPOINT_URL_S3`, `AWS_ENDPOINT_URL`, or else Amazon S3
   */
  readonly endpoint?: string | undefined;
  /**
   * Region of the bucket.
   * @default `AWS_REGION`, `AWS_DEFAULT_REGION`, or else `us-east-1`
   */
  readonly region?: string | undefined;
  /**
   * An access key, or a function that is asked for one before each request, such as a credential
   * provider of the AWS SDK.
   * @default `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN`
   */
  readonly credentials?: S3Credentials | (() => Promise<S3Credentials>) | undefined;
}

const OPTION_NAMES: OptionNames<S3Options> = { endpoint: true, region: true, credentials: true };

interface S3Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** The object, or undefined for the bucket. */
  readonly name?: string;
  readonly query?: Record<string, string>;
  readonly body?: Uint8Array;
  readonly range?: { readonly at: number; readonly bytes: number };
  /** Error codes that the caller handles. */
  readonly expected?: readonly string[];
  readonly signal?: AbortSignal | undefined;
}

interface S3Response {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Buffer;
  /** The error code, unless the request succeeded. */
  readonly code: string | undefined;
}

type Sign = (method: string, url: string, headers: Record<string, string>) => Promise<Headers>;

/** Returns the destination for `s3://bucket/prefix`. Sends no request. Throws `ConfigError`. */
export async function openBucket(url: string, options: S3Options = {}): Promise<Destination> {
  checkOptionNames(options, OPTION_NAMES, "s3");
  const [, bucket, path] = /^s3:\/\/([\w.-]+)((?:\/(?!\.+(?:\/|$))[\w.=-]+)*)\/?$/.exec(url) ?? [];
  if (bucket === undefined) {
    // The value is not quoted, because it may contain credentials.
    throw new ConfigError("an S3 URL must be s3://bucket/prefix, of letters, digits and _ . = - /");
  }
  const { env } = process;
  const {
    endpoint = env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL,
    region = env.AWS_REGION || env.AWS_DEFAULT_REGION || "us-east-1",
    credentials = {
      accessKeyId: env.AWS_ACCESS_KEY_ID ?? "",
      secretAccessKey: env.AWS_SECRET_ACCESS_KEY ?? "",
      sessionToken: env.AWS_SESSION_TOKEN || undefined,
    },
  } = options;
  if (
    typeof credentials !== "function" && !(credentials?.accessKeyId && credentials.secretAccessKey)
  ) {
    throw new ConfigError(
      `${url} needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`,
    );
  }
  if (endpoint && !(/^https?:\/\/[^@?#]+$/.test(endpoint) && URL.canParse(endpoint))) {
    throw new ConfigError("the S3 endpoint must be a URL such as https://s3.example.com");
  }
  const { AwsV4Signer } = await importSigner();
  const sign: Sign = async (method, url, headers) => {
    const { accessKeyId, secretAccessKey, sessionToken } = typeof credentials === "function"
      ? await credentials()
      : credentials;
    const key = { accessKeyId, secretAccessKey, sessionToken, region, service: "s3" };
    return (await new AwsV4Signer({ method, url, headers, ...key }).sign()).headers;
  };
  return new Bucket(url, bucketUrl(bucket, region, endpoint), path && `${path.slice(1)}/`, sign);
}

async function importSigner() {
  // Bundlers tolerate a missing package only if it is imported inside `try`.
  try {
    return await import("aws4fetch");
  } catch {
    throw new ConfigError("an S3 destination needs the package aws4fetch: `npm install aws4fetch`");
  }
}

function bucketUrl(bucket: string, region: string, endpoint: string | undefined): string {
  if (endpoint) return `${endpoint.replace(/\/+$/, "")}/${bucket}`;
  const host = `s3.${region}.amazonaws.com`;
  // Amazon's wildcard certificate does not cover a name with a dot.
  return bucket.includes(".") ? `https://${host}/${bucket}` : `https://${bucket}.${host}`;
}

class Bucket implements Destination {
  readonly url: string;
  readonly concurrentDeletes = 8;
  readonly #base: string;
  readonly #prefix: string;
  readonly #sign: Sign;

  constructor(url: string, base: string, prefix: string, sign: Sign) {
    this.url = url;
    this.#base = base;
    this.#prefix = prefix;
    this.#sign = sign;
  }

  async put(name: string, content: Chunks, signal?: AbortSignal): Promise<void> {
    const send = (request: S3Request) => this.#send({ name, signal, ...request });
    const parts: string[] = [];
    let uploadId = "";
    try {
      for await (const body of inParts(content)) {
        if (parts.length === 0) {
          if (body.length < PART_BYTES) return void await send({ method: "PUT", body });
          const started = await send({ method: "POST", query: { uploads: "" } });
          [uploadId] = elements(started.body, "UploadId");
        }
        if (parts.length === PARTS_MAX) throw new Error(`${name} exceeds 78 GiB: use a directory`);
        const partNumber = `${parts.length + 1}`;
        const { headers } = await send({ method: "PUT", query: { partNumber, uploadId }, body });
        const tag = headers.get("etag");
        parts.push(`<Part><PartNumber>${partNumber}</PartNumber><ETag>${tag}</ETag></Part>`);
      }
      const list = `<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`;
      await send({ method: "POST", query: { uploadId }, body: Buffer.from(list) });
    } catch (error) {
      // The parts of an unfinished upload are invisible, but are billed.
      if (uploadId) {
        await this.#attempt({ method: "DELETE", name, query: { uploadId } }).catch(() => {});
      }
      throw error;
    }
  }

  /** Reads in ranges, so that a broken connection repeats only one of them. */
  async *get(name: string, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    const expected = ["NoSuchKey", "InvalidRange"];
    for (let at = 0, size = Infinity; at < size;) {
      const range = { at, bytes: at === 0 ? FIRST_RANGE_BYTES : PART_BYTES };
      const { code, headers, body } = await this.#send({
        method: "GET",
        name,
        range,
        expected,
        signal,
      });
      if (code === "NoSuchKey") throw new DamagedObject(name, "is missing");
      if (code === "InvalidRange" || body.length === 0) return;
      size = Number(headers.get("content-range")?.split("/")[1] ?? 0);
      at += body.length;
      yield body;
    }
  }

  async list(folder: string, range: NameRange, signal?: AbortSignal): Promise<string[]> {
    const names: string[] = [];
    let start: Record<string, string> = range.after
      ? { "start-after": this.#prefix + range.after }
      : {};
    for (;;) {
      const query = { "list-type": "2", prefix: this.#prefix + folder, ...start };
      const { body } = await this.#send({ method: "GET", query, signal });
      const [isTruncated] = elements(body, "IsTruncated");
      const [token] = elements(body, "NextContinuationToken");
      // The page of a proxy must not pass for an empty or complete listing.
      if (isTruncated !== "false" && !token) {
        throw new BackupError("BACKUP", `${this.#base} sent no S3 listing: check the endpoint`);
      }
      const page = elements(body, "Key").map((key) => key.slice(this.#prefix.length));
      names.push(...page.filter((name) => isInRange(name, range)));
      const isPast = page.some((name) => !isInRange(name, { before: range.before }));
      if (isTruncated === "false" || isPast) return names.sort();
      start = { "continuation-token": token };
    }
  }

  async delete(name: string, signal?: AbortSignal): Promise<void> {
    await this.#send({ method: "DELETE", name, expected: ["NoSuchKey"], signal });
  }

  /** Sends a request, and repeats it after a transient failure. */
  async #send(request: S3Request): Promise<S3Response> {
    const { method, name = "the listing", expected = [], signal } = request;
    for (let attempt = 0;; attempt++) {
      let problem: string;
      let isFinal = attempt === RETRY_DELAYS_MS.length;
      try {
        const response = await this.#attempt(request);
        const { status, code, body } = response;
        if (code === undefined || expected.includes(code)) return response;
        problem = [`HTTP ${status}`, code, ...elements(body, "Message")].filter(Boolean).join(", ");
        isFinal ||= status >= 300 && status < 500 && status !== 408 && status !== 429;
      } catch (error) {
        signal?.throwIfAborted();
        problem = errorMessage((error as Error).cause ?? error);
      }
      if (isFinal) throw new BackupError("BACKUP", `cannot ${method} ${name}: ${problem}`);
      await sleep(RETRY_DELAYS_MS[attempt], undefined, { signal }).catch(() => {});
    }
  }

  async #attempt(
    { method, name, query = {}, body, range, signal }: S3Request,
  ): Promise<S3Response> {
    const search = Object.entries(query).map((pair) => pair.map(encodeURIComponent).join("="));
    const url = `${this.#base}/${name ? this.#prefix + name : ""}` +
      (search.length > 0 ? `?${search.join("&")}` : "");
    const signed = await this.#sign(method, url, {
      "x-amz-content-sha256": createHash("sha256").update(body ?? "").digest("hex"),
      ...range && { range: `bytes=${range.at}-${range.at + range.bytes - 1}` },
    });
    signal?.throwIfAborted();
    // Completing an upload can take minutes, although its request is small.
    const bytes = method === "POST" && body ? PART_BYTES : body?.length ?? range?.bytes ?? 0;
    const controller = new AbortController();
    const abort = () => controller.abort(new Error("the request timed out"));
    const timer = setTimeout(abort, TIMEOUT_MS + bytes / BYTES_PER_MS_MIN);
    signal?.addEventListener("abort", abort);
    try {
      const response = await fetch(url, {
        method,
        headers: signed,
        body: body as Uint8Array<ArrayBuffer> | undefined,
        redirect: "manual",
        signal: controller.signal,
      });
      const { ok, status, headers } = response;
      const received = Buffer.from(await response.arrayBuffer());
      // The completion of an upload can fail with the status 200.
      const hasFailed = !ok || (method === "POST" && received.includes("<Error>"));
      const code = hasFailed ? elements(received, "Code").at(0) ?? "" : undefined;
      return { status, headers, body: received, code };
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
    }
  }
}

/** Regroups chunks into parts of `PART_BYTES`, of which only the last is shorter. */
async function* inParts(content: Chunks): AsyncGenerator<Uint8Array> {
  const pending: Uint8Array[] = [];
  let bytes = 0;
  for await (let chunk of content) {
    while (bytes + chunk.length > PART_BYTES) {
      yield joinBytes([...pending.splice(0), chunk.subarray(0, PART_BYTES - bytes)]);
      chunk = chunk.subarray(PART_BYTES - bytes);
      bytes = 0;
    }
    pending.push(chunk);
    bytes += chunk.length;
  }
  yield joinBytes(pending);
}

const ENTITIES: Record<string, string> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/** Returns the text of each XML element of this name. Those that are read have no children. */
function elements(xml: Buffer, name: string): string[] {
  return [...xml.toString().matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, "g"))].map((match) =>
    match[1].replace(
      /&(?:#(x?[\da-f]+)|(amp|lt|gt|quot|apos));/gi,
      (_, code, entity) => ENTITIES[entity] ?? String.fromCharCode(Number(`0${code}`)),
    )
  );
}
