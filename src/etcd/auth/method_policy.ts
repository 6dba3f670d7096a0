/**
 * What the callers of each method must be once users count, so that none is served to whoever comes.
 *
 * @module
 */

/**
 * What the callers of a method must be once users count: a `user` who has logged in, or one who has the
 * role `root`. With `keys` the store decides by the keys of the request.
 */
type CallerNeed = "nothing" | "keys" | "user" | "root";

/** What each service needs, by its name, and each method that needs something else. */
const NEEDS: Readonly<Record<string, CallerNeed>> = {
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
  // Who may change what is decided when that is applied.
  "Auth": "user",
  "Auth/AuthStatus": "keys",
  "Auth/Authenticate": "nothing",
  "Lock": "keys",
  "Election": "keys",
  "Health": "nothing",
  "Sessions": "user",
  "Diagnostics": "root",
};

/** What the callers of the method at a path must be; undefined when nobody has said so of its service. */
export function needOf(path: string): CallerNeed | undefined {
  const name = path.slice(path.lastIndexOf(".") + 1);
  return NEEDS[name] ?? NEEDS[name.split("/")[0]!];
}
