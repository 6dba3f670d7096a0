/**
 * Readiness notification for systemd units with `Type=notify`. The protocol needs a Unix datagram
 * socket, which Node lacks, so `systemd-notify` sends the message.
 *
 * @module
 */

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Logger } from "../../../api/raft.ts";
import { environment } from "../common/client_tls.ts";
import { errorMessage } from "../common/errors.ts";

/** Reports readiness if `NOTIFY_SOCKET` is set. Logs a failure instead of rejecting. */
export async function notifySystemd(logger: Logger): Promise<void> {
  const socket = environment("NOTIFY_SOCKET");
  if (socket === undefined) return;
  try {
    const env = { NOTIFY_SOCKET: socket, PATH: environment("PATH") ?? "/usr/bin:/bin" };
    await promisify(execFile)("systemd-notify", ["--ready"], { env });
    // Only root may send in the name of the main process. A rejection is not reported to the sender.
    logger.info("notified systemd; unless the unit runs as root, it needs NotifyAccess=all");
  } catch (error) {
    logger.warn(
      `cannot notify systemd: ${errorMessage(error).trim()}; ` +
        "make systemd-notify available, or use Type=exec",
    );
  }
}
