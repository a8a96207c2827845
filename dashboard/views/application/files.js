// Edits the files and values of an application's last release, and deploys them as the next one.

/** @import { Application, Source } from "../../operations/types.js" */
import { h } from "../../dom.js";
import { messageOf } from "../../format.js";
import { form, guardUnsaved, textEditor } from "../../forms.js";
import { ask } from "../../operations/client.js";
import { policyOptions, propose } from "../../operations/dialog.js";
import { applicationHref, href, muted, prose, select } from "../../widgets.js";
import { isStack, nameOf } from "./model.js";

/** @param {AbortSignal} signal @param {Application} application */
export async function filesTab(signal, application) {
  const { source } = application.spec;
  if (source) {
    const place = source.git?.url ?? source.oci ?? source.bundle ?? source.channel ?? source.folder;
    return [
      h(
        "p",
        { class: "callout idle" },
        "The cluster pulls this application from ",
        h("code", {}, place),
        ". Edit it there.",
      ),
    ];
  }
  try {
    return editor(signal, application, await ask("source", nameOf(application)));
  } catch (error) {
    return [
      h("p", { class: "callout idle" }, prose(messageOf(error))),
      h("div", {}, isStack(application) && uploadButton(application)),
    ];
  }
}

/** @param {AbortSignal} signal @param {Application} application @param {Source} source */
function editor(signal, application, source) {
  const app = nameOf(application);
  const panes = source.texts.map(pane);
  const choice = select(
    "File",
    panes.map(({ name }) => [name, name]),
  );
  const show = () => {
    for (const { name, element } of panes) element.hidden = name !== choice.value;
  };
  choice.onchange = show;
  show();
  let { version } = source;
  const changed = () => panes.filter(({ input, saved }) => input.value !== saved);
  const markSaved = () => {
    for (const one of panes) one.saved = one.input.value;
  };
  const submit = async () => {
    const texts = Object.fromEntries(changed().map(({ name, input }) => [name, input.value]));
    const policy = policyOptions(isStack(application));
    const action = (/** @type {boolean} */ dryRun) => ({ edit: { app, version, texts, policy: policy.read(dryRun) } });
    if (await propose({ title: `Deploy ${app.name}`, verb: "Deploy", options: policy.element, action })) {
      markSaved();
      location.hash = applicationHref(app.namespace, app.name);
      return;
    }
    // A release that has failed, or still runs, has these texts: further edits continue from it.
    const now = await ask("source", app);
    if (
      now.texts.every(({ name, text }) =>
        panes.some((one) => one.name === name && one.input.value === text.replaceAll("\r\n", "\n")),
      )
    ) {
      version = now.version;
      markSaved();
    }
  };
  guardUnsaved(signal, () => changed().length > 0);
  const content = [
    h("div", { class: "row" }, choice, uploadButton(application)),
    h(
      "div",
      { class: "texts" },
      panes.map(({ element }) => element),
    ),
    source.directory && directoryNotice(source.directory),
  ];
  return [form({ content, action: "Show the plan", submit })];
}

/** @param {Source["texts"][number]} text */
function pane({ name, hint, text }) {
  const { element, input } = textEditor(name, text);
  return { name, input, saved: input.value, element: h("div", { class: "stack" }, hint && muted(hint), element) };
}

/** @param {{node: string, path: string}} directory */
function directoryNotice({ node, path }) {
  const effect =
    "Its data stays there. An edit changes no file in it, and the next deployment from there overwrites the edit.";
  return muted("This stack was deployed in ", h("code", {}, path), ` on ${node}. ${effect}`);
}

/** @param {Application} application */
function uploadButton(application) {
  const { namespace, name } = nameOf(application);
  const other = application.spec.origin?.startsWith("bundle ") ? "Bundle" : "Manifests";
  const address = href("deploy", { kind: isStack(application) ? "Compose" : other, in: namespace, name });
  return h("button", { type: "button", onclick: () => location.assign(address) }, "Upload a new version");
}
