/**
 * Results of the store as responses of the API.
 *
 * @module
 */

import type { KvSuccess } from "../../kv/mod.ts";
import type { ResponseHeader, ResponseOperation } from "../api/messages.ts";

/** The response to a request, or to an operation of a transaction, that came to this result. */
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
      const responses = result.results.map((one) => responseOf(innerHeader(one), one));
      return { kind: "txn", response: { header, succeeded: result.succeeded, responses } };
    }
    case "none":
      return result;
  }
}

/** Inside a transaction headers carry a revision only, and those of transactions nothing, as in etcd. */
function innerHeader(result: KvSuccess): ResponseHeader {
  const revision = result.kind === "none" || result.kind === "txn" ? 0 : result.revision;
  return { clusterId: 0n, memberId: 0n, revision, raftTerm: 0 };
}
