/**
 * Command-line advice and exit codes for errors that stop a server.
 *
 * @module
 */

import type { ServerError } from "../../server/mod.ts";
import { CommandFailedError, EXIT_CODE } from "../common/errors.ts";

/** Procedure for adding a member that is configured with etcd's flags. */
const ADD_MEMBER = "run `etcdctl member add NAME --peer-urls URL`, and start with the printed " +
  "variables and an empty data directory";

/**
 * Extends a server error with the commands that resolve it, and selects the exit code.
 *
 * @param nodeId The value of `--id`. Without it, the advice follows etcd's procedures.
 */
export function explainServerError(error: ServerError, nodeId?: number): CommandFailedError {
  const withAdvice = (advice: string, exitCode?: number) =>
    new CommandFailedError(`${error.message}. ${advice}`, { cause: error, exitCode });
  if (nodeId === undefined) {
    switch (error.code) {
      case "MEMBERS_REQUIRED":
        return withAdvice("List the members in --initial-cluster", EXIT_CODE.usage);
      case "PEER_ADDRESS_UNKNOWN":
        return withAdvice("Start with the original --initial-cluster and --initial-cluster-token");
      case "MEMBER_NOT_ADDED":
      case "JOIN_REQUIRED":
        return withAdvice(`To add it, ${ADD_MEMBER}`);
      case "MEMBER_REMOVED":
        return withAdvice(`To run a member here again, ${ADD_MEMBER}`, EXIT_CODE.expelled);
      case "MEMBER_DATA_LOST":
        return withAdvice(
          `Check --data-dir. If the data is lost, run \`etcdctl member remove\`, then ${ADD_MEMBER}`,
          EXIT_CODE.expelled,
        );
    }
  }
  switch (error.code) {
    case "MEMBERS_REQUIRED":
      return withAdvice("--members is required", EXIT_CODE.usage);
    case "PEER_ADDRESS_UNKNOWN":
      return withAdvice("Specify it with --members");
    case "MEMBER_NOT_ADDED":
      return withAdvice("Add it first: `flaredb member add HOST:PORT` prints the ID to use");
    case "JOIN_REQUIRED":
      return withAdvice("Run `flaredb member add HOST:PORT`, then start with --join");
    case "MEMBER_REMOVED":
      return withAdvice(
        "To run a node here again, use `flaredb member add` and start with --join, the new ID " +
          "and an empty data directory",
        EXIT_CODE.expelled,
      );
    case "MEMBER_DATA_LOST":
      return withAdvice(
        `Check --data. If the data is lost, run \`flaredb member replace ${nodeId} HOST:PORT\``,
        EXIT_CODE.expelled,
      );
    default:
      return new CommandFailedError(error.message, { cause: error });
  }
}
