/**
 * `flaredb.v1.Sql`: statements of `flaredb sql` and `RemoteDatabase`.
 *
 * @module
 */

import process from "node:process";
import {
  type AdminTarget,
  certificateNames,
  decodeStatements,
  errorMessage,
  type Method,
} from "../../api/internal.ts";
import { Database, SqlError, type SqlStatement } from "../../api/sqlite.ts";
import { escapeControls } from "../base/escape_controls.ts";
import { type Call, CallRejection, GrpcStatus } from "../client_port/mod.ts";
import type { MemberHandlers } from "../etcd/admin_server.ts";
import { type SqlRequest, type SqlResponse, SqlService } from "../proto/generated/etcd.ts";

/** Time for which a call waits for a quorum, before its client tries another member. */
const QUORUM_WAIT_MS = 3_000;

/** Maximum characters of SQL or of an error in a log message. */
const LOGGED_LENGTH_MAX = 2_000;

/** An admitted call. */
interface SqlCall {
  readonly db: Database;
  readonly caller: string;
  /** Options of the steps that only need a quorum. */
  readonly step: { regionId: number | undefined; signal: AbortSignal; timeoutMs: number };
}

/** Registers the SQL service. */
export function addSqlMethods(handlers: MemberHandlers, target: AdminTarget): void {
  const { node } = target;
  const add = <Response>(
    method: Method<SqlRequest, Response>,
    serve: (request: SqlRequest, call: SqlCall) => Promise<Response>,
  ) =>
    handlers.addStream<SqlRequest, Response>(method as never, async (request, call) => {
      // A browser cannot speak gRPC without TLS, but may hold the operator's certificate.
      if (call.metadata.origin !== undefined) {
        reject(GrpcStatus.PERMISSION_DENIED, "SQL requests from web pages are not allowed");
      }
      const { signal } = call;
      const regionId = request.regionId || undefined;
      const timeoutMs = Math.max(0, call.deadline - Date.now());
      const db = databaseOf(target, regionId).with({ signal, timeoutMs });
      const step = { regionId, signal, timeoutMs: Math.min(timeoutMs / 2, QUORUM_WAIT_MS) };
      await new Promise<void>((resolve) => call.whenCapacity(resolve));
      const response = await serve(request, { db, step, caller: callerOf(call) }).catch((error) => {
        // The replica has moved during the call. This status leaves the outcome of a write open.
        if (error?.code === "UNKNOWN_REGION") reject(GrpcStatus.UNAVAILABLE, error.message);
        throw error;
      });
      // Calls that were admitted together would otherwise each hold an unread result.
      let hasCapacity = false;
      call.whenCapacity(() => hasCapacity = true);
      if (!hasCapacity) reject(GrpcStatus.UNAVAILABLE, "too many responses are undelivered");
      await call.send(response);
    });

  add(SqlService.Query, (request, { db, step }) => {
    const barrier = () => request.isLocal ? undefined : node.read(step);
    return responseOf(db.queryForClient(statementsOf(request), barrier));
  });
  add(SqlService.OpenSession, async (_, { step }) => ({ id: await node.openSessionId(step) }));
  add(SqlService.CloseSession, async ({ position }, { step }) => {
    await node.closeSessionId(position.id, step);
    return {};
  });
  add(SqlService.Write, async (request, { db, step, caller }) => {
    const { position } = request;
    const statements = statementsOf(request);
    await node.read({ ...step, waitForApply: false });
    const { regionId, hasLogger } = node.localReplica(step.regionId);
    const name = escapeControls(`${position.id}/${position.sequence}`).slice(0, LOGGED_LENGTH_MAX);
    const log = (event: string): void => {
      const text = `SQL write ${name} by ${caller} in region ${regionId}: ${event}`;
      if (hasLogger) target.logger.info(text);
      else process.emitWarning(text);
    };
    // Logged first, because the write can commit even if this member crashes.
    log(`requested ${quoted(statements.map(({ sql }) => sql).join("; "))}`);
    try {
      const response = await responseOf(db.writeForClient(statements, position));
      log(response.errorCode === "" ? "committed" : `failed with ${response.errorCode}`);
      return response;
    } catch (error) {
      log(`not confirmed: ${quoted(errorMessage(error))}`);
      throw error;
    }
  });
}

function databaseOf({ node, isMultiRegion }: AdminTarget, regionId: number | undefined): Database {
  if (regionId === undefined && isMultiRegion) {
    const text = "this node has many regions: choose one with --region or regionId";
    reject(GrpcStatus.INVALID_ARGUMENT, text);
  }
  if (regionId !== undefined && !node.regionIds().includes(regionId)) {
    reject(GrpcStatus.NOT_FOUND, `this node does not host region ${regionId}`);
  }
  if (node.localReplica(regionId).machine.descriptor?.format !== "sqlite") {
    const text = "this node's state machine is not a SQL database: check the endpoint and region";
    reject(GrpcStatus.FAILED_PRECONDITION, text);
  }
  return Database.of(node, regionId);
}

function statementsOf({ statements }: SqlRequest): SqlStatement[] {
  try {
    return decodeStatements(statements);
  } catch {
    reject(GrpcStatus.INVALID_ARGUMENT, "the statements of the request are malformed");
  }
}

async function responseOf(results: Promise<string | undefined>): Promise<SqlResponse> {
  try {
    return { results: await results ?? "", errorCode: "", errorMessage: "" };
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    return { results: "", errorCode: error.code, errorMessage: error.message };
  }
}

function callerOf({ certificate, peer }: Call): string {
  const name = certificate ? certificateNames(certificate) : "an unauthenticated client";
  return escapeControls(`${name} at ${peer}`);
}

/** Quotes a client's text, which could otherwise forge log lines. */
function quoted(text: string): string {
  const omitted = text.length - LOGGED_LENGTH_MAX;
  return escapeControls(JSON.stringify(text.slice(0, LOGGED_LENGTH_MAX))) +
    (omitted > 0 ? ` and ${omitted} more characters` : "");
}

function reject(code: number, text: string): never {
  throw new CallRejection({ code, details: `flaredb: ${text}` });
}
