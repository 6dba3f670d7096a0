/**
 * The Overview: cluster health, replication progress, request rates and recent events.
 *
 * @module
 */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Chart, type Line } from "./chart.tsx";
import { cluster, type MemberView, type Sample } from "../cluster.ts";
import { clock, count, duration, size, span } from "../format.ts";
import { healthOf, lagOf } from "../health.ts";
import { quantile } from "../meter.ts";
import { generateTraffic } from "../traffic.ts";
import { useTask } from "../feed.ts";
import { Field } from "./key_view.tsx";
import { ServiceDetails } from "./service.tsx";

const EVENTS_SHOWN = 8;

/** Renders the dashboard's default view. */
export function Overview() {
  const { members, control, service, homeId, nodeId, addresses } = cluster;
  const health = healthOf(cluster);
  return (
    <>
      <section class={`health ${health.kind}`} role="status">
        <h1>{health.title}</h1>
        <p>
          {health.text}
          {nodeId === 0 && control === undefined &&
            addresses.filter((url) => new URL(url).origin !== location.origin)
              .map((url) => <a key={url} href={url}>{new URL(url).host}</a>)}
        </p>
      </section>
      <section aria-labelledby="members">
        <header>
          <h2 id="members">Members</h2>
          {control !== undefined && <TrafficButton />}
        </header>
        <ul class="members">
          {members.map((member) => <Member key={member.nodeId} member={member} />)}
          {service?.members.map(({ nodeId, name, role, lag, url }) => (
            <MemberRow key={nodeId} name={name} role={role} lag={lag}>
              <div class="facts">
                {nodeId === homeId ? "this member" : url && <a href={url}>Open dashboard</a>}
              </div>
            </MemberRow>
          ))}
        </ul>
      </section>
      {service ? <ServiceDetails service={service} /> : <ServerDetails />}
    </>
  );
}

function ServerDetails() {
  const { events } = cluster;
  return (
    <>
      <div class="charts">
        <CallPanel kind="writes" title="Writes" about="puts, deletes and transactions" />
        <CallPanel kind="reads" title="Reads" about="range requests" />
      </div>
      <div class="charts">
        <section aria-labelledby="events">
          <header>
            <h2 id="events">Events</h2>
            <span class="about">elections and failures</span>
          </header>
          <ol class="events">
            {events.slice(0, EVENTS_SHOWN).map(({ at, text, kind }) => (
              <li class={kind} key={`${at}${text}`}>
                <time>{clock(at)}</time> <span>{text}</span>
              </li>
            ))}
          </ol>
        </section>
        <Store />
      </div>
    </>
  );
}

function Member({ member }: { member: MemberView }) {
  const { nodeId, report, isReachable, process } = member;
  const lag = lagOf(cluster, member);
  const isLeader = isReachable && cluster.leaderId === nodeId;
  const isLearner = !cluster.voters.includes(nodeId);
  const role = isReachable === undefined
    ? "connecting"
    : !isReachable
    ? process === "paused" || process === "stopped" ? process : "unreachable"
    : isLeader
    ? "leader"
    : isLearner
    ? "learner"
    : report!.role === "follower" || report!.role === "leader"
    ? "follower"
    : "candidate";
  return (
    <MemberRow name={`Node ${nodeId}`} role={role} lag={lag}>
      <MemberStats member={member} />
      {process !== undefined && <Controls nodeId={nodeId} process={process} />}
    </MemberRow>
  );
}

function MemberRow(
  { name, role, lag, children }: {
    name: string;
    role: string;
    lag: number | undefined;
    children: ComponentChildren;
  },
) {
  // Entries that are still in flight do not count as lag.
  const isLagging = lag !== undefined && lag > Math.max(5, cluster.growth);
  return (
    <li class={`member ${role}`}>
      <div class="who">
        <strong>{name}</strong>
        <span class="role">{role}</span>
      </div>
      <div class="replication" title="A shorter bar means that the member is lagging">
        <span>{lag === undefined ? "Lag is not known here" : "Raft log replication"}</span>
        {lag !== undefined && <Log lag={lag} />}
      </div>
      <div class="position">
        {lag !== undefined && (
          <>
            <span title="Latest log index">index {count(cluster.lastIndex - lag)}</span>
            <span class={isLagging ? "lag late" : "lag"}>
              {isLagging ? `${count(lag)} behind` : "up to date"}
            </span>
          </>
        )}
      </div>
      {children}
    </li>
  );
}

/** A bar for a member's Raft log. Scrolls as the log grows and shortens as the member lags. */
function Log({ lag }: { lag: number }) {
  const { members, lastIndex } = cluster;
  const [first] = useState(lastIndex);
  const lags = cluster.service?.members.map(({ lag = 0 }) => lag) ??
    members.map((member) => lagOf(cluster, member));
  const lagMax = Math.max(100, ...lags);
  return (
    <div class="log" aria-hidden="true">
      <div
        style={{
          transform: `translateX(${-80 * lag / lagMax}%)`,
          backgroundPositionX: `${-4 * (lastIndex - lag - first)}px`,
        }}
      />
    </div>
  );
}

