// Lists of workloads and pods.

/** @import { Status } from "../status.js" */
/** @import { ApiObject, List, Pod, Visit, Workload } from "../types.js" */
import { ifForbidden, list, query, referenceTo } from "../api.js";
import { h } from "../dom.js";
import { age } from "../format.js";
import { live } from "../live.js";
import { images, needsAttention, podStatus, replicas, restarts, WORKLOAD_KINDS, workloadStatus } from "../status.js";
import { badge, card, cutNotice, heading, link, matches, meter, parseSearch, searchBox, table } from "../widgets.js";

/** @param {Visit} visit */
export function workloadsView({ namespace, signal }) {
  const search = searchBox("Filter, or label=value");
  const load = async () => {
    const { text, labelSelector } = parseSearch(search.value);
    const { items, more } = await listWorkloads(namespace, labelSelector);
    const found = items.filter((one) =>
      matches(text, one.kind, one.metadata.name, workloadStatus(one).text, images(one)),
    );
    const rows = found.map((one) => [
      nameCell(one),
      statusCell(workloadStatus(one)),
      progress(one),
      images(one),
      age(one.metadata.creationTimestamp),
    ]);
    return [
      card("", table(["Name", "Status", "Ready", "Images", "Age"], rows, "No workloads found.")),
      cutNotice(more),
    ];
  };
  return [heading("Workloads", search), live(signal, load, [search])];
}

/** @param {Visit} visit */
export function podsView({ namespace, signal }) {
  const search = searchBox("Filter, or label=value");
  const load = async () => {
    const { text, labelSelector } = parseSearch(search.value);
    /** @type {List<Pod>} */
    const { items, more } = await explained(await list("Pod", namespace, { labelSelector }), namespace);
    const found = items.filter((pod) => matches(text, pod.metadata.name, podStatus(pod).text, pod.spec.nodeName));
    return [card("", podTable(found)), cutNotice(more)];
  };
  return [heading("Pods", search), live(signal, load, [search])];
}

/** Of the kinds that the user may list; fails if there is none. @param {string} namespace @returns {Promise<List<Workload>>} */
export async function listWorkloads(namespace, labelSelector = "") {
  /** @type {Promise<List<Workload>>[]} */
  const requests = WORKLOAD_KINDS.map((kind) => list(kind, namespace, { labelSelector }));
  const lists = (await Promise.all(requests.map((one) => one.catch(ifForbidden)))).filter((one) => one !== undefined);
  if (lists.length === 0) return requests[0];
  return { items: lists.flatMap(({ items }) => items), more: lists.some(({ more }) => more) };
}

/** Adds the server's reasons to the pods that are not ready. @param {List<Pod>} pods */
export async function explained(pods, namespace = "") {
  if (!pods.items.some((pod) => needsAttention(podStatus(pod)))) return pods;
  const verdicts = await query("obstacles", { namespace });
  for (const pod of pods.items) pod.verdict = verdicts[pod.metadata.uid];
  return pods;
}

/** @param {Pod[]} pods */
export function podTable(pods) {
  const rows = pods.map((pod) => [
    nameCell(pod),
    statusCell(podStatus(pod)),
    restarts(pod),
    pod.spec.nodeName && link({ kind: "Node", name: pod.spec.nodeName }),
    age(pod.metadata.creationTimestamp),
  ]);
  return table(["Name", "Status", "Restarts", "Node", "Age"], rows, "No pods found.");
}

/** A workload's pods as one row of cells for each revision, newest first. @param {Workload} workload @param {Pod[]} pods */
export function rollout(workload, pods) {
  const newest = pods.toSorted((a, b) => b.metadata.creationTimestamp.localeCompare(a.metadata.creationTimestamp));
  const rows = [...new Set(newest.map(revisionOf))].map((revision) => {
    const members = pods.filter((pod) => revisionOf(pod) === revision);
    const cells = members.map((pod) => {
      const { text, tone } = podStatus(pod);
      return h("span", { class: `cell ${tone}`, role: "img", title: `${pod.metadata.name}: ${text}` });
    });
    return h(
      "div",
      { class: "row revision" },
      h("div", {}, images(members[0]), h("small", {}, revision)),
      h("div", { class: "cells" }, cells),
    );
  });
  return card("Rollout", h("div", { class: "row" }, statusCell(workloadStatus(workload)), progress(workload)), rows);
}

/** @param {ApiObject} object */
export function nameCell(object) {
  return h("div", {}, link(referenceTo(object)), h("small", {}, `${object.kind} in ${object.metadata.namespace}`));
}

/** @param {Status} status */
export function statusCell(status) {
  return h("div", {}, badge(status), status.why && h("small", {}, status.why));
}

/** @param {Workload} workload */
function progress(workload) {
  const { ready, wanted } = replicas(workload);
  return (
    workload.kind !== "CronJob" && meter(ready / (wanted || 1), workloadStatus(workload).tone, `${ready}/${wanted}`)
  );
}

/** @param {Pod} pod */
function revisionOf({ metadata: { labels = {} } }) {
  return labels["pod-template-hash"] ?? labels["controller-revision-hash"];
}
