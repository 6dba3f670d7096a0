/**
 * `@flaredb/raft/internal/client`: the part of `internal.ts` that the etcd client needs, and just
 * as unstable. It loads no core, node or SQLite, so that `flaredb get` starts quickly. For
 * that reason it repeats a few public classes.
 *
 * @module
 */

export { abortable } from "../base/abortable.ts";
export { errorMessage } from "../base/error_message.ts";
export { makePrivateDirectory } from "../base/files.ts";
export { checkOptionNames } from "../base/option_names.ts";
export { runtimeName } from "../base/runtime.ts";
export { slabAllocator } from "../base/slab_allocator.ts";
export { LONGEST_TIMER_MS } from "../base/timers.ts";
export { SequenceNumbers } from "../node/sessions/sequence_numbers.ts";
export { bundle, type Codec, type Method } from "../proto/codec.ts";
export { NO_BYTES, WireError } from "../proto/mod.ts";
export { ConfigError, RaftError } from "../raft/errors.ts";
export { isWildcard, parseEndpoint } from "../base/address.ts";
export {
  CHANNEL_OPTIONS,
  channelTarget,
  ClosableCredentials,
} from "../transport/net/channel_options.ts";
export { certificateIsForHost, certificateNames } from "../transport/tls/node_name.ts";
export { readCertificateFile } from "../transport/tls/read_file.ts";
