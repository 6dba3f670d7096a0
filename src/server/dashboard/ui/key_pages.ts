/**
 * Paginated key listing and search, so that the dashboard never loads a large keyspace in full.
 *
 * @module
 */

import { range } from "./api.ts";
import { type Bytes, bytesOf, endOf, keyText } from "./bytes.ts";

/** A key, or a directory: a shared key prefix that ends in `/`. */
export interface Entry {
  readonly key: Bytes;
  readonly isDirectory: boolean;
}

/** One page of entries. `next` is the start key of the next page, if any. */
export interface Page {
  readonly entries: readonly Entry[];
  readonly next: Bytes | undefined;
}

const ENTRIES_MAX = 100;
const LIST_BATCH_SIZE = 200;
const REQUESTS_MAX = 8;

/** Lists one page of the direct children of `prefix`, starting at the key `from`. */
export async function readPage(prefix: Bytes, from: Bytes = prefix || "\0"): Promise<Page> {
  const entries: Entry[] = [];
  const range_end = btoa(endOf(prefix));
  for (let requests = 0; requests < REQUESTS_MAX && entries.length < ENTRIES_MAX; requests++) {
    const { kvs = [], more } = await range(from, {
      range_end,
      limit: LIST_BATCH_SIZE,
      keys_only: true,
    });
    for (const kv of kvs) {
      const key = atob(kv.key);
      // A leading `/`, as in Kubernetes keys, does not form a directory of its own.
      const cut = key.indexOf("/", prefix.length + 1);
      const entry = { key: cut < 0 ? key : key.slice(0, cut + 1), isDirectory: cut >= 0 };
      if (!entry.isDirectory || entries.at(-1)?.key !== entry.key) entries.push(entry);
    }
    const last = entries.at(-1);
    if (!more || last === undefined) return { entries, next: undefined };
    // Skip the remaining keys of a directory.
    from = last.isDirectory ? endOf(last.key) : `${last.key}\0`;
  }
  return { entries, next: from };
}

/** Results and resume position of a key search. */
export interface Search {
  readonly found: readonly Bytes[];
  readonly searched: number;
  readonly next: Bytes | undefined;
}

const SEARCH_BATCH_SIZE = 1000;
const SEARCHED_MAX = 10_000;
const FOUND_MAX = 100;

/** Scans the keyspace in batches for keys that contain `text`. Yields cumulative results. */
export async function* search(text: string, signal: AbortSignal, from?: Search) {
  const found = [...from?.found ?? []];
  if (from === undefined) {
    // Show prefix matches first, because they need no scan.
    const key = bytesOf(text);
    const options = { range_end: btoa(endOf(key)), limit: FOUND_MAX, keys_only: true };
    found.push(...((await range(key, options, signal)).kvs ?? []).map((kv) => atob(kv.key)));
    yield { found, searched: 0, next: "\0" } as Search;
  }
  const wanted = text.toLowerCase();
  let next = from?.next ?? "\0";
  let searched = from?.searched ?? 0;
  const [foundMax, searchedMax] = [found.length + FOUND_MAX, searched + SEARCHED_MAX];
  while (searched < searchedMax && found.length < foundMax) {
    const options = { range_end: btoa("\0"), limit: SEARCH_BATCH_SIZE, keys_only: true };
    const { kvs = [], more } = await range(next, options, signal);
    const keys = kvs.map((kv) => atob(kv.key));
    const known = new Set(found);
    found.push(
      ...keys.filter((key) => !known.has(key) && keyText(key).toLowerCase().includes(wanted)),
    );
    searched += keys.length;
    next = `${keys.at(-1) ?? ""}\0`;
    const result: Search = { found: [...found], searched, next: more ? next : undefined };
    yield result;
    if (!more) return;
  }
}
