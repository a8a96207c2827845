// Reads an application: its record, the user's rights on it, and its workloads and pods.

/** @import { Application, AppName } from "../../operations/types.js" */
/** @import { ApiObject, Tone, Workload } from "../../types.js" */
import { get, ifForbidden, list, may, pathOf } from "../../api.js";
import { selectorText, WORKLOAD_KINDS } from "../../status.js";

/** @typedef {Awaited<ReturnType<typeof rightsOn>>} Rights */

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

/** @param {AppName} app */
export function recordOf(app) {
  return { kind: "Application", apiVersion: "skep.io/v1", ...app };
}

/** @param {AppName} app @returns {Promise<Application>} */
export function readApplication(app) {
  return get(pathOf(recordOf(app)));
}

/** @param {Application} application @returns {AppName} */
export function nameOf({ metadata: { namespace = "", name } }) {
  return { namespace, name };
}

/** @param {Application} application */
export function isStack({ spec }) {
  return spec.releases?.at(-1)?.method === "Stack";
}

/** @param {Application} application */
export function stackSelector({ metadata }) {
  return `skep.io/stack=${metadata.namespace}`;
}

/** @param {Application} application @param {"Ready" | "Synced"} type */
export function conditionOf({ status }, type) {
  const { reason, message } = status?.conditions?.find((one) => one.type === type) ?? {};
  return reason ? { text: reason, tone: TONES[reason] ?? "bad", why: message } : undefined;
}

/** Releases are kept in Secrets. @param {AppName} app */
export async function rightsOn(app) {
  const any = (/** @type {string} */ kind) => ({ kind, namespace: app.namespace, name: "" });
  const [update, remove, readReleases, control, readLogs] = await Promise.all([
    may("update", recordOf(app)),
    may("delete", recordOf(app)),
    may("get", any("Secret")),
    may("patch", any("Deployment")),
    may("get", any("Pod"), "log"),
  ]);
  return { release: update && readReleases, remove, readReleases, control, readLogs };
}

/** The objects of a kind that the application lists, and that the user may see. @template {ApiObject} T @param {Application} application @param {string} kind */
export async function objectsOf({ spec }, kind) {
  const listed = (spec.objects ?? []).filter((one) => one.kind === kind);
  /** @type {T[]} */
  const all = await listIn(kind, listed);
  return all.filter(({ metadata }) =>
    listed.some((one) => one.name === metadata.name && one.namespace === metadata.namespace),
  );
}

/** All of a kind in the namespaces of these objects. @template {ApiObject} T @param {string} kind @param {{namespace?: string}[]} objects */
export async function listIn(kind, objects, labelSelector = "") {
  const namespaces = [...new Set(objects.map(({ namespace = "" }) => namespace))];
  const lists = await Promise.all(namespaces.map((one) => list(kind, one, { labelSelector }).catch(ifForbidden)));
  return /** @type {T[]} */ (lists.flatMap((found) => found?.items ?? []));
}

/** @param {Application} application */
export async function workloadsOf(application) {
  return /** @type {Workload[]} */ (
    (await Promise.all(WORKLOAD_KINDS.map((kind) => objectsOf(application, kind)))).flat()
  );
}

/** @template {ApiObject} T @param {Application} application @returns {Promise<T[]>} */
export async function podsOf(application) {
  if (isStack(application)) return listIn("Pod", [application.metadata], stackSelector(application));
  const lists = (await workloadsOf(application)).map(({ metadata, spec }) =>
    spec.selector ? listIn("Pod", [metadata], selectorText(spec.selector)) : [],
  );
  return /** @type {T[]} */ ((await Promise.all(lists)).flat());
}
