/**
 * The operator's permission to create a cluster with automatic membership.
 *
 * The replica that receives the request asks all initial members whether they know a cluster. If
 * none does, it permits each of those processes to run the bootstrap protocol. A permit names one
 * process by its token and is never stored, so a replica that is wiped later has none. Repeated or
 * concurrent requests permit the same processes, which bootstrap one cluster.
 *
 * @module
 */

import type { InitRequest } from "../../proto/generated/raft.ts";
import type { AutoJoin } from "../contract/options.ts";
import {
  discover,
  type DiscoveryResponse,
  type DiscoveryTransport,
  failureOf,
  type Outcome,
  REQUEST_MS,
  STEP_MS,
} from "./codec.ts";

/** The replica that received an `InitRequest`. */
export interface InitReceiver {
  /** Undefined unless membership is automatic. */
  readonly autoJoin: AutoJoin | undefined;
  readonly transport: DiscoveryTransport;
  readonly name: string;
  readonly knowsCluster: boolean;
  /** Permits this replica to bootstrap, unless it does already. */
  readonly permit?: () => void;
}

/** Sends an `InitRequest`. A failure is returned as a refusal without a code. */
export function requestInit(
  transport: DiscoveryTransport,
  address: string,
  isDryRun: boolean,
): Promise<Pick<DiscoveryResponse, "refusal" | "refusalCode" | "isInitial">> {
  return discover(transport, address, { init: { isDryRun } }, REQUEST_MS)
    .catch((error) => ({
      refusal: `${address}: ${failureOf(error)}`,
      refusalCode: "",
      isInitial: false,
    }));
}

/** Returns whether a caller may create the cluster: it holds an initial member's credentials. */
export function mayInit({ members }: AutoJoin, mayClaim: (name: string) => boolean): boolean {
  return members.some(({ name }) => mayClaim(name!));
}

/** Handles an `InitRequest`. A refusal without a code may be retried. */
export async function respondToInit(
  { isDryRun }: InitRequest,
  mayClaim: (name: string) => boolean,
  { autoJoin, transport, name, knowsCluster, permit }: InitReceiver,
): Promise<Outcome> {
  const refuse = (refusal: string): Outcome => ({ refusalCode: "INIT_REFUSED", refusal });
  if (autoJoin === undefined) return refuse("it runs without autoJoin, and so needs no init");
  if (!mayInit(autoJoin, mayClaim)) {
    return refuse("the caller presented no initial member's peer certificate");
  }
  if (knowsCluster) return clusterExists(name);
  const { cluster, members } = autoJoin;
  const others = members.filter((member) => member.name !== name);
  if (others.length === members.length) {
    return refuse(`"${name}" is not an initial member: use the address of "${members[0].name}"`);
  }
  const answers = await Promise.all(others.map(async ({ name, address }) => {
    try {
      const response = await discover(transport, address!, { cluster }, STEP_MS);
      if (response.name === name || response.exists) return { ...response, name, address };
      return { name, address, failure: `"${response.name}" answers there` };
    } catch (error) {
      return { name, address, failure: failureOf(error) };
    }
  }));
  const informed = answers.find((answer) => "exists" in answer && answer.exists);
  if (informed !== undefined) return clusterExists(informed.name!);
  const failures = answers.flatMap((answer) =>
    "failure" in answer ? `"${answer.name}" at ${answer.address}: ${answer.failure}` : []
  );
  // A silent member may hold the data of an existing cluster. Bootstrapping without its response
  // could create a second, empty one.
  if (failures.length > 0) {
    return { refusal: `all initial members must respond. ${failures.join("; ")}` };
  }
  if (isDryRun) return {};
  // A member closes its port as soon as it gets the permit, so its response may be lost. Treating
  // that as a failure would fail an `init` that has succeeded.
  await Promise.allSettled(answers.map((answer) =>
    "token" in answer && answer.token !== "" &&
    discover(transport, answer.address!, { cluster, permit: answer.token }, STEP_MS)
  ));
  permit?.();
  return {};
}

function clusterExists(name: string): Outcome {
  return { refusalCode: "CLUSTER_EXISTS", refusal: `"${name}" knows that the cluster exists` };
}
