// The services of a stack as `skep stack services` has them, or the workloads of another application; its addresses and pods.

/** @import { Application, AppName, StackService } from "../../operations/types.js" */
/** @import { Pod, Tone } from "../../types.js" */
/** @import { Rights } from "./model.js" */
import { may } from "../../api.js";
import { h } from "../../dom.js";
import { live } from "../../live.js";
import { ask } from "../../operations/client.js";
import { images, replicas, workloadStatus } from "../../status.js";
import { card, link, table } from "../../widgets.js";
import { shellDialog } from "../terminal.js";
import { nameCell, podTable, statusCell } from "../workloads.js";
import { addressCard } from "./addresses.js";
import { controlButton } from "./buttons.js";
import { isStack, podsOf, readApplication, workloadsOf } from "./model.js";

/** @type {Record<StackService["phase"], Tone>} */
const TONES = { Up: "good", Waiting: "busy", Failed: "bad" };

/** @param {AbortSignal} signal @param {AppName} app @param {Rights} rights */
export function servicesTab(signal, app, rights) {
  const load = async () => {
    const application = await readApplication(app);
    /** @type {Pod[]} */
    const pods = await podsOf(application);
    const [services, addresses] = await Promise.all([
      isStack(application) ? serviceTable(app.namespace, rights, pods) : workloadTable(application),
      addressCard(application, pods),
    ]);
    return [card("", services), addresses, card("Pods", podTable(pods))];
  };
  return [live(signal, load)];
}

/** @param {string} stack @param {Rights} rights @param {Pod[]} pods */
async function serviceTable(stack, rights, pods) {
  const mayEnter = rights.control && (await may("create", { kind: "Pod", namespace: stack, name: "" }, "exec"));
  const rows = (await ask("services", stack)).map((service) => [
    [
      link({ kind: service.kind, namespace: stack, name: service.workload }, service.name),
      h("small", {}, service.image),
    ],
    stateCell(service),
    service.replicas,
    service.ports.map((port) => h("div", {}, port)),
    ...(rights.control ? [buttons(stack, service, mayEnter ? pods : [])] : []),
  ]);
  return table(["Service", "State", "Replicas", "Ports", ...(rights.control ? ["Actions"] : [])], rows, "");
}

/** @param {StackService} service */
function stateCell({ phase, state }) {
  if (phase === "Up") return statusCell({ text: state, tone: state === "running" ? "good" : "idle" });
  return statusCell({ text: phase.toLowerCase(), tone: TONES[phase], why: state });
}

/** @param {string} stack @param {StackService} service @param {Pod[]} pods those that the user may enter */
function buttons(stack, { name, state }, pods) {
  const pod = pods.find(
    ({ metadata, status }) =>
      !metadata.deletionTimestamp && status?.containerStatuses?.some((one) => one.name === name && one.state?.running),
  );
  /** @type {("Start" | "Restart" | "Stop")[]} */
  const verbs = ["stopped", "completed"].includes(state) ? ["Start"] : ["Restart", "Stop"];
  return h(
    "div",
    { class: "controls" },
    verbs.map((verb) => controlButton(verb, stack, name)),
    pod && h("button", { "aria-label": `Shell in ${name}`, onclick: () => shellDialog(pod, name) }, "Shell"),
  );
}

/** @param {Application} application */
async function workloadTable(application) {
  const rows = (await workloadsOf(application)).map((workload) => {
    const { ready, wanted } = replicas(workload);
    return [
      nameCell(workload),
      statusCell(workloadStatus(workload)),
      workload.kind !== "CronJob" && `${ready}/${wanted}`,
      images(workload),
    ];
  });
  return table(["Workload", "State", "Replicas", "Images"], rows, "The application has no workloads.");
}
