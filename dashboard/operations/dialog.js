// The dialog of an action: its plan, the confirmation, and its progress. Closing it does not end the action.

/** @import { Child } from "../dom.js" */
/** @import { Action, Job, Policy } from "./types.js" */
import { h, update } from "../dom.js";
import { messageOf } from "../format.js";
import { confirmationField } from "../forms.js";
import { failure, prose } from "../widgets.js";
import { cancel, progressOf, start } from "./client.js";
import { outputBox, outputLines } from "./output.js";
import { parsePlan, planTable } from "./plan.js";

/**
 * @typedef {object} Proposal
 * @property {string} title
 * @property {string} verb the label of the confirming button
 * @property {(dryRun: boolean) => Action} action
 * @property {Child} [consequence]
 * @property {Child} [options] controls that `action` reads; a change makes a new plan
 * @property {boolean} [withoutPlan] true if the action has no dry run
 * @property {() => string | false} [dataAtStake] the name to type, if data would be deleted or replaced
 */

const ENDS = {
  Succeeded: "Done.",
  Failed: "It has failed.",
  Cancelled: "Cancelled. What was done until then stays.",
};

/** Shows the plan, asks, and acts. Resolves when the dialog closes: to true if the action has succeeded. @param {Proposal} proposal */
export function propose({ title, verb, action, consequence, options, withoutPlan, dataAtStake }) {
  const question = h("div", { class: "stack" }, consequence && h("p", {}, consequence), options);
  const view = new JobDialog(title, question);
  const plan = async () => {
    // Read now, so that the confirmed action is the planned one.
    const planned = action(false);
    const name = dataAtStake?.();
    if (!withoutPlan && !(await view.plan(start(`Plan: ${title}`, action(true))))) return;
    view.offer(verb, name, () => {
      question.remove();
      view.follow(start(title, planned));
    });
  };
  question.onchange = plan;
  plan();
  return view.closed;
}

/** Shows an action that has started. @param {string} title @param {Promise<{id: string}> | {id: string}} job */
export function showJob(title, job) {
  const view = new JobDialog(title);
  view.follow(job);
  return view.closed;
}

/** @param {string} label */
export function checkbox(label, checked = false) {
  const input = h("input", { type: "checkbox", checked });
  return { input, element: h("label", { class: "option" }, input, h("span", {}, label)) };
}

/** The options of a release. As the commands do, it prunes objects unless they are a stack's. @param {boolean} isStack */
export function policyOptions(isStack) {
  const prune = checkbox(`Remove ${isStack ? "services" : "objects"} that the files no longer have`, !isStack);
  const rollBack = checkbox("Roll back if it does not become healthy");
  return {
    element: h("div", {}, prune.element, rollBack.element),
    /** @type {(dryRun: boolean) => Policy} */
    read: (dryRun) => ({ dryRun, prune: prune.input.checked, rollBack: rollBack.input.checked }),
  };
}

class JobDialog {
  #output = outputBox("Output");
  #steps = h("div", { class: "plan" });
  #status = h("div", { class: "stack", role: "status" });
  #confirmation = h("div", { class: "stack" });
  #close = h("button", { type: "button", autofocus: true, onclick: () => this.#element.close() }, "Close");
  #buttons = h("div", { class: "buttons" }, this.#close);
  #form = h("form", { class: "stack" });
  #element = h("dialog", { class: "job" }, this.#form);
  #hasSucceeded = false;

  /** The job that is shown; an earlier one no longer changes the dialog. @type {unknown} */
  #current;

