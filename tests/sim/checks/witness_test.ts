import assert from "node:assert/strict";
import { test } from "node:test";
import { isWitness } from "../../../src/sim/checks/linearizability.ts";
import { history, REGISTER } from "./histories.ts";

const WITNESSES: Readonly<Record<string, string>> = {
  "sequential operations": "1 0-1 put 1\n1 2-3 get 1",
  "a read ordered after an overlapping write": "1 0-3 put 1\n2 1-2 get 1",
  "a read ordered before an overlapping write": "2 1-2 get 0\n1 0-3 put 1",
  "a write of unknown outcome that took effect late":
    "2 1-2 get 0\n2 3-4 put 2\n1 0-? put 1\n2 5-6 get 1",
  "operations that share a timestamp, in reverse order": "2 2-3 get 0\n1 0-2 put 1",
  "an independent order for each key": "1 2-3 y:put 1\n2 0-1 x:get 0\n1 4-5 x:put 1",
};

const NONE: Readonly<Record<string, string>> = {
  "a wrong response": "1 0-1 put 1\n1 2-3 get 0",
  "a real-time order violation": "1 2-3 get 0\n1 0-1 put 1",
  "a real-time order violation across a third operation": "1 4-5 get 0\n2 0-9 get 0\n3 0-1 put 1",
  "a write of unknown outcome before it was called": "1 3-? put 1\n2 1-2 get 1",
  "a compare-and-swap that cannot succeed": "1 0-1 cas 1 2 yes\n2 0-1 put 1",
};

for (const [name, text] of Object.entries(WITNESSES)) {
  test(`valid witness: ${name}`, () => {
    assert.equal(isWitness(history(text), REGISTER), true);
  });
}

for (const [name, text] of Object.entries(NONE)) {
  test(`invalid witness: ${name}`, () => assert.equal(isWitness(history(text), REGISTER), false));
}
