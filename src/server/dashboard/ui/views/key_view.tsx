/**
 * The detail pane of a key: live value, editor with conflict detection, and history.
 *
 * @module
 */

import { useEffect, useRef, useState } from "preact/hooks";
import { change, type KeyValue } from "../api.ts";
import { type Bytes, bytesOf, hexDump, keyText, lineEndOf, textOf } from "../bytes.ts";
import { Difference } from "./diff.tsx";
import { count, leaseId, size } from "../format.ts";
import { History } from "./history.tsx";
import { address } from "../navigation.ts";
import { useVersions } from "../versions.ts";

const HEX_ROWS_MAX = 256;

/** Renders a key's value and history, or its editor. */
export function KeyView({ name }: { name: Bytes }) {
  const versions = useVersions(name);
  const [isEditing, setEditing] = useState(false);
  const wasEditing = useRef(false);
  useEffect(() => void (wasEditing.current = isEditing), [isEditing]);
  if (versions.problem !== "") return <p class="empty">{versions.problem}</p>;
  if (versions.known === undefined) return <p class="empty">Loading…</p>;
  const [kv = null] = versions.known;
  return (
    <>
      <header class="key">
        <a class="back" href={address("keys")} aria-label="Back to keys">‹</a>
        <h2>{keyText(name)}</h2>
      </header>
      {isEditing
        ? <Editor name={name} newest={kv} onDone={() => setEditing(false)} />
        : kv === null
        ? <p class="empty">Key not found.</p>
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
  /** Whether to focus the Edit button on mount, which restores focus after editing. */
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
    const conflict = "Not deleted: another client modified the key.";
    setProblem(await change(name, undefined, kv.mod_revision!, conflict));
  };
  return (
    <>
      <dl class="meta">
        <Field name="Version" value={count(Number(kv.version))} />
        <Field name="Modified" value={`revision ${kv.mod_revision}`} />
        <Field name="Created" value={`revision ${kv.create_revision}`} />
        <Field name="Size" value={size(value.length)} />
        {kv.lease !== undefined && <Field name="Lease" value={leaseId(kv.lease)} />}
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

/** A term and its value in a description list. */
export function Field({ name, value }: { name: string; value: string }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{value}</dd>
    </div>
  );
}

/**
 * Value editor. Shows a conflict if `newest`, the key's current version (null if deleted), changes
 * while the editor is open. Without a `name`, it creates a key and never overwrites one.
 */
export function Editor({ name, newest, onDone }: {
  name?: Bytes;
  newest: KeyValue | null;
  onDone: () => void;
}) {
  const [base] = useState(newest);
  const [text, setText] = useState(textOf(atob(base?.value ?? "")) ?? "");
  const [problem, setProblem] = useState("");
  const [newName, setNewName] = useState("");
  const isNew = name === undefined;
  useEffect(() => document.getElementById(isNew ? "name" : "value")?.focus(), []);
  const wasChanged = base?.mod_revision !== newest?.mod_revision;
  // A textarea normalizes line endings to LF, so restore the original line endings.
  const lineEnd = lineEndOf(textOf(atob(base?.value ?? "")) ?? "") ?? "\n";
  const value = bytesOf(text.replaceAll(/\r?\n/g, lineEnd));
  /** Saves the value if `known` is still the key's current version. */
  const save = async (known: KeyValue | null): Promise<void> => {
    const key = name ?? bytesOf(newName);
    const hasLease = known?.lease !== undefined;
    const conflict = isNew
      ? "This key already exists."
      : "Not saved: another client modified the key.";
    const problem = await change(key, value, known?.mod_revision ?? "0", conflict, hasLease);
    if (problem !== "") return setProblem(problem);
    onDone();
    if (isNew) location.hash = address("keys", key);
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
      {isNew && <label for="name">Key</label>}
      {isNew && (
        <input
          id="name"
          required
          autocomplete="off"
          spellcheck={false}
          value={newName}
          onInput={(event) => setNewName(event.currentTarget.value)}
        />
      )}
      <label for="value">Value</label>
      <textarea
        id="value"
        aria-keyshortcuts="Control+Enter"
        spellcheck={false}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      {wasChanged && (
        <div class="conflict" role="alert">
          <p>
            <strong>
              Another client {newest === null ? "deleted" : "modified"} this key.
            </strong>{" "}
            Overwriting it would make these changes:
          </p>
          <Difference before={atob(newest?.value ?? "")} after={value} />
          <button type="button" onClick={() => void save(newest)}>Overwrite</button>
        </div>
      )}
      <div class="actions">
        <button type="submit" class="primary" disabled={wasChanged}>
          {isNew ? "Create" : "Save"}
        </button>
        <button type="button" onClick={onDone}>Cancel</button>
        {problem !== "" && <span role="alert">{problem}</span>}
      </div>
    </form>
  );
}
