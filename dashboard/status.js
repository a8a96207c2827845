// Reads the state of pods and workloads from their documents.

/** @import { Pod, Selector, Tone, Workload } from "./types.js" */
/** @typedef {{text: string, tone: Tone, why?: string}} Status */

export const WORKLOAD_KINDS = ["Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob"];

/** @param {Pod} pod @returns {Status} */
export function podStatus(pod) {
  const { phase = "Pending", reason, message } = pod.status ?? {};
  if (pod.metadata.deletionTimestamp) return { text: "Terminating", tone: "idle" };
  if (phase === "Succeeded" || pod.verdict?.isCompleted) return { text: "Completed", tone: "idle" };
  if (phase === "Failed") return { text: reason ?? phase, tone: "bad", why: message };
  const why = pod.verdict?.obstacle ?? undefined;
  if (!pod.spec.nodeName) return { text: phase, tone: "busy", why };
  const waiting = containerStatuses(pod).find(({ state }) => state?.waiting)?.state?.waiting;
  if (waiting?.reason) {
    return {
      text: waiting.reason,
      tone: /Err|BackOff|Invalid/.test(waiting.reason) ? "bad" : "busy",
      why,
    };
  }
  if (condition(pod, "Ready", "True")) return { text: phase, tone: "good" };
  return {
    text: phase === "Running" ? "Not ready" : phase,
    tone: "busy",
    why,
  };
}

/** @param {Pod} pod */
export function restarts(pod) {
  return containerStatuses(pod).reduce((sum, status) => sum + (status.restartCount ?? 0), 0);
}

/** Numbers of pods; for a Job, `ready` counts those that succeeded. @param {Workload} workload */
export function replicas({ kind, spec, status = {} }) {
  return {
    wanted: kind === "Job" ? (spec.completions ?? 1) : (spec.replicas ?? status.desiredNumberScheduled ?? 0),
    present: status.replicas ?? status.currentNumberScheduled ?? 0,
    updated: status.updatedReplicas ?? status.updatedNumberScheduled ?? 0,
    ready: status.readyReplicas ?? status.numberReady ?? status.succeeded ?? 0,
  };
}

/** @param {Workload} workload @returns {Status} */
export function workloadStatus(workload) {
  const { kind, metadata, spec, status } = workload;
  const ended = condition(workload, "skep.io/Ended", "True");
  if (ended?.reason === "Completed") return { text: "Completed", tone: "idle" };
  const failed = ended ?? condition(workload, "Failed", "True") ?? condition(workload, "Progressing", "False");
  if (failed) return { text: "Failed", tone: "bad", why: failed.message };
  if (spec.paused || spec.suspend) return { text: spec.paused ? "Paused" : "Suspended", tone: "idle" };
  if (kind === "CronJob") return cronJobStatus(workload);
  if (condition(workload, "Complete", "True")) return { text: "Complete", tone: "idle" };
  if (kind === "Job") return { text: "Running", tone: "good" };
  const { wanted, present, updated, ready } = replicas(workload);
  if (updated < present || status?.observedGeneration !== metadata.generation) {
    return { text: "Rolling out", tone: "busy", why: `${updated} of ${wanted} updated` };
  }
  if (ready < wanted) return ready === 0 ? { text: "Unavailable", tone: "bad" } : { text: "Degraded", tone: "busy" };
  return wanted === 0 ? { text: "No pods", tone: "idle" } : { text: "Available", tone: "good" };
}

/** @param {Workload} cronJob @returns {Status} */
function cronJobStatus({ spec, status = {} }) {
  const { active, lastScheduleTime = "", lastSuccessfulTime = "" } = status;
  const isRunning = Array.isArray(active) && active.length > 0;
  // Times in RFC 3339 and UTC sort as text.
  if (isRunning || lastScheduleTime <= lastSuccessfulTime)
    return { text: "Scheduled", tone: "good", why: spec.schedule };
  return { text: "Failed", tone: "bad", why: "Its last run has not succeeded." };
}

/** @param {Status} status */
export function needsAttention({ tone }) {
  return tone === "bad" || tone === "busy";
}

/** @param {Pod | Workload} object */
export function podSpec({ spec }) {
  return "containers" in spec ? spec : (spec.template ?? spec.jobTemplate?.spec.template)?.spec;
}

/** @param {Pod | Workload} object */
export function images(object) {
  return (podSpec(object)?.containers ?? []).map(({ image }) => image).join(", ");
}

/** A selector as the parameter `labelSelector` takes it. @param {Selector} selector */
export function selectorText({ matchLabels = {}, matchExpressions = [] }) {
  const expressions = matchExpressions.map(({ key, operator, values }) => {
    const forms = {
      In: `${key} in (${values})`,
      NotIn: `${key} notin (${values})`,
      Exists: key,
      DoesNotExist: `!${key}`,
    };
    return forms[operator];
  });
  return [...Object.entries(matchLabels).map((pair) => pair.join("=")), ...expressions].join(",");
}

/** @param {Pod | Workload} object @param {string} type @param {string} status */
function condition(object, type, status) {
  return object.status?.conditions?.find((one) => one.type === type && one.status === status);
}

/** @param {Pod} pod */
function containerStatuses({ status }) {
  return [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
}
