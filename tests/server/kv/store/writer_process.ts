/** Child process that writes keys in scattered order to the store in the given directory. */

import process from "node:process";
import { KvStore } from "../../../../src/server/kv/mod.ts";
import { put } from "../support.ts";

const store = KvStore.open({ directory: process.argv[2] });
for (let i = 0; i < 4_000; i++) put(store, `key${i * 7919 % 2_000}`.padEnd(200), "value");
store.close();
