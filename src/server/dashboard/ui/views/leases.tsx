/**
 * The Leases view: remaining TTL and attached keys of each lease.
 *
 * @module
 */

import { useState } from "preact/hooks";
import { call, sleep } from "../api.ts";
import { keyText } from "../bytes.ts";
import { count, leaseId, span } from "../format.ts";
import { address } from "../navigation.ts";
import { useTask } from "../feed.ts";

const SHOWN_MAX = 50;
const KEYS_SHOWN_MAX = 5;
const POLL_MS = 2000;

interface Lease {
  readonly ID: string;
  readonly TTL?: string;
  readonly grantedTTL?: string;
  readonly keys?: readonly string[];
}

/** Polls and renders the lease list. */
export function Leases() {
  const [leases, setLeases] = useState<readonly Lease[]>();
  const [total, setTotal] = useState(0);
  /** Seconds since the last poll, used to count TTLs down between polls. */
  const [age, setAge] = useState(0);
  const [problem, setProblem] = useState("");
  useTask(async (signal) => {
    const clock = setInterval(() => setAge((seconds) => seconds + 1), 1000);
    while (!signal.aborted) {
      const startedAt = performance.now();
      try {
        if (!document.hidden) {
          const { leases: all = [] } = await call<{ leases?: Lease[] }>("lease/leases", {});
          const shown = await Promise.all(
            all.slice(0, SHOWN_MAX).map(({ ID }) =>
              call<Lease>("lease/timetolive", { ID, keys: true })
            ),
          );
          setTotal(all.length);
          setAge(0);
          setLeases(shown.filter(({ TTL }) => Number(TTL ?? 0) >= 0));
          setProblem("");
        }
      } catch (error) {
        setProblem((error as Error).message);
      }
      await sleep(Math.max(POLL_MS, 100 * (performance.now() - startedAt)));
    }
    clearInterval(clock);
  }, []);
  return (
    <section aria-labelledby="leases">
      <header>
        <h2 id="leases">Leases</h2>
        {total > SHOWN_MAX && <span class="about">{SHOWN_MAX} of {count(total)}</span>}
      </header>
      {problem !== "" && <p class="note" role="alert">{problem}</p>}
      {leases === undefined ? <p class="empty">Loading…</p> : leases.length === 0
        ? (
          <p class="empty">
            No active leases.
          </p>
        )
        : (
          <ul class="leases">
            {leases.map((lease) => <Row key={lease.ID} lease={lease} age={age} />)}
          </ul>
        )}
    </section>
  );
}

function Row({ lease: { ID, TTL = "0", grantedTTL = "0", keys = [] }, age }: {
  lease: Lease;
  age: number;
}) {
  const id = leaseId(ID);
  const left = Math.max(0, Number(TTL) - age);
  return (
    <li>
      <code>{id}</code>
      <span class="left">
        <progress
          max={Number(grantedTTL)}
          value={left}
          aria-label={`Remaining TTL of lease ${id}`}
        />
        <span>
          <span class="number">{span(left)}</span> of {span(Number(grantedTTL))}
        </span>
      </span>
      <span class="attached">
        {keys.length === 0 && <span class="about">no keys</span>}
        {keys.slice(0, KEYS_SHOWN_MAX).map((key) => (
          <a key={key} href={address("keys", atob(key))}>{keyText(atob(key))}</a>
        ))}
        {keys.length > KEYS_SHOWN_MAX && (
          <span class="about">and {count(keys.length - KEYS_SHOWN_MAX)} more</span>
        )}
      </span>
    </li>
  );
}
