// Drains a node, and invites a machine.

import { may, send } from "../api.js";
import { h } from "../dom.js";
import { dialog, field } from "../forms.js";
import { select } from "../widgets.js";
import { hasStatus, progressOf, start } from "./client.js";
import { checkbox, propose, showJob } from "./dialog.js";

const INVITE = "Invite a machine";

/** @param {string} node */
export async function mayDrain(node) {
  const rights = [may("patch", { kind: "Node", name: node }), may("create", { kind: "Pod", name: "" }, "eviction")];
  return (await Promise.all(rights)).every(Boolean);
}

/** @param {string} node */
export function drainButton(node) {
  return h("button", { onclick: () => drain(node) }, "Drain");
}

/** Nothing for a user who may not make join tokens. */
export async function inviteButton() {
  const apiVersion = "authorization.k8s.io/v1";
  const spec = { nonResourceAttributes: { verb: "post", path: "/skep.v1.Trust/CreateToken" } };
  const review = { apiVersion, kind: "SelfSubjectAccessReview", spec };
  const { status } = await send("POST", `/apis/${apiVersion}/selfsubjectaccessreviews`, review);
  return status.allowed === true && h("button", { onclick: invite }, INVITE);
}

/** @param {string} node */
function drain(node) {
  const temporary = checkbox("Also pods with emptyDir volumes, whose data is lost (--delete-emptydir-data)");
  const unowned = checkbox("Also pods that nothing creates again (--force)");
  return propose({
    title: `Drain ${node}`,
    verb: "Drain",
    consequence: "Its pods move to other nodes, or wait if none can take them. Uncordon puts the node back in use.",
    options: h("div", {}, temporary.element, unowned.element),
    action: (dryRun) => ({
      drain: { node, force: unowned.input.checked, deleteEmptydirData: temporary.input.checked, dryRun },
    }),
    dataAtStake: () => (temporary.input.checked || unowned.input.checked) && node,
  });
}

async function invite() {
  const role = select("Role", [
    ["node", "Node: runs pods"],
    ["server", "Server: also keeps the cluster's state"],
    ["witness", "Witness: only votes"],
  ]);
  const content = [
    h("p", {}, "You get a command for the new machine, valid for an hour. Whoever has it can join."),
    h("p", {}, "The first invitation restarts skep and opens its port to the network. Pods keep running."),
    field("Role", role),
  ];
  let id = "";
  const submit = async () => {
    id = (await invitation(role.value)) ?? (await invitation(role.value)) ?? "";
    if (!id) throw new Error("The server has restarted twice: its log says why.");
  };
  if (await dialog({ title: INVITE, content, action: "Invite", submit })) showJob(INVITE, { id });
}

/** The id of the job once it has ended; `undefined` if the server's restart has cut it off. @param {string} role */
async function invitation(role) {
  const { id } = await start(INVITE, { invite: { role } });
  try {
    for await (const job of progressOf(id)) {
      if (job?.phase === "Cancelled") return undefined;
    }
  } catch (error) {
    if (hasStatus(error, 404)) return undefined;
    throw error;
  }
  return id;
}
