// The receivers of findings: lists, adds, tests and removes them.

/** @import { Receiver, Visit } from "../types.js" */
import { ApiError, pathOf, query, send } from "../api.js";
import { h } from "../dom.js";
import { messageOf } from "../format.js";
import { dialog, field, notify } from "../forms.js";
import { live } from "../live.js";
import { card, failure, heading, select, table } from "../widgets.js";

const NAMESPACE = "kube-system";

/** Each kind of receiver, with its title and an example of its URL. @type {Record<string, [string, string]>} */
const KINDS = {
  ntfy: ["ntfy", "https://ntfy.example.com/TOPIC"],
  email: ["E-mail", "smtps://USER:PASSWORD@mail.example.com"],
  alertmanager: ["Alertmanager", "http://alertmanager.example.com:9093"],
  webhook: ["Webhook", "https://example.com/hook"],
  heartbeat: ["Heartbeat, while all is OK", "https://example.com/ping/KEY"],
};

/** @param {Visit} visit */
export function notificationsView({ signal }) {
  const load = async () => {
    const rows = (await query("receivers")).map(row);
    return card("", table(["Receiver", "Kind", "Address", "Actions"], rows, "Nobody is told of findings."));
  };
  return [
    heading("Notifications", h("button", { class: "primary", onclick: add }, "Add a receiver")),
    live(signal, load),
  ];
}

/** @param {Receiver} receiver */
function row({ name, kind, origin, error }) {
  const buttons = [
    h("button", { "aria-label": `Test ${name}`, onclick: () => askToTest(name) }, "Test"),
    h("button", { "aria-label": `Remove ${name}`, onclick: () => remove(name) }, "Remove"),
  ];
  return [h("strong", {}, name), kind, error ? failure(error) : origin, h("div", { class: "buttons" }, buttons)];
}

async function add() {
  const plain = { autocapitalize: "off", autocomplete: "off", spellcheck: "false" };
  const name = h("input", { required: true, pattern: "[a-z0-9]([a-z0-9\\-]*[a-z0-9])?", ...plain });
  const kind = select(
    "Kind",
    Object.entries(KINDS).map(([key, [title]]) => [key, title]),
    "ntfy",
  );
  const url = h("input", { required: true, ...plain });
  const to = h("input", plain);
  const authorization = h("input", { type: "password", autocomplete: "off" });
  const site = h("input", plain);
  const forMail = field("Recipients", to, "Separated by commas. The first is also the sender.");
  const forHttp = field("Authorization", authorization, "The header's value, such as Bearer TOKEN; often empty.");
  const adapt = () => {
    url.placeholder = KINDS[kind.value]?.[1] ?? "";
    to.required = kind.value === "email";
    forMail.hidden = !to.required;
    forHttp.hidden = to.required;
  };
  kind.addEventListener("change", adapt);
  adapt();
  const content = [
    field("Name", name, "Lower-case letters, digits and hyphens. A receiver of this name is replaced."),
    field("Kind", kind),
    field("URL", url),
    forMail,
    forHttp,
    field("This site's name", site, "Begins each message. Empty: the name of the oldest node."),
  ];
  const submit = async () => {
    const values = { kind, url, to, authorization, site };
    const keys = Object.fromEntries(Object.entries(values).map(([key, input]) => [key, input.value]));
    await send("POST", "api/receivers/", keys);
    await save(name.value, keys);
    await test(name.value).catch((error) => {
      throw new Error(`It is saved, but: ${messageOf(error)}`);
    });
  };
  if (await dialog({ title: "Add a receiver", content, action: "Save and send a test", submit }))
    notify(`A test has arrived at ${name.value}.`);
}

/** @param {string} name */
function secretOf(name) {
  return { kind: "Secret", namespace: NAMESPACE, name: `notify-${name}` };
}

/** @param {string} name @param {Record<string, string>} stringData */
async function save(name, stringData) {
  const secret = secretOf(name);
  const content = { type: "skep.io/receiver", stringData: { from: "", "ca.crt": "", ...stringData } };
  try {
    await send("PATCH", pathOf(secret), content);
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 404)) throw error;
    const metadata = { name: secret.name };
    await send("POST", pathOf({ ...secret, name: "" }), { apiVersion: "v1", kind: "Secret", metadata, ...content });
  }
}

/** @param {string} name */
function test(name) {
  return send("POST", `api/receivers/${encodeURIComponent(name)}`, {});
}

/** @param {string} name */
async function askToTest(name) {
  const content = h("p", {}, `${name} gets one message.`);
  if (await dialog({ title: `Test ${name}`, content, action: "Send a test", submit: () => test(name) }))
    notify(`A test has arrived at ${name}.`);
}

/** @param {string} name */
function remove(name) {
  const content = h("p", {}, `${name} will hear of no further findings.`);
  const submit = () => send("DELETE", pathOf(secretOf(name)), {});
  return dialog({ title: `Remove ${name}`, content, action: "Remove", danger: true, submit });
}
