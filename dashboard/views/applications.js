// Applications, each with its last release and its health.

/** @import { Application, Tone, Visit } from "../types.js" */
import { list } from "../api.js";
import { h } from "../dom.js";
import { age, count } from "../format.js";
import { live } from "../live.js";
import { badge, card, cutNotice, heading, link, matches, searchBox, table } from "../widgets.js";

/** By the reason of a condition; any other is bad. @type {Record<string, Tone>} */
const TONES = {
  Healthy: "good",
  Synced: "good",
  Installing: "busy",
  Progressing: "busy",
  Waiting: "busy",
  Drifted: "busy",
  Empty: "idle",
  Absent: "idle",
  Suspended: "idle",
};

/** @param {Visit} visit */
export function applicationsView({ namespace, signal }) {
  const search = searchBox();
  return [heading("Applications", search), live(signal, () => applications(namespace, search.value), [search])];
}

/** @param {string} namespace @param {string} search */
async function applications(namespace, search) {
  /** @type {{items: Application[], more: boolean}} */
  const { items, more } = await list("Application", namespace, {}, "skep.io/v1");
  const found = items.filter(({ metadata, spec }) => matches(search, metadata.name, spec.releases?.at(-1)?.source));
  const ifEmpty = "No applications found. Installing a bundle, a chart or a stack leaves one.";
  return [
    card("", table(["Name", "Health", "Source", "Release", "Objects", "Age"], found.map(row), ifEmpty)),
    cutNotice(more),
  ];
}

/** @param {Application} application */
function row({ metadata: { name, namespace }, spec, status }) {
  const release = spec.releases?.at(-1);
  const [health, source] = ["Ready", "Synced"].map((wanted) => {
    const { reason, message } = status?.conditions?.find(({ type }) => type === wanted) ?? {};
    return reason && [badge({ text: reason, tone: TONES[reason] ?? "bad" }), message && h("small", {}, message)];
  });
  return [
    [link({ kind: "Application", apiVersion: "skep.io/v1", namespace, name }), h("small", {}, namespace)],
    health,
    source,
    release && [String(release.number), h("small", {}, release.source)],
    count(spec.objects?.length ?? 0, "object"),
    release?.time && age(release.time),
  ];
}
