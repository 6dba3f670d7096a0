/**
 * The access level that each gRPC method requires when authentication is enabled.
 *
 * @module
 */

/**
 * Access level of a method. `user` requires any authenticated user, and `root` requires the root
 * role. With `keys`, the store checks permissions on the requested keys.
 */
type AccessLevel = "nothing" | "keys" | "user" | "root";

/** Default access level of each service, with overrides for individual methods. */
const ACCESS_LEVELS: Readonly<Record<string, AccessLevel>> = {
  "KV": "root",
  "KV/Range": "keys",
  "KV/RangeStream": "keys",
  "KV/Put": "keys",
  "KV/DeleteRange": "keys",
  "KV/Txn": "keys",
  "Watch": "keys",
  "Lease": "user",
  "Cluster": "root",
  "Cluster/MemberList": "user",
  "Maintenance": "root",
  "Maintenance/Alarm": "user",
  "Maintenance/Status": "user",
  // Changes to users and roles are authorized when they are applied.
  "Auth": "user",
  "Auth/AuthStatus": "keys",
  "Auth/Authenticate": "nothing",
  "Lock": "keys",
  "Election": "keys",
  "Health": "nothing",
  "Sessions": "user",
  "Diagnostics": "root",
};

/** Returns the access level for a gRPC path, or undefined if its service has no policy. */
export function accessLevelOf(path: string): AccessLevel | undefined {
  const name = path.slice(path.lastIndexOf(".") + 1);
  return ACCESS_LEVELS[name] ?? ACCESS_LEVELS[name.split("/")[0]!];
}
