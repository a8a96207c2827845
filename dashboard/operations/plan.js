// The plan of a release or a removal as a table: what changes, what restarts, and which data that touches.

/** @import { Plan, Step } from "./types.js" */
/** @import { Tone } from "../types.js" */
import { h } from "../dom.js";
import { count } from "../format.js";
import { badge, muted, prose, table } from "../widgets.js";

/** @type {Record<Step["action"], [string, Tone]>} */
const ACTIONS = {
  stop: ["deleted first", "bad"],
  create: ["created", "good"],
  change: ["changed", "busy"],
  unchanged: ["unchanged", "idle"],
  replace: ["replaced", "busy"],
  run: ["runs", "busy"],
  copy: ["filled", "good"],
  start: ["started", "good"],
  restart: ["restarted", "busy"],
  wait: ["awaited", "idle"],
  delete: ["deleted", "bad"],
  keep: ["kept", "idle"],
  refused: ["refused", "bad"],
};

/** In place of a reason that names a flag. */
const KEPT = { deleteClaims: "with its data", deleteDefinitions: "with all its objects" };
const SIGNS = { create: "+", delete: "-" };
const DETAIL_CHARS_MAX = 200;

/** `undefined` for the result of another action. @param {string} result @returns {Plan | undefined} */
export function parsePlan(result) {
  try {
    const plan = JSON.parse(result);
    return Array.isArray(plan?.steps) ? plan : undefined;
  } catch {
    return undefined;
  }
}

/** The warnings are in the command's output. @param {Plan} plan */
export function planTable({ steps, notes }) {
  const named = steps.filter((step) => !step.isMinor && step.action !== "wait");
  const shown = named.filter(({ action, reason }) => action !== "unchanged" && (action !== "keep" || reason));
  return [
    table(["What", "Will be", "Restarts or ends", "Data"], shown.map(row), "Nothing changes."),
    shown.length < named.length && h("p", {}, muted(`${count(named.length - shown.length, "other")} unchanged`)),
    notes.map((note) => h("p", { class: "note" }, prose(note))),
  ];
}

/** @param {Step} step */
function row({ action, subject, wave, restarts, data, erases, reason, awaits, details }) {
  const [text, tone] = ACTIONS[action];
  const ends = action === "stop" || action === "delete";
  const lines = [wave, awaits ? KEPT[awaits] : reason, ...details.map(detail)].filter((line) => line !== undefined);
  return [
    [subject, lines.map((line) => h("small", {}, prose(line)))],
    badge({ text, tone }),
    restarts.join(", "),
    [
      erases.map((lost) => h("div", {}, badge({ text: `erases ${lost}`, tone: "bad" }))),
      data.map((place) => h("div", {}, muted(ends ? "has used " : "uses "), place)),
    ],
  ];
}

/** @param {Step["details"][number]} line */
function detail({ field, warning, part }) {
  const cut = (/** @type {string} */ value) =>
    value.length > DETAIL_CHARS_MAX ? `${value.slice(0, DETAIL_CHARS_MAX)}…` : value || "(nothing)";
  if (field) return `${field.field}: ${cut(field.before)} → ${cut(field.after)}`;
  if (part) return `${part.action === "create" || part.action === "delete" ? SIGNS[part.action] : "~"} ${part.name}`;
  return warning;
}
