// The sites of a channel by their last reports and their causes, and the waves of its rollout: `skep fleet status --channel`.

/** @import { Cause, Fleet, Site, Tone, Visit } from "../types.js" */
import { account, query } from "../api.js";
import { h } from "../dom.js";
import { count } from "../format.js";
import { live } from "../live.js";
import { badge, card, heading, href, matches, meter, prose, restNotice, searchBox, select, table } from "../widgets.js";

const SITES_MAX = 200;
const CAUSES_MAX = 20;

/** Of the sites of one cause. */
const NAMES_MAX = 12;

/** The server starts a process for each reading. */
const FRESH_MS = 5000;

/** In the order of the list. @type {Record<Site["step"], Tone>} */
const STEPS = {
  Failed: "bad",
  Overdue: "bad",
  Installing: "busy",
  Proving: "busy",
  Withdrawn: "idle",
  Held: "idle",
  Waiting: "idle",
  Healthy: "good",
};

/** @type {Record<Cause["level"], Tone>} */
const LEVELS = { Failing: "bad", Overdue: "bad", Degraded: "busy" };

/** @param {Visit} visit */
export function fleetView({ parameters: { channel = "0" }, signal }) {
  const search = searchBox();
  const picker = select(
    "Channel",
    (account.channels ?? []).map((name, index) => [`${index}`, name]),
    channel,
  );
  picker.onchange = () => location.assign(href("fleet", { channel: picker.value }));
  /** @type {{fleet: Fleet, time: number} | undefined} */
  let last;
  const load = async () => {
    if (!last || performance.now() - last.time > FRESH_MS)
      last = { fleet: await query("fleet", { channel }), time: performance.now() };
    const { fleet } = last;
    const copies = new Set(fleet.sites.filter((site) => site.hasCopy && account.opensCopies).map((site) => site.name));
    const named = (/** @type {string} */ site) =>
      copies.has(site) ? h("a", { href: `./?${new URLSearchParams({ site: `${channel}/${site}` })}` }, site) : site;
    return [rollout(fleet), causes(fleet.causes, search.value, named), sites(fleet.sites, search.value, named)];
  };
  return [heading("Fleet", picker.length > 0 && picker, search), live(signal, load, [search])];
}

/** @param {Fleet} fleet */
function rollout(fleet) {
  const { summary, progress, waves } = fleet;
  const isDone = progress.healthy > 0 && progress.healthy === fleet.sites.length;
  const isBad = progress.isHalted || fleet.causes.some(({ level }) => level !== "Degraded");
  const tone = isBad ? "bad" : isDone ? "good" : "busy";
  return [
    h("p", { class: `callout ${tone}` }, prose(summary)),
    h(
      "ol",
      { class: "waves", "aria-label": "Waves" },
      waves.map((_, index) => wave(fleet, index)),
    ),
  ];
}

/** A wave is a number of places, not a list of sites. @param {Fleet} fleet @param {number} index */
function wave({ progress, waves }, index) {
  const places = waves[index];
  const earlier = waves.slice(0, index).reduce((sum, size) => sum + size, 0);
  const ended = Math.max(0, Math.min(places, progress.ended - earlier));
  const status = waveStatus(progress, index + 1, ended === places);
  const head = h("div", { class: "row" }, h("strong", {}, `Wave ${index + 1}`), badge(status));
  return h("li", { class: "card" }, head, meter(ended / places, status.tone, `${ended} of ${count(places, "site")}`));
}

/** @param {Fleet["progress"]} progress @param {number} number @param {boolean} hasEnded @returns {{text: string, tone: Tone}} */
function waveStatus(progress, number, hasEnded) {
  if (number > progress.wave) return { text: "Waiting", tone: "idle" };
  if (number === progress.wave && progress.isHalted) return { text: "Halted", tone: "bad" };
  return hasEnded ? { text: "Done", tone: "good" } : { text: "Open", tone: "busy" };
}

/** @typedef {(site: string) => HTMLElement | string} Named a site's name, as a link if it has a copy */

/** @param {Cause[]} all @param {string} search @param {Named} named */
function causes(all, search, named) {
  const found = all.filter(({ level, cause, sites }) => matches(search, level, cause, ...sites));
  const items = found.slice(0, CAUSES_MAX);
  const entries = items.map(({ level, cause, sites, lines }) => {
    const status = badge({ text: `${sites.length} ${level.toLowerCase()}`, tone: LEVELS[level] });
    const names = sites.slice(0, NAMES_MAX).map((site, index) => [index > 0 && ", ", named(site)]);
    return h(
      "li",
      {},
      h("p", {}, status, " ", h("strong", {}, prose(cause))),
      lines.length > 0 && h("pre", { tabindex: 0 }, lines.join("\n")),
      h("p", {}, names, sites.length > NAMES_MAX && ` and ${sites.length - NAMES_MAX} more`),
    );
  });
  const list = h("ul", { class: "causes" }, entries);
  return items.length > 0 && card("Causes", list, restNotice({ items, total: found.length }));
}

/** @param {Site[]} all @param {string} search @param {Named} named */
function sites(all, search, named) {
  const found = all.filter(({ name, step, cells }) => matches(search, name, step, ...cells));
  const items = Object.keys(STEPS)
    .flatMap((step) => found.filter((site) => site.step === step))
    .slice(0, SITES_MAX);
  const rows = items.map(({ name, step, level, cells, notes }) => [
    [h("strong", {}, named(name)), notes.map((note) => h("small", {}, prose(note)))],
    badge({ text: step, tone: level ? LEVELS[level] : STEPS[step] }),
    ...cells,
  ]);
  const columns = ["Site", "Step", "Release", "Health", "Version", "Nodes", "Last contact"];
  return card("Sites", table(columns, rows, "No sites found."), restNotice({ items, total: found.length }));
}
