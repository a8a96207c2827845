// The sites of a channel by their last reports, and the waves of its rollout: `skep fleet status --channel`.

/** @import { Fleet, Site, Tone, Visit } from "../types.js" */
import { account, query } from "../api.js";
import { h } from "../dom.js";
import { count } from "../format.js";
import { live } from "../live.js";
import { badge, card, heading, href, matches, meter, prose, restNotice, searchBox, select, table } from "../widgets.js";

const SITES_MAX = 200;

/** The server starts a process for each reading. */
const FRESH_MS = 5000;

/** In the order of the list. @type {Record<Site["step"], Tone>} */
const STEPS = { Failed: "bad", Installing: "busy", Proving: "busy", Waiting: "idle", Healthy: "good" };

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
    return [rollout(last.fleet), sites(last.fleet.sites, search.value)];
  };
  return [heading("Fleet", picker.length > 0 && picker, search), live(signal, load, [search])];
}

/** @param {Fleet} fleet */
function rollout(fleet) {
  const { summary, progress, waves } = fleet;
  const isDone = progress.healthy > 0 && progress.healthy === fleet.sites.length;
  const tone = progress.failed > 0 ? "bad" : isDone ? "good" : "busy";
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
  const ended = Math.max(0, Math.min(places, progress.healthy + progress.failed - earlier));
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

/** @param {Site[]} all @param {string} search */
function sites(all, search) {
  const found = all.filter(({ name, step, cells }) => matches(search, name, step, ...cells));
  const items = Object.keys(STEPS)
    .flatMap((step) => found.filter((site) => site.step === step))
    .slice(0, SITES_MAX);
  const rows = items.map(({ name, step, cells, notes }) => [
    [h("strong", {}, name), notes.map((note) => h("small", {}, prose(note)))],
    badge({ text: step, tone: STEPS[step] }),
    ...cells,
  ]);
  const columns = ["Site", "Step", "Release", "Health", "Version", "Nodes", "Last contact"];
  return card("Sites", table(columns, rows, "No sites found."), restNotice({ items, total: found.length }));
}
