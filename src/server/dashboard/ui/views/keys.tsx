/**
 * The Keys view: key tree, search and detail pane.
 *
 * @module
 */

import { useEffect, useRef, useState } from "preact/hooks";
import { type Bytes, keyText } from "../bytes.ts";
import { follow, useTask } from "../feed.ts";
import { type Entry, type Page, readPage, type Search, search } from "../key_pages.ts";
import { Editor, KeyView } from "./key_view.tsx";
import { address } from "../navigation.ts";
import { sleep } from "../api.ts";

/** Renders the key browser, with the `selected` key in the detail pane. */
export function Keys({ selected }: { selected: Bytes | undefined }) {
  const [text, setText] = useState("");
  const [isNew, setNew] = useState(false);
  useEffect(() => setNew(false), [selected]);
  return (
    <div class={`keys ${selected !== undefined || isNew ? "has-key" : ""}`}>
      <section class="list" aria-label="Keys">
        <div class="tools">
          <input
            type="search"
            id="search"
            placeholder="Search keys"
            aria-label="Search keys"
            aria-keyshortcuts="/"
            value={text}
            onInput={(event) => setText(event.currentTarget.value)}
          />
          <button type="button" onClick={() => setNew(true)}>New key</button>
        </div>
        {text === "" ? <Tree selected={selected} /> : <Results text={text} selected={selected} />}
      </section>
      <section class="detail" aria-label="Key">
        {isNew
          ? <Editor newest={null} onDone={() => setNew(false)} />
          : selected === undefined
          ? <p class="empty">Select a key to see its value and its history.</p>
          : <KeyView key={selected} name={selected} />}
      </section>
    </div>
  );
}

/** A row of the key tree. `isMore` marks the "Show more" row of a directory. */
interface Row extends Entry {
  readonly parent: Bytes;
  readonly level: number;
  readonly isMore?: boolean;
}

function Tree({ selected }: { selected: Bytes | undefined }) {
  const [directories, setDirectories] = useState<ReadonlyMap<Bytes, Page>>(new Map());
  const [focused, setFocused] = useState<Bytes>();
  const [problem, setProblem] = useState("");
  const list = useRef<HTMLUListElement>(null);

  const read = async (prefix: Bytes, more = false): Promise<void> => {
    try {
      const known = more ? directories.get(prefix) : undefined;
      const page = await readPage(prefix, known?.next);
      const entries = [...known?.entries ?? [], ...page.entries];
      setDirectories((now) => new Map(now).set(prefix, { entries, next: page.next }));
      setProblem("");
    } catch (error) {
      setProblem((error as Error).message);
    }
  };
  const close = (prefix: Bytes): void => {
    setDirectories((now) =>
      new Map([...now].filter(([key]) => key === "" || !key.startsWith(prefix)))
    );
  };
  useEffect(() => {
    void read("");
    for (const prefix of directoriesOf(selected ?? "")) void read(prefix);
  }, []);
  useAutoRefresh(directories, read);

  const rows = rowsOf(directories, "", 1);
  const current = rows.find((row) => idOf(row) === focused) ??
    rows.find((row) => row.key === selected) ?? rows[0];
  const open = (row: Row): void => {
    setFocused(idOf(row));
    if (row.isMore) void read(row.parent, true);
    else if (!row.isDirectory) location.hash = address("keys", row.key);
    else if (directories.has(row.key)) close(row.key);
    else void read(row.key);
  };
  const move = (event: KeyboardEvent): void => {
    const at = rows.indexOf(current!);
    const isOpen = current !== undefined && directories.has(current.key);
    const targets: Readonly<Record<string, () => Row | undefined>> = {
      ArrowDown: () => rows[at + 1],
      ArrowUp: () => rows[at - 1],
      Home: () => rows[0],
      End: () => rows.at(-1),
      ArrowRight: () => {
        if (current!.isDirectory && !isOpen) open(current!);
        return isOpen ? rows[at + 1] : current;
      },
      ArrowLeft: () => {
        if (isOpen && current!.isDirectory) close(current!.key);
        return isOpen && current!.isDirectory
          ? current
          : rows.find(({ key }) => key === current!.parent);
      },
    };
    const target = targets[event.key]?.();
    if (target === undefined) return;
    event.preventDefault();
    setFocused(idOf(target));
    list.current?.querySelector<HTMLElement>(`[data-id="${CSS.escape(idOf(target))}"]`)?.focus();
  };

  if (problem !== "") return <p class="empty">{problem}</p>;
  if (!directories.has("")) return <p class="empty">Loading…</p>;
  if (rows.length === 0) return <p class="empty">This store has no keys.</p>;
  return (
    <ul class="tree" role="tree" aria-label="Keys" ref={list} onKeyDown={move}>
      {rows.map((row) => (
        <li role="none" key={idOf(row)}>
          <button
            type="button"
            role="treeitem"
            class={row.isMore ? "more" : row.isDirectory ? "directory" : ""}
            data-id={idOf(row)}
            tabIndex={row === current ? 0 : -1}
            aria-level={row.level}
            aria-expanded={row.isDirectory ? directories.has(row.key) : undefined}
            aria-selected={row.key === selected}
            style={{ paddingInlineStart: `${row.level * 16}px` }}
            onClick={() => open(row)}
          >
            {row.isMore ? "Show more" : keyText(row.key.slice(row.parent.length)) || "(empty)"}
          </button>
        </li>
      ))}
    </ul>
  );
}

