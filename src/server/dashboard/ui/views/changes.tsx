/**
 * The Changes view: a live feed of watch events, newest first.
 *
 * @module
 */

import { useRef, useState } from "preact/hooks";
import type { WatchEvent } from "../api.ts";
import { bytesOf, endOf, keyText, textOf } from "../bytes.ts";
import { cluster } from "../cluster.ts";
import { follow, useTask } from "../feed.ts";
import { clock } from "../format.ts";
import { address } from "../navigation.ts";

const ROWS_MAX = 200;
const PREVIEW_LENGTH = 120;
/** Number of past revisions that the feed shows initially. */
const PAST_REVISIONS = 30;

interface Row {
  readonly id: number;
  /** Arrival time; undefined if the change predates the opening of the view. */
  readonly at: number | undefined;
  /** The watch event; undefined for a row that marks skipped events. */
  readonly event: WatchEvent | undefined;
}

/** Renders the change feed with a prefix filter. */
export function Changes() {
  const [rows, setRows] = useState<readonly Row[]>([]);
  const [prefix, setPrefix] = useState("");
  const [isPaused, setPaused] = useState(false);
  const ids = useRef(0);
  useTask((signal) => {
    if (isPaused) return;
    const key = bytesOf(prefix);
    const { revision = 0 } = cluster.members.find(({ nodeId }) =>
      nodeId === cluster.nodeId
    )?.report ?? {};
    void follow(key || "\0", endOf(key), signal, (events, hasGap) => {
      const row = (event: WatchEvent | undefined): Row => {
        const isOld = Number(event?.kv.mod_revision) <= revision;
        return { id: ids.current++, at: isOld ? undefined : Date.now(), event };
      };
      setRows((before) => {
        const gap = hasGap && before.length > 0 && before[0]!.event !== undefined;
        return [...events.map(row).reverse(), ...gap ? [row(undefined)] : [], ...before]
          .slice(0, ROWS_MAX);
      });
    }, revision && Math.max(1, revision - PAST_REVISIONS));
  }, [prefix, isPaused]);
  return (
    <section aria-labelledby="changes">
      <header>
        <h2 id="changes">Changes</h2>
        <input
          type="search"
          id="search"
          placeholder="Filter by prefix"
          aria-label="Filter by prefix"
          value={prefix}
          onInput={(event) => (setRows([]), setPrefix(event.currentTarget.value))}
        />
        <button type="button" aria-pressed={isPaused} onClick={() => setPaused(!isPaused)}>
          {isPaused ? "Resume" : "Pause"}
        </button>
      </header>
      {rows.length === 0
        ? <p class="empty">Watching for changes…</p>
        : (
          <ol class="changes" aria-label="Changes">
            {rows.map(({ id, at, event }) =>
              event === undefined
                ? <li class="gap" key={id}>Some changes are not shown.</li>
                : <Change key={id} at={at} event={event} />
            )}
          </ol>
        )}
    </section>
  );
}

function Change({ at, event: { type, kv } }: { at: number | undefined; event: WatchEvent }) {
  const key = atob(kv.key);
  const value = atob(kv.value ?? "");
  const kind = type === "DELETE" ? "deleted" : kv.version === "1" ? "created" : "changed";
  const text = textOf(value.slice(0, 4 * PREVIEW_LENGTH).replace(/[\x80-\xff]{1,3}$/, ""));
  return (
    <li class={kind}>
      <time>{at === undefined ? "earlier" : clock(at)}</time>
      <span class="revision">{kv.mod_revision}</span>
      <span class="kind">{kind}</span>
      <a href={address("keys", key)}>{keyText(key)}</a>
      <span class="preview">
        {type === "DELETE"
          ? ""
          : text === undefined
          ? `${value.length} bytes`
          : text.replaceAll(/\s+/g, " ").slice(0, PREVIEW_LENGTH)}
      </span>
    </li>
  );
}
