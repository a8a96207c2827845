// The buttons that act on an application, or on one service of a stack.

/** @import { Application, AppName } from "../../operations/types.js" */
/** @import { Rights } from "./model.js" */
import { h } from "../../dom.js";
import { checkbox, propose } from "../../operations/dialog.js";
import { href } from "../../widgets.js";
import { isStack, nameOf } from "./model.js";

const CONSEQUENCES = {
  Start: "What is stopped or has ended starts again, with the services that it depends on.",
  Restart: "Its pods are replaced. Images and volumes stay as they are.",
  Stop: "It answers no requests until it is started or deployed again. Volumes stay.",
};

/** @param {Application} application @param {Rights} rights */
export function applicationButtons(application, rights) {
  const app = nameOf(application);
  const isPulled = Boolean(application.spec.source);
  const verbs = /** @type {const} */ (["Start", "Restart", "Stop"]);
  return [
    rights.release && isPulled && h("button", { onclick: () => sync(app) }, "Sync"),
    rights.release &&
      !isPulled &&
      isStack(application) &&
      h("button", { onclick: () => updateImages(app) }, "Update images"),
    rights.control && isStack(application) && verbs.map((verb) => controlButton(verb, app.namespace)),
    rights.remove && h("button", { onclick: () => remove(app) }, "Remove"),
  ];
}

/** @param {keyof typeof CONSEQUENCES} verb @param {string} stack @param {string} [service] */
export function controlButton(verb, stack, service) {
  const onclick = () =>
    propose({
      title: service ? `${verb} ${service} of ${stack}` : `${verb} ${stack}`,
      verb,
      consequence: CONSEQUENCES[verb],
      withoutPlan: true,
      action: () => ({ control: { stack, service, verb: verb.toLowerCase() } }),
    });
  return h("button", { onclick, "aria-label": service && `${verb} ${service}` }, verb);
}

/** @param {AppName} app */
function sync(app) {
  const consequence = "The cluster fetches the source now, and installs what it finds.";
  return propose({
    title: `Sync ${app.name}`,
    verb: "Sync",
    consequence,
    withoutPlan: true,
    action: () => ({ sync: { app } }),
  });
}

/** @param {AppName} app */
function updateImages(app) {
  return propose({
    title: `Update the images of ${app.name}`,
    verb: "Update",
    consequence:
      "All images are pulled, and each service with a newer one restarts with it. A rollback brings the old image back, but not the old data.",
    action: () => ({ updateImages: { app } }),
    withoutPlan: true,
  });
}

/** @param {AppName} app */
async function remove(app) {
  const erase = checkbox("Also erase the data of its volumes");
  const isRemoved = await propose({
    title: `Remove ${app.name}`,
    verb: "Remove",
    consequence: "Its releases go too, with the files that were uploaded or edited here.",
    options: erase.element,
    action: (dryRun) => ({ remove: { app, deleteClaims: erase.input.checked, dryRun } }),
    dataAtStake: () => erase.input.checked && app.name,
  });
  if (isRemoved) location.hash = href("applications");
}
