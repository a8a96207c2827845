// The log of a pod, or of the pods of a workload or an application merged by time. Streams resume after restarts, and follow rollouts.

/** @import { Pod, Workload } from "../types.js" */
import { pathOf, referenceTo, request } from "../api.js";
import { h, update } from "../dom.js";
import { clock, hue, messageOf } from "../format.js";
import { live } from "../live.js";
import { pause } from "../operations/client.js";
import { podSpec } from "../status.js";
import { failure, matches, muted, searchBox, select } from "../widgets.js";

const TAIL_LINES = 500;
const LINES_MAX = 3000;
const LINE_LENGTH_MAX = 8192;

/** Without TLS there is no HTTP/2, and a browser opens six connections at most. */
const PODS_MAX = location.protocol === "https:" ? 10 : 3;

/** The containers of an application are polled one after the other, as there are too many for a stream each. */
const CONTAINERS_MAX = 40;
const POLL_MS = 2000;

const COLOR_CODES = /\p{Cc}\[[\d;]*m/gu;

/** @param {AbortSignal} signal @param {Pod | Workload} owner @param {() => Promise<Pod[]>} loadPods */
export function logsTab(signal, owner, loadPods) {
  const { containers = [], initContainers = [] } = podSpec(owner) ?? {};
  const container = select(
    "Container",
    [...containers, ...initContainers].map(({ name }) => [name, name]),
  );
  const previous = h("input", { type: "checkbox" });
  const search = searchBox();
  const place = h("div", { class: "stack" });
  /** @type {Log} */
  let log;
  const open = () => {
    log?.pause();
    log = new Log(
      { container: container.value, [previous.checked ? "previous" : "follow"]: "true" },
      search,
      owner.kind !== "Pod",
    );
    place.replaceChildren(log.element, log.problems);
  };
  open();
  container.oninput = previous.oninput = open;
  search.oninput = () => log.filter();
  signal.addEventListener("abort", () => log.pause());
  document.addEventListener("visibilitychange", () => document.hidden && log.pause(), { signal });
  const follow = async () => {
    const pods = (await loadPods()).filter(({ spec }) => spec.nodeName);
    pods.sort((a, b) => b.metadata.creationTimestamp.localeCompare(a.metadata.creationTimestamp));
    if (!signal.aborted && !document.hidden) log.follow(pods.slice(0, PODS_MAX));
    return pods.length > PODS_MAX && muted(`Following the newest ${PODS_MAX} of ${pods.length} pods.`);
  };
  const controls = h(
    "div",
    { class: "controls" },
    container,
    search,
    h("label", {}, previous, "Before the last restart"),
  );
  return [controls, place, live(signal, follow, [container, previous])];
}

/** All containers of these pods, each with the run before its last restart. @param {AbortSignal} signal @param {() => Promise<Pod[]>} loadPods */
export function mergedLogsTab(signal, loadPods) {
  const service = select("Service", [["", "All services"]]);
  const search = searchBox("Search");
  const place = h("div", { class: "stack" });
  /** @type {Log} */
  let shown;
  const poll = async (/** @type {Log} */ log) => {
    const all = startedContainers(await loadPods());
    for (const { name } of all) {
      if (![...service.options].some(({ value }) => value === name)) service.append(h("option", {}, name));
    }
    const chosen = all.filter(({ name }) => ["", name].includes(service.value));
    const problems = new Set();
    for (const container of chosen.slice(0, CONTAINERS_MAX)) {
      await log.catchUp(container).catch((error) => problems.add(messageOf(error)));
    }
    const notice = chosen.length > CONTAINERS_MAX && muted(`Reading ${CONTAINERS_MAX} of ${chosen.length} containers.`);
    return [notice, [...problems].map(failure)];
  };
  const open = async () => {
    const log = new Log({}, search, true);
    shown = log;
    place.replaceChildren(log.element, log.problems);
    while (shown === log && !signal.aborted) {
      if (!document.hidden) update(log.problems, await poll(log).catch((error) => failure(messageOf(error))));
      await pause(POLL_MS);
    }
  };
  open();
  service.oninput = open;
  search.oninput = () => shown.filter();
  return [h("div", { class: "controls" }, service, search), place];
}

/** @param {Pod[]} pods */
function startedContainers(pods) {
  return pods.flatMap((pod) => {
    const statuses = [...(pod.status?.initContainerStatuses ?? []), ...(pod.status?.containerStatuses ?? [])];
    const started = statuses.filter(({ containerID, restartCount }) => containerID || restartCount);
    return started.map(({ name, restartCount = 0 }) => ({ pod, name, restartCount }));
  });
}

/** @typedef {{last: string, restartCount?: number, stream?: AbortController, problem?: Element}} Source `last` is the time of its latest line. */

class Log {
  element = h("div", { class: "console log", role: "log", tabindex: 0 });
  problems = h("div", { class: "stack" });
  /** By the pod's uid; in a merged log, with the container's name. @type {Map<string, Source>} */
  #sources = new Map();

  /** @param {Record<string, string>} options @param {HTMLInputElement} search @param {boolean} namesPods */
  constructor(options, search, namesPods) {
    this.options = { ...options, timestamps: "true", tailLines: `${TAIL_LINES}` };
    this.search = search;
    this.namesPods = namesPods;
  }

  /** @param {Pod[]} pods */
  follow(pods) {
    for (const [uid, { stream, problem }] of this.#sources) {
      if (pods.some(({ metadata }) => metadata.uid === uid)) continue;
      stream?.abort();
      problem?.remove();
    }
    for (const pod of pods) {
      const source = this.#sources.get(pod.metadata.uid) ?? { last: "" };
      this.#sources.set(pod.metadata.uid, source);
      if (!source.stream) this.#read(pod, source);
    }
  }

  /** Adds a container's new lines; after a restart, first those of the run before. @param {ReturnType<typeof startedContainers>[number]} container */
  async catchUp({ pod, name, restartCount }) {
    const key = `${pod.metadata.uid}/${name}`;
    const source = this.#sources.get(key) ?? { last: "", restartCount: 0 };
    this.#sources.set(key, source);
    const read = (/** @type {string} */ previous) => this.#fetch(pod, source, name, { container: name, previous });
    // The node may have removed that run.
    if (source.restartCount !== restartCount) await read("true").catch(() => {});
    source.restartCount = restartCount;
    await read("false");
  }

  pause() {
    this.follow([]);
  }

  filter(rows = [...this.element.children]) {
    for (const row of rows) row.toggleAttribute("hidden", !matches(this.search.value, row.textContent));
  }

  /** @param {Pod} pod @param {Source} source */
  async #read(pod, source) {
    source.stream = new AbortController();
    const { signal } = source.stream;
    try {
      await this.#fetch(pod, source, pod.metadata.name.split("-").at(-1) ?? "");
    } catch (error) {
      source.problem?.remove();
      if (!signal.aborted) source.problem = this.problems.appendChild(failure(messageOf(error)));
    }
    source.stream = undefined;
  }

  /** @param {Pod} pod @param {Source} source @param {string} label of its lines */
  async #fetch(pod, source, label, options = {}) {
    const seen = source.last;
    const parameters = new URLSearchParams({ ...this.options, ...options, ...(seen && { sinceTime: seen }) });
    const response = await request(`${pathOf(referenceTo(pod), "log")}?${parameters}`, {
      signal: source.stream?.signal,
    });
    source.problem?.remove();
    for await (const lines of lineBatches(response)) {
      const entries = lines
        .slice(-LINES_MAX)
        .map(parseLine)
        .filter(({ time }) => time > seen);
      source.last = entries.at(-1)?.time ?? source.last;
      this.#add(pod.metadata.name, label, entries);
    }
  }

  /** @param {string} pod @param {string} label @param {{time: string, text: string}[]} entries */
  #add(pod, label, entries) {
    const { element } = this;
    const atEnd = element.scrollHeight - element.scrollTop - element.clientHeight < 40;
    for (const { time, text } of entries) {
      const name = this.namesPods && h("b", { style: hue(pod), title: pod }, `${label} `);
      const row = h("div", { "data-time": time }, h("time", {}, `${clock(time)} `), name, text);
      let earlier = element.lastElementChild;
      while (earlier && (earlier.getAttribute("data-time") ?? "") > time) earlier = earlier.previousElementSibling;
      element.insertBefore(row, earlier ? earlier.nextSibling : element.firstChild);
      this.filter([row]);
    }
    for (const row of [...element.children].slice(0, -LINES_MAX)) row.remove();
    if (atEnd) element.scrollTop = element.scrollHeight;
  }
}

/** The engine writes times in UTC with a fixed width, so they sort as text. @param {string} line */
function parseLine(line) {
  const [time] = line.split(" ", 1);
  return { time, text: line.slice(time.length + 1, LINE_LENGTH_MAX).replace(COLOR_CODES, "") };
}

/** @param {Response} response */
async function* lineBatches({ body }) {
  if (!body) return;
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split("\n");
    rest = (lines.pop() ?? "").slice(0, LINE_LENGTH_MAX);
    yield lines;
  }
  if (rest) yield [rest];
}
