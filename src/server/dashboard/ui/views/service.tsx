/**
 * The sections of the Overview for an embedded service.
 *
 * @module
 */

import type { ServiceReport } from "../../service_report.ts";
import { count, span } from "../format.ts";
import { Field } from "./key_view.tsx";

/** Renders the problems, the backup and the position of the serving member. */
export function ServiceDetails({ service }: { service: ServiceReport }) {
  const { problems, raft, regions, backup } = service;
  return (
    <div class="charts">
      <section aria-labelledby="problems">
        <header>
          <h2 id="problems">Problems</h2>
        </header>
        {problems.length === 0 && <p class="note">This member reports none.</p>}
        {problems.map((text) => <p role="alert" key={text}>{text}</p>)}
      </section>
      <section aria-labelledby="state">
        <header>
          <h2 id="state">{regions ? "Regions" : "Backup and log"}</h2>
        </header>
        <dl class="store">
          {raft && (
            <>
              <Field name="Backup age" value={ageOf(backup)} />
              {backup && <Field name="Backup index" value={count(backup.index)} />}
              <Field name="Commit index" value={count(raft.commitIndex)} />
              <Field name="Term" value={count(raft.term)} />
            </>
          )}
          {regions && (
            <>
              <Field name="On this node" value={count(regions.regions)} />
              <Field name="Led by this node" value={count(regions.leaders)} />
              <Field name="Without a leader" value={count(regions.leaderless)} />
            </>
          )}
        </dl>
      </section>
    </div>
  );
}

function ageOf(backup: ServiceReport["backup"]): string {
  if (backup === undefined) return "not configured";
  return backup.index === 0 ? "no known backup" : span(backup.ageMs / 1000);
}
