/**
 * Renders the server's throughput chart as SVG, in colors legible on light and dark backgrounds.
 *
 * @module
 */

import { count } from "../../markdown_table.ts";
import type { Result } from "../comparison.ts";

const NAME_WIDTH = 190;
const BAR_WIDTH = 210;
const PANEL_WIDTH = BAR_WIDTH + 70;
const ROW_HEIGHT = 26;
const TOP = 34;

/** Returns an SVG of the put and get throughput with `clients` clients. */
export function chart(systems: readonly Result[], clients: number): string {
  const width = NAME_WIDTH + 2 * PANEL_WIDTH;
  const height = TOP + systems.length * ROW_HEIGHT + 4;
  const names = systems.map(({ name }, row) =>
    `<text x="${NAME_WIDTH - 10}" y="${middle(row)}" text-anchor="end">${name}</text>`
  );
  const panels = (["put", "get"] as const).flatMap((operation, at) => {
    const left = NAME_WIDTH + at * PANEL_WIDTH;
    const rates = systems.map(({ loads }) => loads[`${operation}, ${clients}`].rate);
    const maxRate = Math.max(...rates);
    const title = `<text class="title" x="${left}" y="18">${operation}s per second</text>`;
    return [
      title,
      ...systems.map((result, row) =>
        bar(left, row, rates[row] / maxRate, result.isReference, rates[row])
      ),
    ];
  });
  const label = `Puts and gets per second, ${clients} Go clients`;
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" role="img" aria-label="${label}">
<title>${label}</title>
<style>text{font:13px system-ui,sans-serif;fill:#768390}.title{font-weight:600}.own{fill:#3b82f6}.etcd{fill:#8b949e}</style>
${[...names, ...panels].join("\n")}
</svg>
`;
}

function bar(left: number, row: number, share: number, etcd: boolean, rate: number): string {
  const length = Math.round(BAR_WIDTH * share);
  const [top, style] = [TOP + row * ROW_HEIGHT, etcd ? "etcd" : "own"];
  return `<rect class="${style}" x="${left}" y="${top}" width="${length}" height="18" rx="3"/>` +
    `<text x="${left + length + 6}" y="${middle(row)}">${count(rate)}</text>`;
}

function middle(row: number): number {
  return TOP + row * ROW_HEIGHT + 14;
}
