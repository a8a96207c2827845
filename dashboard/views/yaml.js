// Edits an object as YAML. Saving merges the edit into the object as it is then, and asks if both changed a field.

/** @import { Draft } from "../drafts.js" */
/** @import { ApiObject } from "../types.js" */
import { ApiError, pathOf, referenceTo, request, send } from "../api.js";
import { h } from "../dom.js";
import { findDraft, keepDraft } from "../drafts.js";
import { dialog, form, notify, textEditor } from "../forms.js";
import { card, muted } from "../widgets.js";

/** @typedef {{field: string, live: string | null}} Conflict */

const ATTEMPTS = 5;

/** @param {ApiObject} object @param {boolean} isWritable */
export async function yamlTab(object, isWritable) {
  if (object.kind !== "Secret") return [await editor(object, isWritable)];
  const submit = async () => {
    const revealed = await editor(object, isWritable);
    cover.replaceWith(revealed);
    revealed.querySelector("textarea")?.focus();
  };
  const content = "The values of a Secret are shown in base64. Write new ones as plain text under stringData.";
  const cover = card("", form({ content, action: "Show the values", submit }));
  return [cover];
}

/** @param {ApiObject} object @param {boolean} isWritable */
async function editor(object, isWritable) {
  const path = pathOf(referenceTo(object));
  let draft = findDraft(object) ?? (await freshDraft(await read(path)));
  const { element, input, setText } = textEditor("YAML", draft.text, !isWritable);
  if (!isWritable) return element;
  const state = h("span", { class: "muted state" });
  const warnings = h("div", { class: "stack", role: "status" });
  const keep = (/** @type {Draft} */ next) => {
    draft = next;
    keepDraft(object, draft);
    if (input.value !== draft.text) setText(draft.text);
    state.textContent = draft.text === draft.base ? "" : "Unsaved changes";
  };
  const submit = async () => {
    const sent = draft;
    const response = await save(path, sent);
    if (!response) return;
    const saved = await freshDraft(await response.text());
    // The user may have typed on meanwhile.
    keep(draft === sent ? saved : { base: sent.text, text: draft.text });
    warnings.replaceChildren(...warningsOf(response));
    notify(`${object.metadata.name} is saved.`);
  };
  const reset = async () => keep(await freshDraft(await read(path)));
  const discard = () =>
    dialog({
      title: "Discard your changes",
      content: "The editor shows the object as it is now.",
      action: "Discard",
      submit: reset,
    });
  input.addEventListener("input", () => keep({ ...draft, text: input.value }));
  keep(draft);
  const hint = muted("If an application or another object manages this one, its next release may undo your change.");
  const buttons = [state, h("button", { type: "button", onclick: discard }, "Discard")];
  return form({ content: [hint, element, warnings], action: "Save", submit, buttons });
}

/** @param {string} path */
async function read(path) {
  return (await request(path)).text();
}

/** @param {string} live the object in JSON @returns {Promise<Draft>} */
async function freshDraft(live) {
  const { text } = await send("POST", "api/edit", { live });
  return { base: text, text };
}

/** Returns nothing if the user cancels at a conflict. @param {string} path @param {Draft} draft */
async function save(path, draft) {
  let accepted = "[]";
  for (let attempt = 1; ; attempt++) {
    const { text, conflicts } = await send("POST", "api/edit", { live: await read(path), draft });
    const isNew = conflicts.length > 0 && JSON.stringify(conflicts) !== accepted;
    if (isNew && !(await askToOverwrite(conflicts))) return undefined;
    accepted = JSON.stringify(conflicts);
    try {
      const options = { method: "PUT", headers: { "content-type": "application/json" }, body: text };
      return await request(`${path}?fieldManager=dashboard&fieldValidation=Strict`, options);
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 409) || attempt === ATTEMPTS) throw error;
    }
  }
}

/** @param {Conflict[]} conflicts */
function askToOverwrite(conflicts) {
  const fields = conflicts.map(({ field, live }) =>
    h(
      "div",
      { class: "callout busy" },
      h("code", {}, field),
      live === null ? " was removed" : [" is now", h("pre", { class: "wrapped" }, live)],
    ),
  );
  const content = [fields, "Overwrite replaces these values with yours. Cancel leads back to your text."];
  return dialog({
    title: "Somebody else has changed the same fields",
    content,
    action: "Overwrite",
    danger: true,
    submit: async () => {},
  });
}

/** The `Warning` headers of the API. @param {Response} response */
function warningsOf(response) {
  const quoted = (response.headers.get("warning") ?? "").matchAll(/"((?:[^"\\]|\\.)*)"/g);
  return [...quoted].map(([, text]) => h("p", { class: "callout busy" }, text.replace(/\\(.)/g, "$1")));
}
