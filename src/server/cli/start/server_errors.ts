/**
 * Command-line advice and exit codes for errors that stop a server.
 *
 * @module
 */

import type { ServerError } from "../../assembly/mod.ts";
import { CommandFailedError, EXIT_CODE } from "../common/errors.ts";

const ADD_MEMBER = "run `flaredb member add URL`, and start with the printed command and an " +
  "empty data directory";

/** Extends a server error with the commands that resolve it, and selects the exit code. */
export function explainServerError(error: ServerError): CommandFailedError {
  const withAdvice = (advice: string, exitCode?: number) =>
    new CommandFailedError(`${error.message}. ${advice}`, { cause: error, exitCode });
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
        "Check --data-dir. If the data is lost, run `flaredb member replace ID URL`, and start " +
          "with the printed command",
        EXIT_CODE.expelled,
      );
  }
}
