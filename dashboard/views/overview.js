// The first page: counts, usage, what needs attention, and the summary of `skep status`.

/** @import { Status } from "../status.js" */
/** @import { List, Pod, Visit } from "../types.js" */
import { ifForbidden, list, query } from "../api.js";
import { usageCharts } from "../chart.js";
import { h } from "../dom.js";
import { live } from "../live.js";
import { needsAttention, podStatus, workloadStatus } from "../status.js";
import { badge, card, cutNotice, heading, href, muted, table } from "../widgets.js";
import { listWorkloads, nameCell, statusCell } from "./workloads.js";

const PROBLEMS_MAX = 12;

/** @param {Visit} visit */
export function overviewView({ namespace, signal }) {
  const scope = muted(namespace ? `Namespace ${namespace}` : "All namespaces");
  return [heading("Overview", scope), live(signal, () => health(namespace)), live(signal, summary)];
}

/** @param {string} namespace */
async function health(namespace) {
  const [pods, workloads, nodes, charts] = await Promise.all([
    /** @type {Promise<List<Pod>>} */ (list("Pod", namespace)),
    listWorkloads(namespace).catch(ifForbidden),
    query("nodes").catch(ifForbidden),
    usageCharts({ kind: "pods", namespace }),
  ]);
  const badPods = problems(pods.items, podStatus);
  const badWorkloads = problems(workloads?.items ?? [], workloadStatus);
  const tiles = [
    nodes && tile("Nodes", `${nodes.total}`, nodes.items.filter(({ ready }) => !ready).length),
    workloads && tile("Workloads", size(workloads), badWorkloads.length),
    tile("Pods", size(pods), badPods.length),
  ];
  const rows = [...badWorkloads, ...badPods];
  const shown = table(["Name", "Status"], rows.slice(0, PROBLEMS_MAX), "No workload or pod needs attention.");
  const attention = card(
    "Needs attention",
    shown,
    rows.length > PROBLEMS_MAX && muted(`and ${rows.length - PROBLEMS_MAX} more`),
  );
  return [h("div", { class: "tiles" }, tiles), cutNotice(Boolean(pods.more || workloads?.more)), charts, attention];
}

/**
 * @template {import("../types.js").ApiObject} T
 * @param {T[]} objects @param {(object: T) => Status} statusOf
 */
function problems(objects, statusOf) {
  return objects
    .filter((one) => needsAttention(statusOf(one)))
    .map((one) => [nameCell(one), statusCell(statusOf(one))]);
}

/** @param {List<unknown>} list */
function size({ items, more }) {
  return `${items.length}${more ? "+" : ""}`;
}

/** @param {string} title @param {string} total @param {number} unready */
function tile(title, total, unready) {
  const status = badge(
    unready > 0 ? { text: `${unready} not ready`, tone: "busy" } : { text: "Healthy", tone: "good" },
  );
  const figures = h("div", { class: "row" }, h("strong", { class: "figure" }, total), total !== "0" && status);
  return h("a", { class: "card", href: href(title.toLowerCase()) }, h("h2", {}, title), figures);
}

async function summary() {
  const text = await query("summary").catch(ifForbidden);
  return text && card("Cluster", h("pre", { tabindex: 0 }, text));
}
