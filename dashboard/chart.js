// Graphs of CPU and memory usage.

/** @import { Measure } from "./format.js" */
/** @import { Parameters, Point } from "./types.js" */
import { ifForbidden, query } from "./api.js";
import { h, svg } from "./dom.js";
import { clock, MEASURES } from "./format.js";
import { card, empty, muted } from "./widgets.js";

/** The distance of the server's points. One step is one unit of the x axis. */
const STEP_MS = 15_000;
const HEIGHT = 100;

/** Nothing if the user may not read metrics. @param {Parameters} selection of nodes or pods */
export async function usageCharts(selection) {
  const points = await query("usage", selection).catch(ifForbidden);
  if (!points) return undefined;
  const charts = MEASURES.map((measure) =>
    card(measure.label, points.length > 0 ? chart(points, measure) : empty("No readings yet.")),
  );
  return h("div", { class: "grid" }, charts);
}

/** @param {Point[]} points @param {Measure} measure */
function chart(points, { key, label, format }) {
  const [first, last] = [points[0], points[points.length - 1]];
  const peak = Math.max(...points.map((point) => point[key]));
  const places = points.map((point) => ({
    x: (point.timeMillis - first.timeMillis) / STEP_MS,
    y: HEIGHT * (1 - (0.9 * point[key]) / (peak || 1)),
    title: `${clock(point.timeMillis)}: ${format(point[key])}`,
  }));
  const tips = places.map(({ x, title }) => svg("rect", { x, width: 1, height: HEIGHT }, svg("title", {}, title)));
  const viewBox = `0 0 ${places[places.length - 1].x + 1} ${HEIGHT}`;
  const attributes = { class: `chart ${key}`, viewBox, preserveAspectRatio: "none", role: "img" };
  return [
    h("div", { class: "row" }, h("strong", { class: "figure" }, format(last[key])), muted(`peak ${format(peak)}`)),
    svg("svg", { ...attributes, "aria-label": `${label} over time` }, runs(places).map(curve), tips),
    h("div", { class: "row" }, muted(clock(first.timeMillis)), muted("now")),
  ];
}

/** Splits the places where readings are missing. @param {{x: number, y: number}[]} places */
function runs(places) {
  const starts = [...places.keys()].filter((index) => places[index].x - 1 !== places[index - 1]?.x);
  return starts.map((start, index) => places.slice(start, starts[index + 1]));
}

/** @param {{x: number, y: number}[]} run */
function curve(run) {
  const line = `M${run[0].x} ${run[0].y} ${run.map(({ x, y }) => `L${x + 0.5} ${y}`).join(" ")} h0.5`;
  return [
    svg("path", { class: "area", d: `${line} V${HEIGHT} H${run[0].x}` }),
    svg("path", { class: "line", d: line }),
  ];
}
