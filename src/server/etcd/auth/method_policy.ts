/**
 * The access level that each gRPC method requires when authentication is enabled.
 *
 * @module
 */

/**
 * Access level of a method. `user` requires any authenticated user, and `root` requires the root
 * role. `optional` also admits anonymous callers, and `nothing` ignores credentials. The store
 * checks permissions on keys in addition.
 */
type AccessLevel = "nothing" | "optional" | "user" | "root";

/** Default access level of each service, with overrides for individual methods. */
const ACCESS_LEVELS: Readonly<Record<string, AccessLevel>> = {
  "KV": "root",
  "KV/Range": "user",
  "KV/RangeStream": "user",
  "KV/Put": "user",
  "KV/DeleteRange": "user",
  "KV/Txn": "user",
  // As in etcd, each watch of an anonymous stream is rejected individually.
  "Watch": "optional",
  "Lease": "user",
  "Cluster": "root",
  "Cluster/MemberList": "user",
  "Maintenance": "root",
  "Maintenance/Alarm": "user",
  "Maintenance/Status": "user",
  "Auth": "root",
  "Auth/UserGet": "user",
  "Auth/RoleGet": "user",
  "Auth/AuthStatus": "optional",
  "Auth/Authenticate": "nothing",
  "Lock": "user",
  "Election": "user",
  "Health": "nothing",
  "Sessions": "user",
  "Diagnostics": "root",
};

/** Returns the access level for a gRPC path, or undefined if its service has no policy. */
export function accessLevelOf(path: string): AccessLevel | undefined {
  const name = path.slice(path.lastIndexOf(".") + 1);
  return ACCESS_LEVELS[name] ?? ACCESS_LEVELS[name.split("/")[0]!];
}
