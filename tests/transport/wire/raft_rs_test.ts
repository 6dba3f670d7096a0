/**
 * Wire compatibility tests with messages recorded from a tikv/raft-rs 0.7.0 cluster of three voters
 * and a learner.
 */

import { readFileSync } from "node:fs";
import { test } from "node:test";
import assert from "node:assert/strict";
import {
  createConfState,
  createEntry,
  createMessage,
  decodeConfChange,
  type EntryType,
  type Message,
  type MessageType,
} from "../../../src/raft/mod.ts";
import { decodeMessage, encodeMessage } from "../../../src/transport/wire/mod.ts";
import { schema } from "./support.ts";

interface RecordedMessage {
  readonly bytes: string;
  readonly message: Record<string, number | boolean> & {
    readonly type: MessageType;
    readonly context?: string;
    readonly entries?: readonly {
      readonly type: EntryType;
      readonly term: number;
      readonly index: number;
      readonly command: string;
      readonly context: string;
    }[];
    readonly snapshot?: { index: number; term: number; voters: number[]; learners: number[] };
  };
}

const url = new URL("raft_rs_messages.json", import.meta.url);
const recorded: readonly RecordedMessage[] = JSON.parse(readFileSync(url, "utf8"));

const bytesOf = (hex: string): Uint8Array => new Uint8Array(Buffer.from(hex, "hex"));
const contextOf = (hex = ""): Uint8Array | undefined => hex === "" ? undefined : bytesOf(hex);

function expected({ message }: RecordedMessage): Message {
  const { context, entries = [], snapshot, ...plain } = message;
  return createMessage(
    {
      ...plain,
      context: contextOf(context),
      entries: entries.map((entry) =>
        createEntry({
          ...entry,
          command: bytesOf(entry.command),
          context: contextOf(entry.context),
        })
      ),
      snapshot: snapshot && {
        metadata: { ...snapshot, confState: createConfState(snapshot) },
        data: new Uint8Array(0),
      },
    } as Partial<Message> & { type: MessageType },
  );
}

test("every message type from raft-rs decodes correctly", () => {
  for (const sample of recorded) {
    const { snapshot, ...message } = decodeMessage(bytesOf(sample.bytes));
    const { snapshot: expectedSnapshot, ...rest } = expected(sample);
    assert.deepEqual(message, rest, sample.bytes);
    assert.equal(snapshot?.metadata.index, expectedSnapshot?.metadata.index);
    assert.deepEqual(snapshot?.metadata.confState, expectedSnapshot?.metadata.confState);
  }
  assert.equal(new Set(recorded.map(({ message }) => message.type)).size, 14);
});

test("encoded messages are equivalent to those of raft-rs", () => {
  // Compare decoded values: raft-rs orders fields differently and does not pack repeated fields.
  const Schema = schema.lookupType("eraftpb.Message");
  for (const sample of recorded) {
    const written = Schema.decode(encodeMessage(expected(sample)));
    assert.deepEqual(
      Schema.toObject(written),
      Schema.toObject(Schema.decode(bytesOf(sample.bytes))),
    );
  }
});

test("configuration changes from raft-rs decode correctly", () => {
  const changes = recorded.flatMap((sample) => expected(sample).entries)
    .filter(({ type }) => type !== "normal")
    .map(({ type, command }) => decodeConfChange(type as "conf-change", command));
  assert.deepEqual(changes, [
    { type: "add-learner", peerId: 4, context: new TextEncoder().encode("where") },
    {
      transition: "joint-explicit",
      changes: [{ type: "add-node", peerId: 4 }, { type: "remove-node", peerId: 1 }],
      context: undefined,
    },
  ]);
});
