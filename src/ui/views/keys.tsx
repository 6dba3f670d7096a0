/**
 * The keys as a tree, a search through them, and the key that was chosen.
 *
 * @module
 */

import { useEffect, useRef, useState } from "preact/hooks";
import { type Bytes, keyText } from "../bytes.ts";
import { follow } from "../feed.ts";
import { type Entry, readPage, type Search, search } from "../key_pages.ts";
import { KeyView, NewKey } from "./key_view.tsx";
import { address, navigate } from "../navigation.ts";

/** The view. @param chosen the key that is shown; undefined for none */
export function Keys({ chosen }: { chosen: Bytes | undefined }) {
  const [text, setText] = useState("");
  const [isNew, setNew] = useState(false);
  useEffect(() => setNew(false), [chosen]);
  return (
    <div class={`keys ${chosen !== undefined || isNew ? "has-key" : ""}`}>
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
        {text === "" ? <Tree chosen={chosen} /> : <Results text={text} chosen={chosen} />}
      </section>
      <section class="detail" aria-label="Key">
        {isNew
          ? <NewKey onDone={() => setNew(false)} />
          : chosen === undefined
          ? <p class="empty">Select a key to see its value and its history.</p>
          : <KeyView key={chosen} name={chosen} />}
      </section>
    </div>
  );
}

/** A folder that was opened. */
interface Directory {
  readonly entries: readonly Entry[];
  readonly next: Bytes | undefined;
}

/** A line of the tree; `more` reads the next page of its folder. */
interface Row extends Entry {
  readonly parent: Bytes;
  readonly level: number;
  readonly isMore?: boolean;
}

function Tree({ chosen }: { chosen: Bytes | undefined }) {
  const [folders, setDirectories] = useState<ReadonlyMap<Bytes, Directory>>(new Map());
  const [focused, setFocused] = useState<Bytes>();
  const [problem, setProblem] = useState("");
  const list = useRef<HTMLUListElement>(null);

  const read = async (prefix: Bytes, more = false): Promise<void> => {
    try {
      const known = more ? folders.get(prefix) : undefined;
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
    for (const prefix of directoriesOf(chosen ?? "")) void read(prefix);
  }, []);
  useStructure(folders, read);

  const rows = rowsOf(folders, "", 1);
  const current = rows.find((row) => idOf(row) === focused) ??
    rows.find((row) => row.key === chosen) ?? rows[0];
  const open = (row: Row): void => {
    setFocused(idOf(row));
    if (row.isMore) void read(row.parent, true);
    else if (!row.isFolder) navigate(address("keys", row.key));
    else if (folders.has(row.key)) close(row.key);
    else void read(row.key);
  };
  const move = (event: KeyboardEvent): void => {
    const at = rows.indexOf(current!);
    const isOpen = current !== undefined && folders.has(current.key);
    const targets: Readonly<Record<string, () => Row | undefined>> = {
      ArrowDown: () => rows[at + 1],
      ArrowUp: () => rows[at - 1],
      Home: () => rows[0],
      End: () => rows.at(-1),
      ArrowRight: () => {
        if (current!.isFolder && !isOpen) open(current!);
        return isOpen ? rows[at + 1] : current;
      },
      ArrowLeft: () => {
        if (isOpen && current!.isFolder) close(current!.key);
        return isOpen && current!.isFolder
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
  if (!folders.has("")) return <p class="empty">Reading…</p>;
  if (rows.length === 0) return <p class="empty">This store has no keys.</p>;
  return (
    <ul class="tree" role="tree" aria-label="Keys" ref={list} onKeyDown={move}>
      {rows.map((row) => (
        <li role="none" key={idOf(row)}>
          <button
            type="button"
            role="treeitem"
            class={row.isMore ? "more" : row.isFolder ? "folder" : ""}
            data-id={idOf(row)}
            tabIndex={row === current ? 0 : -1}
            aria-level={row.level}
            aria-expanded={row.isFolder ? folders.has(row.key) : undefined}
            aria-selected={row.key === chosen}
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

function idOf({ key, isFolder, isMore }: Row): string {
  return `${isMore ? "more" : isFolder ? "folder" : "key"} ${key}`;
}

function rowsOf(folders: ReadonlyMap<Bytes, Directory>, parent: Bytes, level: number): Row[] {
  const folder = folders.get(parent);
  if (folder === undefined) return [];
  const rows = folder.entries.flatMap((entry): Row[] => [
    { ...entry, parent, level },
    ...(entry.isFolder ? rowsOf(folders, entry.key, level + 1) : []),
  ]);
  if (folder.next === undefined) return rows;
  return [...rows, { key: parent, isFolder: false, isMore: true, parent, level }];
}

/** The folders that a key lies in, without the first. */
function directoriesOf(key: Bytes): Bytes[] {
  return [...key.matchAll(/\//g)].map(({ index }) => key.slice(0, index + 1))
    .filter((folder) => folder !== "/");
}

/**
 * Reads folders again in which keys came or went. The pause after it is a hundred times as long, so that it
 * takes no more than 1 % of a core of the node.
 */
function useStructure(
  folders: ReadonlyMap<Bytes, Directory>,
  read: (prefix: Bytes) => Promise<void>,
): void {
  const latest = useRef({ folders, read });
  latest.current = { folders, read };
  useEffect(() => {
    const ended = new AbortController();
    const stale = new Set<Bytes>();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const renew = async (): Promise<void> => {
      const startedAt = performance.now();
      for (const prefix of stale) {
        stale.delete(prefix);
        // What lies behind the first page stays as it was read.
        const folder = latest.current.folders.get(prefix);
        if (folder !== undefined && folder.entries.length <= 100) await latest.current.read(prefix);
      }
      const pause = Math.max(1000, 100 * (performance.now() - startedAt));
      timer = setTimeout(() => {
        if (stale.size > 0) void renew();
        else timer = undefined;
      }, pause);
    };
    void follow("\0", "\0", ended.signal, (events, isCut) => {
      const opened = [...latest.current.folders.keys()].sort((a, b) => b.length - a.length);
      if (isCut) { for (const prefix of opened) stale.add(prefix); }
      for (const { type, kv } of events) {
        if (type !== "DELETE" && kv.version !== "1") continue;
        const folder = opened.find((prefix) => atob(kv.key).startsWith(prefix));
        if (folder !== undefined) stale.add(folder);
      }
      if (stale.size > 0 && timer === undefined) timer = setTimeout(() => void renew(), 100);
    });
    return () => {
      ended.abort();
      clearTimeout(timer);
    };
  }, []);
}

function Results({ text, chosen }: { text: string; chosen: Bytes | undefined }) {
  const [result, setResult] = useState<Search>();
  const [isBusy, setBusy] = useState(true);
  const ended = useRef(new AbortController());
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
  useEffect(() => {
    ended.current = new AbortController();
    const { signal } = ended.current;
    const timer = setTimeout(() => void run(signal), 150);
    return () => {
      clearTimeout(timer);
      ended.current.abort();
    };
  }, [text]);
  const { found = [], searched = 0, next } = result ?? {};
  return (
    <>
      <ul class="tree" aria-label="Found">
        {found.map((key) => (
          <li key={key}>
            <a href={address("keys", key)} aria-current={key === chosen ? "true" : undefined}>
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
            onClick={() => void run(ended.current.signal, result)}
          >
            Search on
          </button>
        )}
      </p>
    </>
  );
}