  /** @param {string} title @param {Child} [question] */
  constructor(title, question) {
    update(
      this.#form,
      h("h1", {}, title),
      question,
      this.#steps,
      this.#output,
      this.#status,
      this.#confirmation,
      this.#buttons,
    );
    this.#element.ariaLabel = title;
    document.querySelector("main")?.append(this.#element);
    this.#element.showModal();
    /** @type {Promise<boolean>} */
    this.closed = new Promise((resolve) => {
      this.#element.onclose = () => {
        this.#element.remove();
        resolve(this.#hasSucceeded);
      };
    });
  }

  /** True if the plan can be carried out. @param {Promise<Job>} starting */
  async plan(starting) {
    this.#setButton();
    const job = await this.#watch(starting, "Making the plan…");
    if (job?.phase === "Succeeded") this.#say("idle", "This is the plan: none of it has been done yet.");
    else if (job) this.#fail("This cannot be done, and nothing was changed.");
    return job?.phase === "Succeeded";
  }

  /** @param {string} verb @param {string | false | undefined} name to be typed first @param {() => void} confirm */
  offer(verb, name, confirm) {
    this.#setButton(h("button", { class: name ? "danger" : "primary" }, verb), confirm);
    if (name) this.#confirmation.append(confirmationField(name));
  }

  /** @param {Promise<{id: string}> | {id: string}} starting */
  async follow(starting) {
    const abort = () =>
      Promise.resolve(starting)
        .then(({ id }) => cancel(id))
        .catch((error) => this.#fail(messageOf(error)));
    // The second click of a double click on the confirming button lands here.
    const onclick = (/** @type {Event} */ event) => (event instanceof UIEvent && event.detail > 1) || abort();
    this.#setButton(h("button", { type: "button", onclick }, "Cancel the operation"));
    const job = await this.#watch(
      starting,
      "Running. It goes on if you close this, but not if you sign out. Activity lists it.",
    );
    this.#setButton();
    if (!job || job.phase === "Running") return;
    this.#hasSucceeded = job.phase === "Succeeded";
    if (this.#hasSucceeded && this.#output.querySelector(".warned")) this.#say("busy", "Done, but read the warnings.");
    else if (this.#hasSucceeded) this.#say("good", ENDS.Succeeded);
    else this.#fail(ENDS[job.phase]);
    dispatchEvent(new Event("refresh"));
  }

  /** The job at its end; `undefined` if it is lost, or no longer shown. @param {Promise<{id: string}> | {id: string}} starting @param {string} text */
  async #watch(starting, text) {
    this.#current = starting;
    this.#output.replaceChildren();
    this.#steps.replaceChildren();
    this.#say("busy", text);
    try {
      for await (const job of progressOf((await starting).id)) {
        if (this.#current !== starting || !this.#element.isConnected) break;
        this.#say("busy", job ? text : "The server does not answer. The operation does not need this page.");
        if (job) this.#print(job);
        if (job && job.phase !== "Running") return job;
      }
    } catch (error) {
      if (this.#current === starting) this.#fail(messageOf(error));
    }
    return undefined;
  }

  /** @param {Job} job */
  #print({ output, result, isCut }) {
    const box = this.#output;
    const atEnd = box.scrollHeight - box.scrollTop - box.clientHeight < 40;
    const plan = parsePlan(result);
    update(this.#steps, plan && planTable(plan));
    const text = plan ? output.replace("Nothing was changed (dry run)\n", "") : output + result;
    update(box, outputLines(`${isCut ? "Warning: the start of this output was not kept\n" : ""}${text}`));
    if (atEnd) box.scrollTop = box.scrollHeight;
  }

  /** @param {HTMLElement} [button] @param {() => void} [submit] */
  #setButton(button, submit) {
    const old = this.#close.nextElementSibling;
    if (old === document.activeElement || this.#confirmation.contains(document.activeElement)) this.#close.focus();
    old?.remove();
    this.#confirmation.replaceChildren();
    if (button) this.#buttons.append(button);
    this.#form.onsubmit = (event) => {
      event.preventDefault();
      submit?.();
    };
  }

  /** @param {string} tone @param {string} text */
  #say(tone, text) {
    update(this.#status, h("p", { class: `callout ${tone}` }, prose(text)));
  }

  /** @param {string} text */
  #fail(text) {
    this.#status.replaceChildren(failure(text));
  }
}
