// One object: why it waits, its rollout, usage and pods; with tabs for logs, terminal, events and changes.

/** @import { ApiObject, List, Parameters, Pod, Reference, Visit, Workload } from "../types.js" */
import { actionButtons, allowedActions } from "../actions.js";
import { get, ifForbidden, list, may, pathOf, query, referenceTo, resourceOf } from "../api.js";
import { usageCharts } from "../chart.js";
import { confirmDeletion } from "../deletion.js";
import { h } from "../dom.js";
import { age } from "../format.js";
import { live } from "../live.js";
import { drainButton, mayDrain } from "../operations/machines.js";
import { podStatus, selectorText } from "../status.js";
import { badge, card, cutNotice, kindLink, muted, objectHref } from "../widgets.js";
import { changesTab } from "./changes.js";
import { events } from "./events.js";
import { logsTab } from "./logs.js";
import { terminalTab } from "./terminal.js";
import { explained, podTable, rollout } from "./workloads.js";
import { yamlTab } from "./yaml.js";

/** @param {Visit} visit */
export async function objectView({ parameters: { kind, apiVersion, in: namespace, name, tab }, signal }) {
  if (!name) throw new Error("The address names no object.");
  const reference = { kind, apiVersion, namespace, name };
  const [object, actions, mayDelete] = await Promise.all([
    load(reference),
    allowedActions(reference),
    may("delete", reference),
  ]);
  const tabs = (await tabsOf(signal, object)).filter((one) => one !== false);
  const chosen = tabs.find(({ title }) => title === tab) ?? tabs[0];
  const links = tabs.map((one) =>
    h("a", { href: objectHref(reference, one.title), "aria-current": one === chosen && "page" }, one.title),
  );
  const drains = isNode(object) && (await mayDrain(name));
  const head = live(signal, async () => {
    const current = await load(reference);
    if (isPod(current)) await explained({ items: [current], more: false }, namespace);
    return h(
      "header",
      { class: "row" },
      identity(current),
      h(
        "div",
        { class: "controls" },
        actionButtons(actions, current),
        drains && drainButton(name),
        mayDelete && h("button", { onclick: () => confirmDeletion(current) }, "Delete"),
      ),
    );
  });
  return [head, h("nav", { class: "tabs", "aria-label": "Tabs" }, links), ...(await chosen.render())];
}

/** Of a Secret, only the metadata. @param {Reference} reference @returns {Promise<ApiObject>} */
async function load(reference) {
  if (reference.kind !== "Secret") return get(pathOf(reference));
  const { metadata } = await get(pathOf(reference), {}, "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io");
  return { apiVersion: resourceOf(reference).apiVersion, kind: reference.kind, metadata };
}

/** @param {AbortSignal} signal @param {ApiObject} object */
async function tabsOf(signal, object) {
  const reference = referenceTo(object);
  const { kind, namespace = "", name } = reference;
  const pod = { kind: "Pod", namespace, name: isPod(object) ? name : "" };
  const loadPods = async () => (isPod(object) ? [await get(pathOf(reference))] : ((await podsOf(object))?.items ?? []));
  const loadEvents = () => events(namespace, `involvedObject.kind=${kind},involvedObject.name=${name}`);
  return [
    { title: "Summary", render: () => [live(signal, async () => summary(await load(reference)))] },
    (isPod(object) || ownsPods(object)) &&
      (await may("get", pod, "log")) && { title: "Logs", render: () => logsTab(signal, object, loadPods) },
    isPod(object) &&
      (await may("create", pod, "exec")) && { title: "Terminal", render: () => terminalTab(signal, object) },
    { title: "Events", render: () => [live(signal, loadEvents)] },
    { title: "Changes", render: () => changesTab(signal, selection(object)) },
    { title: "YAML", render: async () => yamlTab(object, await may("update", reference)) },
    kind !== "Secret" && { title: "JSON", render: () => [live(signal, async () => json(await load(reference)))] },
  ];
}

/** @param {ApiObject} object */
function identity(object) {
  const { namespace, name, creationTimestamp, ownerReferences = [] } = object.metadata;
  const owners = ownerReferences.map((owner) => [" · owned by ", kindLink({ ...owner, namespace })]);
  const facts = muted(object.kind, namespace && ` in ${namespace}`, ` · ${age(creationTimestamp)} old`, owners);
  return h(
    "div",
    {},
    h("div", { class: "controls" }, h("h1", {}, name), isPod(object) && badge(podStatus(object))),
    facts,
  );
}

/** @param {ApiObject} object */
async function summary(object) {
  const [text, pods, charts] = await Promise.all([
    query("describe", selection(object)),
    podsOf(object).then((found) => found && explained(found, object.metadata.namespace), ifForbidden),
    chartsOf(object),
  ]);
  const rolls = ownsPods(object) && object.kind !== "ReplicaSet" && object.kind !== "Job";
  return [
    waitingFor(text),
    rolls && rollout(object, pods?.items ?? []),
    charts,
    pods && card("Pods", podTable(pods.items), cutNotice(pods.more)),
    card("Description", h("pre", { tabindex: 0 }, text)),
  ];
}

/** The section "Waiting for" of a description: why an object is pending. @param {string} description */
function waitingFor(description) {
  const reasons = /^Waiting for:(.*(?:\n .*)*)/m.exec(description)?.[1].split("\n");
  return (
    reasons &&
    h(
      "section",
      { class: "callout busy" },
      h("strong", {}, "Waiting for"),
      reasons.map((reason) => h("p", {}, reason)),
    )
  );
}

/** @param {ApiObject} object */
function json(object) {
  const metadata = { ...object.metadata, managedFields: undefined };
  return card("", h("pre", { tabindex: 0 }, JSON.stringify({ ...object, metadata }, null, 2)));
}

/** @param {ApiObject} object @returns {Promise<List<Pod> | undefined>} */
async function podsOf(object) {
  const { namespace = "", name } = object.metadata;
  if (ownsPods(object)) return list("Pod", namespace, { labelSelector: selectorText(object.spec.selector ?? {}) });
  return isNode(object) ? list("Pod", "", { fieldSelector: `spec.nodeName=${name}` }) : undefined;
}

/** @param {ApiObject} object */
function chartsOf(object) {
  const { kind, namespace, name } = selection(object);
  if (ownsPods(object))
    return usageCharts({ kind: "pods", namespace, labelSelector: selectorText(object.spec.selector ?? {}) });
  const measured = isPod(object) ? object.status?.phase === "Running" : isNode(object);
  return measured && usageCharts({ kind, namespace, fieldSelector: `metadata.name=${name}` });
}

/** The object as the dashboard's queries name it. @param {ApiObject} object @returns {Parameters} */
function selection(object) {
  const { namespace = "", name } = object.metadata;
  return { kind: resourceOf(referenceTo(object)).id, namespace, name };
}

/** @param {ApiObject} object @returns {object is Pod} */
function isPod(object) {
  return selection(object).kind === "pods";
}

/** @param {ApiObject} object */
function isNode(object) {
  return selection(object).kind === "nodes";
}

/** @param {ApiObject} object @returns {object is Workload} */
function ownsPods(object) {
  return ["deployments.apps", "statefulsets.apps", "daemonsets.apps", "replicasets.apps", "jobs.batch"].includes(
    selection(object).kind,
  );
}
