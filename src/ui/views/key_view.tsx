/**
 * One key: its value, kept up to date, an editor that notices when somebody else was quicker, and its
 * history.
 *
 * @module
 */

import { useEffect, useRef, useState } from "preact/hooks";
import { change, type KeyValue } from "../api.ts";
import { type Bytes, bytesOf, hexDump, keyText, lineEndOf, textOf } from "../bytes.ts";
import { Difference } from "./diff.tsx";
import { count, leaseId, size } from "../format.ts";
import { History } from "./history.tsx";
import { address, navigate } from "../navigation.ts";
import { useVersions } from "../versions.ts";

const HEX_ROWS_MAX = 256;

/** Shows a key. */
export function KeyView({ name }: { name: Bytes }) {
  const versions = useVersions(name);
  const [isEditing, setEditing] = useState(false);
  const wasEditing = useRef(false);
  useEffect(() => void (wasEditing.current = isEditing), [isEditing]);
  if (versions.problem !== "") return <p class="empty">{versions.problem}</p>;
  if (versions.known === undefined) return <p class="empty">Reading…</p>;
  const [kv = null] = versions.known;
  return (
    <>
      <header class="key">
        <a class="back" href={address("keys")} aria-label="Back to the keys">‹</a>
        <h2>{keyText(name)}</h2>
      </header>
      {isEditing
        ? <Editor name={name} newest={kv} onDone={() => setEditing(false)} />
        : kv === null
        ? <p class="empty">There is no such key.</p>
        : (
          <>
            <Value
              name={name}
              kv={kv}
              hasFocus={wasEditing.current}
              onEdit={() => setEditing(true)}
            />
            <History versions={versions} />
          </>
        )}
    </>
  );
}

function Value({ name, kv, hasFocus, onEdit }: {
  name: Bytes;
  kv: KeyValue;
  /** Whether its first button has the focus, as after an edit. */
  hasFocus: boolean;
  onEdit: () => void;
}) {
  const [problem, setProblem] = useState("");
  const editButton = useRef<HTMLButtonElement>(null);
  useEffect(() => void (hasFocus && editButton.current?.focus()), []);
  const value = atob(kv.value ?? "");
  const text = textOf(value);
  const remove = async (): Promise<void> => {
    if (!confirm(`Delete the key ${keyText(name)}?`)) return;
    try {
      const isDeleted = await change(name, undefined, kv.mod_revision!);
      setProblem(isDeleted ? "" : "It was not deleted: somebody has just changed it.");
    } catch (error) {
      setProblem((error as Error).message);
    }
  };
  return (
    <>
      <dl class="meta">
        <Fact name="Version" value={count(Number(kv.version))} />
        <Fact name="Changed" value={`revision ${kv.mod_revision}`} />
        <Fact name="Created" value={`revision ${kv.create_revision}`} />
        <Fact name="Size" value={size(value.length)} />
        {kv.lease !== undefined && <Fact name="Lease" value={leaseId(kv.lease)} />}
      </dl>
      {text === undefined
        ? (
          <>
            <p class="note">Binary, {count(value.length)} bytes</p>
            <pre class="value" tabIndex={0}>{hexDump(value, HEX_ROWS_MAX)}</pre>
          </>
        )
        : <pre class="value" tabIndex={0}>{text === "" ? <i>(empty)</i> : text}</pre>}
      <div class="actions">
        {text !== undefined && lineEndOf(text) !== undefined && (
          <button type="button" ref={editButton} onClick={onEdit}>Edit</button>
        )}
        <button type="button" onClick={() => void remove()}>Delete…</button>
        {problem !== "" && <span role="alert">{problem}</span>}
      </div>
    </>
  );
}

function Fact({ name, value }: { name: string; value: string }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{value}</dd>
    </div>
  );
}

/** Edits the value that the key had when the editor was opened. @param newest the key now; null if deleted */
function Editor({ name, newest, onDone }: {
  name: Bytes;
  newest: KeyValue | null;
  onDone: () => void;
}) {
  const [base] = useState(newest);
  const [text, setText] = useState(textOf(atob(base?.value ?? "")) ?? "");
  const [problem, setProblem] = useState("");
  const field = useRef<HTMLTextAreaElement>(null);
  useEffect(() => field.current?.focus(), []);
  const wasChanged = base?.mod_revision !== newest?.mod_revision;
  // A text field makes all ends of lines one character.
  const lineEnd = lineEndOf(textOf(atob(base?.value ?? "")) ?? "") ?? "\n";
  const value = bytesOf(text.replaceAll(/\r?\n/g, lineEnd));
  /** @param known the version that the user has seen, which is replaced */
  const save = async (known: KeyValue | null): Promise<void> => {
    try {
      const hasLease = known?.lease !== undefined;
      if (await change(name, value, known?.mod_revision ?? "0", hasLease)) onDone();
      else setProblem("It was not saved: somebody has just changed it.");
    } catch (error) {
      setProblem((error as Error).message);
    }
  };
  return (
    <form
      class="editor"
      onSubmit={(event) => (event.preventDefault(), void save(base))}
      onKeyDown={(event) => {
        if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
        event.currentTarget.requestSubmit();
      }}
    >
      <label for="value">Value</label>
      <textarea
        id="value"
        ref={field}
        aria-keyshortcuts="Control+Enter"
        spellcheck={false}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      {wasChanged && (
        <div class="conflict" role="alert">
          <p>
            <strong>
              Somebody else has {newest === null ? "deleted" : "changed"} this key meanwhile.
            </strong>{" "}
            Your version would change theirs like this:
          </p>
          <Difference before={atob(newest?.value ?? "")} after={value} />
          <button type="button" onClick={() => void save(newest)}>Replace theirs with mine</button>
        </div>
      )}
      <div class="actions">
        <button type="submit" class="primary" disabled={wasChanged}>Save</button>
        <button type="button" onClick={onDone}>Cancel</button>
        {problem !== "" && <span role="alert">{problem}</span>}
      </div>
    </form>
  );
}

/** Asks for a key that is not there yet. */
export function NewKey({ onDone }: { onDone: () => void }) {
  const [name, setName] = useState("");
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => field.current?.focus(), []);
  const [text, setText] = useState("");
  const [problem, setProblem] = useState("");
  const save = async (): Promise<void> => {
    try {
      if (await change(bytesOf(name), bytesOf(text), "0")) {
        onDone();
        navigate(address("keys", bytesOf(name)));
      } else setProblem("This key exists already.");
    } catch (error) {
      setProblem((error as Error).message);
    }
  };
  return (
    <form class="editor" onSubmit={(event) => (event.preventDefault(), void save())}>
      <label for="name">Key</label>
      <input
        id="name"
        required
        ref={field}
        autocomplete="off"
        spellcheck={false}
        value={name}
        onInput={(event) => setName(event.currentTarget.value)}
      />
      <label for="value">Value</label>
      <textarea
        id="value"
        spellcheck={false}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      <div class="actions">
        <button type="submit" class="primary">Create</button>
        <button type="button" onClick={onDone}>Cancel</button>
        {problem !== "" && <span role="alert">{problem}</span>}
      </div>
    </form>
  );
}
