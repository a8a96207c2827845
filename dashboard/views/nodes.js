// Nodes, each with the requests of its pods beside what is used.

/** @import { Measure } from "../format.js" */
/** @import { FilledNode, Visit } from "../types.js" */
import { query } from "../api.js";
import { h } from "../dom.js";
import { count, hue, MEASURES } from "../format.js";
import { live } from "../live.js";
import { inviteButton } from "../operations/machines.js";
import { badge, card, empty, heading, link, muted, objectHref, searchBox } from "../widgets.js";

const LEGEND_MAX = 8;

/** @param {Visit} visit */
export async function nodesView({ signal }) {
  const search = searchBox();
  const load = async () => {
    const { items, total } = await query("nodes", { search: search.value.trim().toLowerCase() });
    if (total === 0) return card("", empty("No nodes found."));
    const notice = total > items.length && muted(`${items.length} of ${total} nodes: filter to find the others.`);
    return [h("div", { class: "grid" }, items.map(nodeCard)), notice];
  };
  return [heading("Nodes", search, await inviteButton()), live(signal, load, [search])];
}

/** @param {FilledNode} node */
function nodeCard(node) {
  const { name, ready, cordoned, pool, zone, pods } = node;
  const facts = [pods && count(pods.length, "pod"), pool && `pool ${pool}`, zone && `zone ${zone}`].filter(Boolean);
  const title = h("div", {}, link({ kind: "Node", name }), h("small", {}, facts.join(" · ")));
  const status = badge(ready ? { text: "Ready", tone: "good" } : { text: "Not ready", tone: "bad" });
  const head = h("div", { class: "row" }, title, cordoned && badge({ text: "Cordoned", tone: "busy" }), status);
  return card(
    "",
    head,
    MEASURES.map((measure) => gauge(node, measure)),
    legend(pods ?? []),
  );
}

/** @param {FilledNode} node @param {Measure} measure */
function gauge({ allocatable, used, pods }, { key, label, format }) {
  const width = (/** @type {number} */ amount) => `width: ${(100 * amount) / (allocatable[key] || 1)}%`;
  const requesting = (pods ?? []).filter(({ requests }) => requests[key] > 0);
  const requested = requesting.reduce((sum, { requests }) => sum + requests[key], 0);
  const segments = requesting.map(({ namespace, name, owner, requests }) =>
    h("a", {
      href: objectHref({ kind: "Pod", namespace, name }),
      title: `${name}: ${format(requests[key])}`,
      style: `${width(requests[key])}; ${hue(owner)}`,
      tabindex: -1,
    }),
  );
  return h(
    "div",
    { class: "gauge" },
    h("div", { class: "row" }, h("strong", {}, label), muted(format(allocatable[key]))),
    pods && [muted("Requested"), h("div", { class: "bar segments" }, segments), h("span", {}, format(requested))],
    used && [
      muted("Used"),
      h("div", { class: `bar ${key}` }, h("span", { style: width(used[key]) })),
      h("span", {}, format(used[key])),
    ],
  );
}

/** The owners of the pods, by the size of their CPU requests. @param {NonNullable<FilledNode["pods"]>} pods */
function legend(pods) {
  const owners = [...new Set(pods.toSorted((a, b) => b.requests.cores - a.requests.cores).map(({ owner }) => owner))];
  const entries = owners
    .slice(0, LEGEND_MAX)
    .map((owner) =>
      h("span", { class: "key", style: hue(owner) }, `${owner} ×${pods.filter((pod) => pod.owner === owner).length}`),
    );
  return h(
    "div",
    { class: "controls" },
    entries,
    owners.length > LEGEND_MAX && muted(`and ${owners.length - LEGEND_MAX} more`),
  );
}
