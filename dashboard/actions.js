// The buttons that change an object. Each is shown only if the user's roles allow it, and asks before it acts.

/** @import { ApiObject, Reference } from "./types.js" */
import { may, pathOf, referenceTo, send } from "./api.js";
import { h } from "./dom.js";
import { dialog, field } from "./forms.js";

/** @typedef {ApiObject & {spec?: {replicas?: number, paused?: boolean, unschedulable?: boolean}}} Target */
/**
 * @typedef {object} Action
 * @property {string} label
 * @property {string[]} kinds
 * @property {string} consequence
 * @property {"scale"} [subresource]
 * @property {(object: Target) => unknown} [when]
 * @property {(object: Target, replicas: number) => object} body
 */

const RESTARTED_AT = "kubectl.kubernetes.io/restartedAt";

/** @type {Action[]} */
const ACTIONS = [
  {
    label: "Scale",
    kinds: ["Deployment", "StatefulSet"],
    consequence: "An autoscaler, if there is one, may change the number again.",
    subresource: "scale",
    body: (_, replicas) => ({ spec: { replicas } }),
  },
  {
    label: "Restart",
    kinds: ["Deployment", "StatefulSet", "DaemonSet"],
    consequence: "A rollout replaces all its pods.",
    when: ({ spec }) => !spec?.paused,
    body: () => ({ spec: { template: { metadata: { annotations: { [RESTARTED_AT]: new Date().toISOString() } } } } }),
  },
  {
    label: "Cordon",
    kinds: ["Node"],
    consequence: "The node keeps its pods and gets no new ones.",
    when: ({ spec }) => !spec?.unschedulable,
    body: () => ({ spec: { unschedulable: true } }),
  },
  {
    label: "Uncordon",
    kinds: ["Node"],
    consequence: "The node gets new pods again.",
    when: ({ spec }) => spec?.unschedulable,
    body: () => ({ spec: { unschedulable: null } }),
  },
];

/** @param {Reference} object */
export async function allowedActions(object) {
  const fitting = ACTIONS.filter(({ kinds }) => kinds.includes(object.kind));
  const allowed = await Promise.all(fitting.map((one) => may("patch", object, one.subresource)));
  return fitting.filter((_, index) => allowed[index]);
}

/** @param {Action[]} actions @param {Target} object */
export function actionButtons(actions, object) {
  const possible = actions.filter(({ when }) => !when || when(object));
  return possible.map((action) => h("button", { onclick: () => confirmAction(action, object) }, action.label));
}

/** @param {Action} action @param {Target} object */
function confirmAction({ label, consequence, subresource, body }, object) {
  const title = `${label} ${object.kind.toLowerCase()}/${object.metadata.name}`;
  const replicas = h("input", { type: "number", min: 0, required: true, value: object.spec?.replicas });
  const content = [consequence, subresource === "scale" && field("Replicas", replicas)];
  const submit = () => send("PATCH", pathOf(referenceTo(object), subresource), body(object, replicas.valueAsNumber));
  return dialog({ title, content, action: label, submit });
}
