// Who changed what, and what followed: `skep changes`, newest first.

/** @import { Change, Parameters, Visit } from "../types.js" */
import { query } from "../api.js";
import { h } from "../dom.js";
import { age, clock, count } from "../format.js";
import { live } from "../live.js";
import { card, empty, heading, kindLink, muted, select } from "../widgets.js";

/** @param {Visit} visit */
export function changesView({ namespace, signal }) {
  const [controls, content] = changesTab(signal, { namespace });
  return [heading("Changes", controls), content];
}

/** @param {AbortSignal} signal @param {Parameters} selection */
export function changesTab(signal, selection) {
  const period = select("Period", [
    ["3600", "Last hour"],
    ["86400", "Last day"],
    ["604800", "Last week"],
  ]);
  const load = async () => {
    const { changes, omitted, gaps } = await query("changes", { ...selection, seconds: period.value });
    return [
      card("", changes.length > 0 ? changes.toReversed().map(entry) : empty("No changes found.")),
      omitted > 0 && muted(`${count(omitted, "older change")} not shown.`),
      gaps.map(({ from, to }) => muted(`This server has no history from ${clock(from)} to ${clock(to)}.`)),
    ];
  };
  return [h("div", { class: "controls" }, period), live(signal, load, [period])];
}

/** @param {Change} change */
function entry(change) {
  const { time, effects, effectsOmitted } = change;
  const rows = effects.map((effect) =>
    h("div", { class: "change" }, muted(`+${age(time, Date.parse(effect.time))}`), description(effect)),
  );
  const summary = h("summary", {}, count(effects.length + effectsOmitted, "effect"));
  const details =
    rows.length > 0 && h("details", {}, summary, rows, effectsOmitted > 0 && muted(`and ${effectsOmitted} more`));
  return h(
    "article",
    { class: "change", "data-key": `${time} ${change.object.name}` },
    muted(clock(time)),
    h("div", {}, description(change), details),
  );
}

/** @param {Change} change */
function description({ object, summary, user, manager, fields, fieldsOmitted }) {
  const author = user && [" by ", h("strong", {}, user), manager && muted(` (${manager})`)];
  const lines = fields.map(({ field, before, after }) =>
    h("code", {}, `${field}: `, before && h("del", {}, before), " ", after && h("ins", {}, after)),
  );
  return h(
    "div",
    {},
    kindLink(object),
    ` ${summary}`,
    author,
    lines,
    fieldsOmitted > 0 && muted(`and ${fieldsOmitted} more`),
  );
}