function idOf({ key, isDirectory, isMore }: Row): string {
  return `${isMore ? "more" : isDirectory ? "directory" : "key"} ${key}`;
}

function rowsOf(directories: ReadonlyMap<Bytes, Page>, parent: Bytes, level: number): Row[] {
  const directory = directories.get(parent);
  if (directory === undefined) return [];
  const rows = directory.entries.flatMap((entry): Row[] => [
    { ...entry, parent, level },
    ...(entry.isDirectory ? rowsOf(directories, entry.key, level + 1) : []),
  ]);
  if (directory.next === undefined) return rows;
  return [...rows, { key: parent, isDirectory: false, isMore: true, parent, level }];
}

/** Returns the ancestor directories of a key, excluding the root. */
function directoriesOf(key: Bytes): Bytes[] {
  return [...key.matchAll(/\//g)].map(({ index }) => key.slice(0, index + 1))
    .filter((directory) => directory !== "/");
}

/**
 * Reloads expanded directories when keys are created or deleted. Each reload is followed by a pause
 * 100 times as long, which limits the load on the node to 1% of a core.
 */
function useAutoRefresh(
  directories: ReadonlyMap<Bytes, Page>,
  read: (prefix: Bytes) => Promise<void>,
): void {
  const latest = useRef({ directories, read });
  latest.current = { directories, read };
  useTask(async (signal) => {
    const stale = new Set<Bytes>();
    void follow("\0", "\0", signal, (events, hasGap) => {
      const opened = [...latest.current.directories.keys()].sort((a, b) => b.length - a.length);
      if (hasGap) { for (const prefix of opened) stale.add(prefix); }
      for (const { type, kv } of events) {
        if (type !== "DELETE" && kv.version !== "1") continue;
        const directory = opened.find((prefix) => atob(kv.key).startsWith(prefix));
        if (directory !== undefined) stale.add(directory);
      }
    });
    while (!signal.aborted) {
      await sleep(100);
      if (stale.size === 0 || signal.aborted) continue;
      const startedAt = performance.now();
      for (const prefix of stale) {
        stale.delete(prefix);
        // Large directories are not reloaded, which would discard their additional pages.
        const directory = latest.current.directories.get(prefix);
        if (directory !== undefined && directory.entries.length <= 100) {
          await latest.current.read(prefix);
        }
      }
      await sleep(Math.max(1000, 100 * (performance.now() - startedAt)));
    }
  }, []);
}

function Results({ text, selected }: { text: string; selected: Bytes | undefined }) {
  const [result, setResult] = useState<Search>();
  const [isBusy, setBusy] = useState(true);
  const ended = useRef<AbortSignal>(null);
  const run = async (signal: AbortSignal, from?: Search): Promise<void> => {
    setBusy(true);
    try {
      for await (const part of search(text, signal, from)) {
        if (signal.aborted) return;
        setResult(part);
      }
    } catch {
      if (signal.aborted) return;
    }
    setBusy(false);
  };
  useTask(async (signal) => {
    ended.current = signal;
    await sleep(150);
    if (!signal.aborted) await run(signal);
  }, [text]);
  const { found = [], searched = 0, next } = result ?? {};
  return (
    <>
      <ul class="tree" aria-label="Search results">
        {found.map((key) => (
          <li key={key}>
            <a href={address("keys", key)} aria-current={key === selected ? "true" : undefined}>
              {keyText(key)}
            </a>
          </li>
        ))}
      </ul>
      <p class="empty" role="status">
        {isBusy
          ? "Searching…"
          : `${found.length || "None"} found in ${searched.toLocaleString("en")} keys.`}{" "}
        {!isBusy && next !== undefined && (
          <button
            type="button"
            onClick={() => void run(ended.current!, result)}
          >
            Continue search
          </button>
        )}
      </p>
    </>
  );
}
