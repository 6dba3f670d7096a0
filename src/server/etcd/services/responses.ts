/**
 * Converts store results to etcd API responses.
 *
 * @module
 */

import type { KvSuccess } from "../../kv/mod.ts";
import type { ResponseHeader, ResponseOperation } from "../protocol/messages.ts";

/** Builds the response to a request or a transaction operation from its store result. */
export function responseOf(header: ResponseHeader, result: KvSuccess): ResponseOperation {
  switch (result.kind) {
    case "range": {
      const { pairs: kvs, more, count } = result;
      return { kind: "range", response: { header, kvs, more, count } };
    }
    case "put":
      return { kind: "put", response: { header, prevKv: result.previous } };
    case "delete-range": {
      const { deleted, previous: prevKvs } = result;
      return { kind: "delete-range", response: { header, deleted, prevKvs } };
    }
    case "txn": {
      const responses = result.results.map((inner) => responseOf(innerHeader(inner), inner));
      return { kind: "txn", response: { header, succeeded: result.succeeded, responses } };
    }
    case "none":
      return result;
  }
}

/** As in etcd, an operation's header has only a revision, and a nested transaction's is empty. */
function innerHeader(result: KvSuccess): ResponseHeader {
  const revision = result.kind === "none" || result.kind === "txn" ? 0 : result.revision;
  return { clusterId: 0n, memberId: 0n, revision, raftTerm: 0 };
}
