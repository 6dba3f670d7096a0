/**
 * The `etcdctl` invocations to compare, covering each kind of command.
 *
 * @module
 */

/** An etcdctl invocation: its arguments and optional standard input. */
export interface EtcdctlCall {
  /** Space-separated arguments. `$NAME` expands to a value captured by `FOUND`. */
  readonly words: string;
  readonly input?: string;
  /** For a command that never exits: the number of output lines after which it is interrupted. */
  readonly lines?: number;
}

/** Patterns that capture IDs from the output for later commands. The latest match wins. */
export const FOUND: Readonly<Record<string, RegExp>> = {
  LEASE: /^lease (\w+) granted/m,
  NEW_MEMBER: /^Member +(\w+) added/m,
  FOLLOWER: /, (\w+)(?:, [^,\n]+){6}, false, false/,
};

const KEYS = `
put a 1
put a 2 --prev-kv
put b 3 -w json
put b --ignore-value --lease=123
put c 4 -w fields
get a
get a -w json
get a -w fields
get a --rev=2
get a --rev=99
get "" --prefix --keys-only
get a c --print-value-only
get b --from-key --limit=1
get a --prefix --count-only -w fields
get "" --prefix --sort-by=MODIFY --order=DESCEND
get a --hex
get a --consistency=s
get missing
del a --prev-kv
del missing
del b --range -w json
del "" --prefix
del`;

const LEASES = `
lease grant 500
put leased 1 --lease=$LEASE
lease timetolive $LEASE --keys
lease timetolive $LEASE -w json
lease list
lease keep-alive --once $LEASE
put leased 2 --ignore-lease
lease revoke $LEASE
lease revoke $LEASE
lease timetolive $LEASE
lease keep-alive $LEASE
get leased
lease grant 0`;

const MAINTENANCE = `
compaction 5
compaction 5
compaction 999
get a --rev=3
watch a --rev=3
alarm list
alarm disarm
defrag
endpoint health
endpoint health -w json
endpoint status
endpoint status -w json
endpoint status -w table
endpoint hashkv
downgrade validate 3.6
downgrade validate 3.5
downgrade cancel
snapshot save $DIRECTORY/snapshot
snapshot save $DIRECTORY/snapshot --endpoints=$FIRST
member list
member list -w json
member list -w table
member add node-4 --peer-urls=http://127.0.0.1:1001 --learner
member promote $NEW_MEMBER
member update $NEW_MEMBER --peer-urls=http://127.0.0.1:1002
member remove $NEW_MEMBER
member remove 1234
move-leader $FOLLOWER
move-leader 1234
version`;

const USERS = `
auth status
auth enable
user add root:root
user add guest --no-password
user add root:root
user passwd guest --interactive=false < new
user list
role add reader
role add reader
role grant-permission reader read a z
role grant-permission reader readwrite p/ --prefix
role get reader
role list
role get missing
user add one:1
user grant-role one reader
user grant-role one missing
user get one
user get one --detail
user get missing
user grant-role root root
auth enable
auth status --user=root:root
put a 1
put a 1 --user=one:1
put a 1 --user=one:2
put p/a 1 --user=one:1
get a --user=one:1
get 1 --user=one:1
get a zz --user=one:1
member list --user=one:1
user list --user=one:1
lease grant 60 --user=one:1
user revoke-role one reader --user=root:root
put p/a 1 --user=one:1
role revoke-permission reader a z --user=root:root
role revoke-permission reader a z --user=root:root
user delete one --user=root:root
user delete root --user=root:root
role delete reader --user=root:root
auth disable --user=root:root
user list -w json
role list -w json`;

/** Parses one invocation per line. Text after " < " is standard input. */
function plain(list: string): EtcdctlCall[] {
  return list.trim().split("\n").map((line) => {
    const [words, input] = line.split(" < ");
    return { words, input };
  });
}

/** All etcdctl invocations, in execution order. */
export const CALLS: readonly EtcdctlCall[] = [
  ...plain(KEYS),
  { words: "txn", input: 'mod("a") > "0"\n\nput a 1\nget a\n\nput a 2\nget a\n\n' },
  { words: "txn -w json", input: 'value("a") = "2"\n\ndel a\n\nget a\n\n' },
  { words: "txn", input: 'nothing("a") = "2"\n\n\n\n' },
  { words: "watch a --rev=2 --prev-kv", lines: 8 },
  { words: 'watch "" --prefix --rev=2 -w json', lines: 1 },
  { words: "watch -i", input: "watch a --rev=2\n", lines: 3 },
  ...plain(LEASES),
  { words: "lock name echo held" },
  { words: "lock name", lines: 1 },
  { words: "elect name one", lines: 2 },
  { words: "elect name --listen", lines: 0 },
  ...plain(MAINTENANCE),
  { words: "make-mirror --prefix=a --dest-prefix=mirrored/ $FIRST", lines: 0 },
  ...plain("get mirrored --prefix"),
  ...plain(USERS),
];
