/**
 * The history panel of a key.
 *
 * @module
 */

import { useState } from "preact/hooks";
import type { KeyValue } from "../api.ts";
import { Difference } from "./diff.tsx";
import type { Versions } from "../versions.ts";

/** Renders a key's revisions and a diff between two selected revisions. */
export function History({ versions: { known = [], end, readOlder } }: { versions: Versions }) {
  const [selected, setSelected] = useState<string>();
  const [base, setBase] = useState<string>();
  const at = (revision: string | undefined): number =>
    known.findIndex(({ mod_revision }) => mod_revision === revision);
  const to = Math.max(0, at(selected));
  const from = at(base) < 0 ? Math.min(to + 1, known.length - 1) : at(base);
  const valueOf = (kv: KeyValue): string => atob(kv.value ?? "");
  return (
    <section class="history" aria-labelledby="history">
      <h3 id="history">History</h3>
      {known.length === 1
        ? <p class="note">{end === "first" ? "No earlier versions." : end}</p>
        : (
          <>
            <ol class="versions" aria-label="Revisions">
              {known.map(({ version, mod_revision }, index) => (
                <li key={mod_revision}>
                  <button
                    type="button"
                    aria-pressed={index === to}
                    title={`Version ${version}`}
                    onClick={() => (setSelected(mod_revision), setBase(undefined))}
                  >
                    {mod_revision}
                  </button>
                </li>
              ))}
              {end === "" && (
                <li>
                  <button type="button" onClick={() => void readOlder()}>Older…</button>
                </li>
              )}
            </ol>
            <label class="compared">
              Revision {known[to]!.mod_revision}, compared with{" "}
              <select
                value={from}
                onChange={({ currentTarget: { value } }) =>
                  setBase(known[Number(value)]!.mod_revision)}
              >
                {known.map(({ mod_revision }, index) => (
                  <option key={mod_revision} value={index}>revision {mod_revision}</option>
                ))}
              </select>
            </label>
            <Difference before={valueOf(known[from]!)} after={valueOf(known[to]!)} />
            {end !== "" && end !== "first" && <p class="note">{end}</p>}
          </>
        )}
    </section>
  );
}
