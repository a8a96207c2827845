// The first page: the findings of `skep status`, then the cluster by application.

/** @import { Finding, Group, Member, Overview, Page, Tone, Visit } from "../types.js" */
import { account, ifForbidden, listsAll, query } from "../api.js";
import { usageCharts } from "../chart.js";
import { h } from "../dom.js";
import { age, count } from "../format.js";
import { live } from "../live.js";
import {
  applicationHref,
  badge,
  card,
  empty,
  heading,
  href,
  link,
  muted,
  objectHref,
  prose,
  restNotice,
  searchBox,
} from "../widgets.js";

const FINDINGS_OPEN = 5;

/** By the health of a workload or application; any other is bad. @type {Record<string, Tone>} */
const TONES = { Healthy: "good", Updating: "busy", Installing: "busy", Progressing: "busy", Empty: "idle" };

/** @param {Visit} visit */
export function overviewView({ namespace, signal }) {
  if (account.namespaces.length === 0) {
    return [
      heading("Overview"),
      card("", empty(`${account.user} has no role that shows workloads. Ask an administrator for one.`)),
    ];
  }
  const search = searchBox("Find an application");
  const load = async () => {
    const { attention, silenced, groups, cluster } = await query("overview", {
      namespace,
      search: search.value.trim().toLowerCase(),
    });
    const place = namespace || (cluster ? "" : "your namespaces");
    const quiet = silenced.map(({ problem }) => h("p", { class: "callout idle" }, "Silenced: ", prose(problem)));
    return [findings(attention, place), quiet, applications(groups), cluster && facts(cluster)];
  };
  const charts = live(signal, () => usageCharts({ kind: "pods", namespace }));
  return [
    heading("Overview", search),
    live(signal, load, [search]),
    charts,
    ...(listsAll("Node") ? [summary(signal)] : []),
  ];
}

/** @param {Page<Finding>} attention @param {string} place empty for the whole cluster */
function findings({ items, total }, place) {
  const where = place && ` in ${place}`;
  if (total === 0)
    return h("section", { class: "attention callout good" }, h("h2", {}, `Nothing needs attention${where}`));
  const rest =
    total > FINDINGS_OPEN &&
    h(
      "details",
      {},
      h("summary", {}, `${total - FINDINGS_OPEN} more`),
      h("ul", {}, items.slice(FINDINGS_OPEN).map(finding)),
      total > items.length && muted(`and ${total - items.length} more: choose a namespace to see its own`),
    );
  const title = h("h2", {}, `Needs attention${where} (${total})`);
  return h(
    "section",
    { class: "attention card bad" },
    title,
    h("ul", {}, items.slice(0, FINDINGS_OPEN).map(finding)),
    rest,
  );
}

/** @param {Finding} finding */
function finding({ problem, remedy, subject, code, severity, since }) {
  const text = subject ? h("a", { href: subjectHref(subject) }, prose(problem)) : h("strong", {}, prose(problem));
  return h(
    "li",
    {},
    text,
    h("small", {}, prose(remedy)),
    h("small", { class: "code" }, `${code}, ${severity}`, since && `, for ${age(since)}`),
  );
}

/** @param {NonNullable<Finding["subject"]>} subject */
function subjectHref(subject) {
  if (subject.kind === "BackupSchedule") return href("backups");
  return subject.kind === "Application" ? applicationHref(subject.namespace ?? "", subject.name) : objectHref(subject);
}

/** @param {Page<Group>} groups */
function applications(groups) {
  const cards =
    groups.total > 0
      ? h("div", { class: "groups" }, groups.items.map(groupCard))
      : card("", empty("No applications found."));
  return h("section", { class: "stack" }, h("h2", {}, "Applications"), cards, restNotice(groups));
}

/** @param {Group} group */
function groupCard(group) {
  const { namespace, name, release, workloads } = group;
  const target = name ? applicationHref(namespace, name) : href("workloads", { namespace });
  const notes = name
    ? [
        name !== namespace && `in ${namespace}`,
        release && `release ${release.number}`,
        release?.time && `${age(release.time)} ago`,
      ]
    : ["other workloads of this namespace"];
  const title = h(
    "div",
    {},
    h("h3", {}, h("a", { href: target }, name || namespace)),
    h("small", {}, notes.filter(Boolean).join(" · ")),
  );
  const more = workloads.total - workloads.items.length;
  return h(
    "section",
    { class: "card", "data-key": `${namespace}/${name}` },
    h("div", { class: "head" }, title, badge(groupStatus(group))),
    h("ul", {}, workloads.items.map(member)),
    more > 0 && muted(`and ${more} more`),
  );
}

/** @param {Group} group @returns {{text: string, tone: Tone}} */
function groupStatus({ needsAttention, isStopped, health, workloads }) {
  if (needsAttention) return { text: "Needs attention", tone: "bad" };
  const text = health ?? workloads.items[0]?.health ?? "Empty";
  return isStopped && text === "Healthy" ? { text: "Stopped", tone: "idle" } : { text, tone: TONES[text] ?? "bad" };
}

/** @param {Member} member */
function member({ object, health, availability, isCompleted, obstacle }) {
  const rest = (isCompleted && "completed") || (availability?.[1] === 0 && "stopped");
  const state =
    rest || (availability ? `${availability.join(" of ")} ready` : `${object.kind}, ${health.toLowerCase()}`);
  return h(
    "li",
    { class: rest ? "idle" : (TONES[health] ?? "bad") },
    link(object),
    muted(state),
    obstacle && h("small", {}, prose(obstacle)),
  );
}

/** @param {NonNullable<Overview["cluster"]>} cluster */
function facts({ nodes, readyNodes, tolerance, backups, certificates }) {
  const lines = Object.entries({
    Nodes: `${readyNodes} of ${count(nodes, "node")} ready`,
    "Fault tolerance": tolerance ?? "unknown",
    Backups: backups.join("\n") || "none are scheduled",
    Certificates: certificates ?? "none",
  });
  return card(
    "Cluster",
    h(
      "dl",
      { class: "vitals" },
      lines.map(([name, text]) => h("div", {}, h("dt", {}, name), h("dd", {}, prose(text)))),
    ),
  );
}

/** Loaded only while it is open: the server reads every pod for it. @param {AbortSignal} signal */
function summary(signal) {
  const details = h("details", { class: "card" }, h("summary", {}, prose("Everything that `skep status` says")));
  const text = async () => (await query("summary").catch(ifForbidden)) ?? "Your roles do not allow this.";
  details.append(live(signal, async () => details.open && h("pre", { tabindex: 0 }, await text()), [details]));
  details.ontoggle = () => details.dispatchEvent(new Event("input"));
  return details;
}
