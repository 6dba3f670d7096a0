/** A replicated counter. Run it in three terminals with the arguments 1, 2 and 3. */
import process from "node:process";
import { open } from "@flaredb/raft";

let sum = 0;
const node = await open({
  id: Number(process.argv[2]),
  cluster: "counter",
  data: `./data-${process.argv[2]}`,
  members: { 1: "127.0.0.1:7001", 2: "127.0.0.1:7002", 3: "127.0.0.1:7003" },
  machine: {
    apply: (command) => sum += command[0],
    snapshot: () => new TextEncoder().encode(String(sum)),
    restore: (state) => sum = Number(new TextDecoder().decode(state)),
  },
});
console.log((await node.propose(Uint8Array.of(5), { timeoutMs: 60_000 })).result);
