// The entry point: the session, navigation and keyboard shortcuts.

/** @import { View } from "./types.js" */
import { account, isSignedIn, listsAll, loadAccount, shownSite } from "./api.js";
import { h } from "./dom.js";
import { age, messageOf } from "./format.js";
import { followCluster, live } from "./live.js";
import { VIEWS } from "./menu.js";
import { showConnection, sidebar, updateSidebar } from "./sidebar.js";
import { finishSignIn, signInPage } from "./sign-in.js";
import { currentRoute, failure, loading } from "./widgets.js";

const RETRY_MS = 3000;

const main = h("main", { class: "stack", tabindex: -1 });
let session = new AbortController();
let visit = new AbortController();

async function start() {
  if (!isSignedIn()) return showSignIn();
  try {
    await loadAccount();
  } catch (error) {
    // A refused token brings the sign-in instead.
    if (!isSignedIn()) return;
    document.body.replaceChildren(h("main", { class: "gate" }, failure(`${messageOf(error)} Trying again…`)));
    setTimeout(start, RETRY_MS);
    return;
  }
  const skip = h("button", { class: "skip", onclick: () => main.focus() }, "Skip to content");
  document.body.replaceChildren(skip, sidebar, main, h("div", { class: "notices", role: "status" }));
  navigate();
  session.abort();
  session = new AbortController();
  followCluster(session.signal, (connected) => {
    showConnection(connected);
    main.classList.toggle("stale", !connected);
  });
}

function showSignIn(problem = "") {
  session.abort();
  visit.abort();
  document.title = "Sign in · skep";
  document.body.replaceChildren(signInPage(problem, start));
  document.querySelector("input")?.focus();
}

async function navigate() {
  visit.abort();
  visit = new AbortController();
  const { signal } = visit;
  const { path, parameters } = currentRoute();
  const { view, namespace } = destination();
  document.title = `${parameters.name ?? path.at(-1) ?? view.title} · skep`;
  updateSidebar(view, namespace);
  main.replaceChildren(loading());
  // The arrow keys go through the namespaces one by one.
  if (!document.activeElement?.matches("aside select")) main.focus({ preventScroll: true });
  try {
    const render = await view.load().catch(() => reloadLater(signal));
    if (signal.aborted) return;
    const content = await render({ namespace, path, parameters, signal });
    if (!signal.aborted) main.replaceChildren(...copyNotice(signal), ...content);
  } catch (error) {
    if (signal.aborted) return;
    main.replaceChildren(failure(messageOf(error)));
    addEventListener("refresh", navigate, { signal });
  }
}

/** Heads every page of a copy. @param {AbortSignal} signal */
function copyNotice(signal) {
  const notice = async () => {
    await loadAccount();
    const { site = "", time = "" } = account.copy ?? {};
    const text = `A read-only copy of site ${site}, ${age(time)} old. `;
    return h("p", { class: "callout busy" }, text, shownSite && h("a", { href: "./#/fleet" }, "Back to the fleet"));
  };
  return account.copy ? [live(signal, notice)] : [];
}

/** A browser never repeats a failed import, and an upgrade may have changed the modules. @param {AbortSignal} signal @returns {never} */
function reloadLater(signal) {
  addEventListener("refresh", () => location.reload(), { signal, once: true });
  throw new Error("This view could not be loaded. The page reloads when the server answers.");
}

/** A user without a role in the whole cluster gets one of their namespaces. @returns {{view: View, namespace: string}} */
function destination() {
  const route = currentRoute();
  const view = VIEWS.find(({ name }) => name === route.view) ?? VIEWS[0];
  const seesAll = listsAll("Pod") || (view.spans && account.namespaces.length > 1);
  return { view, namespace: route.parameters.namespace ?? (seesAll ? "" : (account.namespaces[0] ?? "")) };
}

/** @param {HashChangeEvent} event */
async function changeAddress(event) {
  if (location.hash.startsWith("#code=")) return location.reload();
  if (!main.isConnected) return;
  const isSaved = dispatchEvent(new Event("beforeleave", { cancelable: true }));
  if (!isSaved && !confirm("Leave without saving your changes?")) return history.pushState(null, "", event.oldURL);
  navigate();
  // Namespaces, kinds and roles may have changed. The view itself reports a server that does not answer.
  await Promise.allSettled([loadAccount()]);
  const { view, namespace } = destination();
  updateSidebar(view, namespace);
}

/** @param {KeyboardEvent} event */
function shortcut(event) {
  const typing = event.target instanceof Element && event.target.closest("input, select, textarea, dialog");
  if (typing || event.ctrlKey || event.metaKey || event.altKey) return;
  const target = document.querySelector(`[aria-keyshortcuts="${CSS.escape(event.key)}"]`);
  if (!(target instanceof HTMLElement)) return;
  event.preventDefault();
  target.focus();
  target.click();
}

addEventListener("keydown", shortcut);
addEventListener("signedout", (event) => showSignIn(/** @type {CustomEvent<string>} */ (event).detail));
addEventListener("storage", () => main.isConnected && !isSignedIn() && showSignIn());
addEventListener("hashchange", changeAddress);
finishSignIn().then(start, (error) => showSignIn(messageOf(error)));
