/**
 * A time-series chart of the last two minutes. Labels are HTML, because the SVG is stretched to fit
 * and would distort text.
 *
 * @module
 */

import { SECONDS_SHOWN } from "../cluster.ts";

/** One line of a chart. */
export interface Line {
  readonly name: string;
  /** Data points, oldest first. An undefined value leaves a gap in the line. */
  readonly values: readonly (number | undefined)[];
  readonly isFilled?: boolean;
}

const [WIDTH, HEIGHT] = [600, 100];

/** Rounds up to 1, 2 or 5 times a power of ten. */
export function ceiling(value: number): number {
  const unit = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 5, 10].map((step) => step * unit).find((step) => step >= value)!;
}

/** Renders a line chart. `times` holds the timestamp of each data point. */
export function Chart({ label, lines, times, marks, at, onPoint, format, scaleMin }: {
  label: string;
  lines: readonly Line[];
  times: readonly number[];
  /** Events to mark with a vertical line, newest first. */
  marks: readonly { readonly at: number; readonly text: string }[];
  /** Index of the hovered data point. */
  at: number | undefined;
  onPoint: (at: number | undefined) => void;
  format: (value: number) => string;
  /** Minimum upper bound of the y-axis. */
  scaleMin: number;
}) {
  const now = times.at(-1) ?? 0;
  const x = (time: number): number => WIDTH * (1 - (now - time) / (SECONDS_SHOWN * 1000));
  const top = ceiling(
    Math.max(scaleMin, ...lines.flatMap(({ values }) => values.map((v) => v ?? 0))),
  );
  const y = (value: number): number => HEIGHT - 2 - (HEIGHT - 8) * value / top;
  const marked = marks.filter((mark) => x(mark.at) > 0 && x(mark.at) <= WIDTH);
  // Label only the newest event, because several labels would overlap.
  const [newest] = marked;
  const point = (event: PointerEvent): void => {
    const box = (event.currentTarget as Element).getBoundingClientRect();
    const pointed = WIDTH * (event.clientX - box.left) / box.width;
    const distances = times.map((time) => Math.abs(x(time) - pointed));
    const nearest = distances.indexOf(Math.min(...distances));
    onPoint(nearest < 0 ? undefined : nearest);
  };
  return (
    <div class="chart">
      <span class="scale">{format(top)}</span>
      {newest !== undefined && lines.some(({ isFilled }) => isFilled) && (
        <span
          class={x(newest.at) > WIDTH / 2 ? "event before" : "event"}
          style={{ left: `${100 * x(newest.at) / WIDTH}%` }}
        >
          {newest.text}
        </span>
      )}
      <svg
        viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={label}
        onPointerMove={point}
        onPointerLeave={() => onPoint(undefined)}
      >
        <path
          class="grid"
          d={`M0 ${y(top)}H${WIDTH}M0 ${y(top / 2)}H${WIDTH}M0 ${y(0)}H${WIDTH}`}
        />
        {marked.map((mark) => <path key={mark.at} class="mark" d={`M${x(mark.at)} 0V${HEIGHT}`} />)}
        {lines.map(({ name, values, isFilled }) => {
          const runs = path(values, times, x, y);
          return (
            <g class={`line ${name}`}>
              {isFilled && <path class="area" d={runs.map((run) => area(run, y(0))).join("")} />}
              <path d={runs.map((run) => `M${run.join("L")}`).join("")} />
            </g>
          );
        })}
        {at !== undefined && <path class="pointed" d={`M${x(times[at]!)} 0V${HEIGHT}`} />}
      </svg>
    </div>
  );
}

/** Converts data points to SVG coordinates, split into segments at gaps. */
function path(
  values: Line["values"],
  times: readonly number[],
  x: (time: number) => number,
  y: (value: number) => number,
): string[][] {
  const runs: string[][] = [[]];
  for (const [i, value] of values.entries()) {
    if (value === undefined) runs.push([]);
    else runs.at(-1)!.push(`${x(times[i]!).toFixed(1)} ${y(value).toFixed(1)}`);
  }
  return runs.filter((run) => run.length > 0).map((run) =>
    run.length === 1 ? [run[0]!, run[0]!] : run
  );
}

function area(run: readonly string[], floor: number): string {
  const [from, to] = [run[0]!, run.at(-1)!].map((point) => point.split(" ")[0]);
  return `M${from} ${floor}L${run.join("L")}L${to} ${floor}Z`;
}
