/**
 * One member of a service in release 1 or 2, which writes continuously and prints each outcome.
 * Release 2 adds a command and changes another. A line on standard input ends
 * the writes; the next one prints the state.
 */
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { json, type LogCommand, open, RequestError } from "../../mod.ts";
import { adminPort } from "../../src/server/api/admin.ts";

const { id, data, client, members, version } = JSON.parse(process.argv[2]);
let rows: { key: string; price: number }[] = [];
const machine = {
  apply({ type, key }: { type: string; key: string }, entry: Pick<LogCommand, "version">) {
    const price = version >= 2 && entry.version >= 2 ? 20 : 10;
    rows.push({ key, price: version >= 2 && type === "tag" ? 0 : price });
  },
  snapshot: () => json().encode(rows),
  restore: (state: Uint8Array) => void (rows = json<typeof rows>().decode(state)),
};
const admin = adminPort({ address: client });
const node = await open({
  id,
  cluster: "shop",
  data,
  members,
  machine,
  commands: json(),
  version,
  admin,
});
process.once("SIGTERM", () => node.stop());
void node.stopped.then((error) => {
  if (error !== undefined) console.error(error);
  process.exit(error === undefined ? 0 : 1);
});

let isWriting = true;
const writers = ["add", version >= 2 ? "tag" : "add"].map(async (type, writer) => {
  for (let count = 0; isWriting; count++) {
    const key = `${type}-${process.pid}-${writer}-${count}`;
    try {
      await node.propose({ type, key }, { requires: type === "tag" ? 2 : 0 });
      console.log(`acknowledged ${key}`);
    } catch (error) {
      if (!(error instanceof RequestError) || error.code === "APPLY") throw error;
      if (error.code === "VERSION_UNSUPPORTED") console.log(`rejected ${key}`);
    }
    await sleep(10);
  }
});

for await (const _ of createInterface({ input: process.stdin })) {
  if (isWriting) {
    isWriting = false;
    await Promise.all(writers);
    console.log("idle");
    continue;
  }
  await node.read({ timeoutMs: Infinity });
  console.log(`state ${JSON.stringify(rows)}`);
}