function MemberStats({ member: { report, isReachable } }: { member: MemberView }) {
  if (report === undefined || !isReachable) return <div class="facts" />;
  const sync = quantile(report.syncs, 0.99);
  return (
    <div class="facts">
      <span title="p99 latency of writing and syncing the Raft log">
        sync {sync === undefined ? "–" : duration(sync)}
      </span>
      <span title="Process memory">memory {size(report.memoryBytes)}</span>
      <span title="Uptime">up {span((Date.now() - report.startedAt) / 1000)}</span>
    </div>
  );
}

/** Buttons that stop, pause and start a node under `flaredb dev`. */
function Controls({ nodeId, process }: { nodeId: number; process: string }) {
  const [isBusy, setBusy] = useState(false);
  const button = (action: "stop" | "pause" | "start", text: string) => (
    <button
      type="button"
      disabled={isBusy}
      aria-label={`${text} node ${nodeId}`}
      onClick={async () => {
        setBusy(true);
        await cluster.command(nodeId, action).finally(() => setBusy(false));
      }}
    >
      {text}
    </button>
  );
  return (
    <div class="controls">
      {process === "running"
        ? [button("pause", "Pause"), button("stop", "Stop")]
        : button("start", process === "paused" ? "Resume" : "Start")}
    </div>
  );
}

/** Button that toggles the demo load generator. */
function TrafficButton() {
  const [isOn, setOn] = useState(false);
  useTask((signal) => isOn && generateTraffic(signal), [isOn]);
  return (
    <button
      type="button"
      aria-pressed={isOn}
      title="Write and read keys with the prefix demo/"
      onClick={() => setOn(!isOn)}
    >
      {isOn ? "Stop traffic" : "Generate traffic"}
    </button>
  );
}

function CallPanel({ kind, title, about }: {
  kind: "reads" | "writes";
  title: string;
  about: string;
}) {
  const { samples, events } = cluster;
  const [at, setAt] = useState<number>();
  const shown: Sample | undefined = samples[at ?? samples.length - 1];
  const { perSecond = 0, median, p99 } = shown?.[kind] ?? {};
  const times = samples.map((sample) => sample.at);
  const of = (field: "perSecond" | "median" | "p99"): Line["values"] =>
    samples.map((sample) => sample[kind][field]);
  const marks = events.filter((event) => event.kind === "leader")
    .map(({ at, text }) => ({ at, text: text.replace(/,.*/, "") }));
  const common = { times, marks, at, onPoint: setAt };
  return (
    <section class={`calls ${kind}`} aria-labelledby={kind}>
      <header>
        <h2 id={kind}>{title}</h2>
        <span class="about">{about}</span>
        <span class="when">{at !== undefined && shown !== undefined && clock(shown.at)}</span>
      </header>
      <p class="figure">
        <span class="number">{count(perSecond)}</span> per second
      </p>
      <Chart
        {...common}
        label={`${title} per second, last two minutes`}
        lines={[{ name: "rate", values: of("perSecond"), isFilled: true }]}
        format={(value) => `${count(value)}/s`}
        scaleMin={10}
      />
      <p class="figure small">
        {median === undefined ? <span class="about">latency</span> : (
          <>
            <span class="median">median {duration(median)}</span>
            <span title="99th percentile latency">p99 {duration(p99!)}</span>
          </>
        )}
      </p>
      <Chart
        {...common}
        label={`Latency of ${kind}, last two minutes`}
        lines={[{ name: "p99", values: of("p99") }, { name: "median", values: of("median") }]}
        format={duration}
        scaleMin={5}
      />
      <p class="axis" aria-hidden="true">
        <span>2 min ago</span>
        <span>1 min</span>
        <span>now</span>
      </p>
    </section>
  );
}

function Store() {
  const { members, nodeId, quotaBytes, clusterId } = cluster;
  const report = members.find((member) => member.nodeId === nodeId)?.report;
  if (report === undefined) return null;
  const quota = quotaBytes > 0 ? ` of ${size(quotaBytes)}` : "";
  return (
    <section aria-labelledby="store">
      <header>
        <h2 id="store">Store</h2>
        <span class="about">on node {nodeId}</span>
      </header>
      <dl class="store">
        <Field name="Cluster" value={clusterId} />
        <Field name="Revision" value={count(report.revision)} />
        <Field name="Size" value={size(report.bytes) + quota} />
        <Field name="In use" value={size(report.inUseBytes)} />
        <Field name="Term" value={count(report.term)} />
        <Field name="Version" value={report.version} />
      </dl>
    </section>
  );
}
