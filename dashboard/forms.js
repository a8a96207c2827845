// Form fields, the text editor, dialogs and notifications.

/** @import { Child } from "./dom.js" */
import { ApiError } from "./api.js";
import { h } from "./dom.js";
import { messageOf } from "./format.js";
import { failure, prose } from "./widgets.js";

/**
 * @typedef {object} FormOptions
 * @property {Child} content
 * @property {string} action the label of the submit button
 * @property {() => Promise<unknown>} submit if it fails, the form shows the error and keeps its content
 * @property {boolean} [danger] true if the action destroys something
 * @property {Child} [buttons] further buttons, with `type: "button"`
 */

const NOTICE_MS = 8000;

let fieldCount = 0;

/** A control with its label and hint. @param {string} label @param {HTMLElement} control @param {Child} [hint] */
export function field(label, control, hint) {
  const input = control.querySelector("textarea") ?? control;
  input.id = `field-${++fieldCount}`;
  if (hint) input.setAttribute("aria-describedby", `${input.id}-hint`);
  const help = hint && h("small", { id: `${input.id}-hint` }, hint);
  return h("div", { class: "field" }, h("label", { for: input.id }, label), control, help);
}

/**
 * A text area with line numbers. Enter keeps the indentation, and Tab leaves it as it does any control.
 * @param {string} label @param {string} text
 */
export function textEditor(label, text, readonly = false) {
  const plain = { spellcheck: "false", autocapitalize: "off", autocorrect: "off", wrap: "off" };
  const input = h("textarea", { "aria-label": label, readonly, ...plain });
  const numbers = h("pre", { "aria-hidden": "true" });
  const renumber = () => {
    numbers.textContent = Array.from(input.value.split("\n"), (_, index) => index + 1).join("\n");
  };
  const setText = (/** @type {string} */ value) => {
    input.value = value;
    input.setSelectionRange(0, 0);
    renumber();
  };
  input.addEventListener("input", renumber);
  input.addEventListener("scroll", () => numbers.scrollTo(0, input.scrollTop));
  input.addEventListener("keydown", (event) => keepIndentation(input, event));
  setText(text);
  return { element: h("div", { class: "editor" }, numbers, input), input, setText };
}

/** @param {HTMLTextAreaElement} input @param {KeyboardEvent} event */
function keepIndentation(input, event) {
  if (event.key !== "Enter" || event.isComposing) return;
  const line = input.value.slice(0, input.selectionStart).split("\n").at(-1) ?? "";
  // Only this call keeps the browser's undo history.
  if (document.execCommand("insertText", false, `\n${/^ */.exec(line)?.[0]}`)) event.preventDefault();
}

/** @param {FormOptions} options */
export function form({ content, action, submit, danger, buttons }) {
  const outcome = h("div", { class: "stack" });
  const button = h("button", { class: danger ? "danger" : "primary" }, action);
  const element = h("form", { class: "stack" }, content, outcome, h("div", { class: "buttons" }, buttons, button));
  element.onsubmit = async (event) => {
    event.preventDefault();
    // A `disabled` button would lose the keyboard's focus.
    if (button.ariaDisabled) return;
    button.ariaDisabled = "true";
    outcome.replaceChildren();
    try {
      await submit();
    } catch (error) {
      outcome.replaceChildren(refusal(error));
      for (const part of [button, outcome]) part.scrollIntoView({ block: "nearest" });
    }
    button.ariaDisabled = null;
  };
  return element;
}

/** An error, with one line for each field that it names. @param {unknown} error */
export function refusal(error) {
  const causes = error instanceof ApiError ? error.causes.filter((cause) => cause.field) : [];
  if (causes.length === 0) return failure(messageOf(error));
  const lines = causes.map((cause) => h("li", {}, h("code", {}, cause.field), ": ", prose(cause.message)));
  return h("div", { class: "callout bad", role: "alert" }, "Correct these fields:", h("ul", {}, lines));
}

/**
 * Opens a form in a modal dialog. Resolves to true once `submit` has succeeded, and to false if the user cancels.
 * @param {FormOptions & {title: string, wide?: boolean}} options @returns {Promise<boolean>}
 */
export function dialog({ title, wide, ...options }) {
  const element = h("dialog", { "aria-label": title, class: wide && "wide" });
  const cancel = h("button", { type: "button", onclick: () => element.close() }, "Cancel");
  const submit = () => options.submit().then(() => element.close("done"));
  const content = [h("h1", {}, title), options.content];
  element.append(form({ ...options, content, submit, buttons: [cancel, options.buttons] }));
  document.querySelector("main")?.append(element);
  element.showModal();
  return new Promise((resolve) => {
    element.onclose = () => {
      element.remove();
      resolve(element.returnValue === "done");
    };
  });
}

/** A field that holds its form back until the user has typed the name. @param {string} name */
export function confirmationField(name) {
  const input = h("input", { required: true, autocomplete: "off", autocapitalize: "off" });
  input.oninput = () => input.setCustomValidity(input.value.trim() === name ? "" : `Type ${name}`);
  return field(`Type ${name} to confirm`, input);
}

/** Announces a success for a few seconds. @param {string} text */
export function notify(text) {
  const notice = h("p", { class: "callout good" }, text);
  document.querySelector(".notices")?.replaceChildren(notice);
  setTimeout(() => notice.remove(), NOTICE_MS);
}

/** Asks before the user leaves the view or the page with unsaved text. @param {AbortSignal} signal @param {() => boolean} isUnsaved */
export function guardUnsaved(signal, isUnsaved) {
  for (const name of ["beforeunload", "beforeleave"]) {
    addEventListener(name, (event) => isUnsaved() && event.preventDefault(), { signal });
  }
}
