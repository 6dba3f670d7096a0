#!/usr/bin/env bash
# npm @markwylde/liferaft 1.4.0: a deposed leader commits an unreplicated entry after rejoining.
# Followers compare the last index but not its term, so a conflicting entry survives.
# Expected: all nodes commit "a" and "kept".
# Observed: the old leader commits "a" and "lost".
# Requires Node 22 or later and npm. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm init -y > /dev/null
npm install --no-audit --no-fund --silent @markwylde/liferaft@1.4.0
cat > run.mjs <<'END'
import { setTimeout as pause } from "node:timers/promises";
import Raft from "@markwylde/liferaft";
import Log from "@markwylde/liferaft/log.js";

let cutOff;
const nodes = {};
// A leader may report the same commit twice.
const committed = { old: new Set(), next: new Set(), third: new Set() };
const patience = { old: "100 ms", next: "1 s", third: "1 minute" };
for (const name in patience) {
  const times = { "election min": patience[name], "election max": patience[name] };
  const node = new Raft(name, { ...times, Log, path: `./${name}` });
  node.on("error", () => {}).on("commit", (command) => committed[name].add(command));
  nodes[name] = node;
}
for (const from in nodes) {
  for (const to in nodes) {
    nodes[from].join(to, (packet, done) => {
      if (from === cutOff || to === cutOff) done(new Error("no connection"));
      else nodes[to].emit("data", structuredClone(packet), (answer) => done(undefined, answer));
    });
  }
}
const until = async (isSo) => {
  for (const end = Date.now() + 10_000; !isSo();) {
    if (Date.now() > end) throw new Error(`not seen: ${isSo}`);
    await pause(10);
  }
};
const leads = (name) => nodes[name].state === Raft.LEADER;

await until(() => leads("old"));
await nodes.old.command("a");
await until(() => Object.values(committed).every(({ size }) => size === 1));
cutOff = "old";
await nodes.old.command("lost");
await until(() => leads("next"));
await nodes.next.command("kept");
await until(() => committed.next.size === 2);
cutOff = undefined;
await until(() => Object.values(committed).every(({ size }) => size === 2));
const seen = Object.entries(committed).map(([name, commands]) => `${name}: ${[...commands]}`).join("; ");
console.log(`committed by ${seen}`);
process.exit(seen === "old: a,lost; next: a,kept; third: a,kept" ? 0 : 1);
END
node run.mjs
