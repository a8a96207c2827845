// The entry point: sign-in, navigation and keyboard shortcuts.

import { discover, ifForbidden, isSignedIn, list, signIn, signOut, userName } from "./api.js";
import { h, update } from "./dom.js";
import { messageOf } from "./format.js";
import { followCluster } from "./live.js";
import { VIEWS } from "./menu.js";
import { badge, card, currentRoute, empty, failure, href, muted, select } from "./widgets.js";

const main = h("main", { class: "stack", tabindex: -1 });
const menu = h("nav", { "aria-label": "Views" });
const scope = h("div", { class: "scope" });
let visit = new AbortController();

async function start() {
  const link = new URLSearchParams(location.hash.slice(1));
  const code = link.get("code");
  if (code) {
    history.replaceState(null, "", href("overview", { namespace: link.get("namespace") ?? "" }));
    await signIn(code);
  }
  if (!isSignedIn()) return showGate();
  const [user] = await Promise.all([userName(), discover()]);
  const connection = h("span", { role: "status" });
  const footer = h("footer", {}, connection, muted(user), h("button", { onclick: signOut }, "Sign out"));
  document.body.replaceChildren(
    h("aside", {}, brand(), scope, menu, footer),
    main,
    h("div", { class: "notices", role: "status" }),
  );
  navigate();
  await followCluster((connected) => {
    update(connection, badge(connected ? { text: "Live", tone: "good" } : { text: "Offline", tone: "bad" }));
    main.classList.toggle("stale", !connected);
  });
  showGate();
}

function brand() {
  return h("div", { class: "brand" }, h("img", { src: "icon.svg", alt: "", width: 28, height: 28 }), "skep");
}

function showGate(problem = "") {
  visit.abort();
  const steps = [h("p", {}, "Run this command, and open the link that it prints:"), h("pre", {}, "skep dashboard")];
  const content = card("", brand(), h("h1", {}, "Sign in"), problem && failure(problem), steps);
  document.body.replaceChildren(h("main", { class: "gate" }, content));
}

async function navigate() {
  visit.abort();
  visit = new AbortController();
  const { signal } = visit;
  const { view, path, parameters } = currentRoute();
  const namespace = parameters.namespace ?? "";
  const page = VIEWS.find(({ name }) => name === view) ?? VIEWS[0];
  document.title = `${page.title} · skep`;
  const links = VIEWS.filter(({ group }) => group).map((entry) =>
    h(
      "a",
      { href: href(entry.name), "aria-current": entry === page && "page", "aria-keyshortcuts": entry.key },
      entry.title,
    ),
  );
  update(menu, links);
  main.replaceChildren(empty("Loading…"));
  main.focus({ preventScroll: true });
  try {
    const [content, picker] = await Promise.all([
      page.render({ namespace, path, parameters, signal }),
      namespacePicker(namespace),
    ]);
    if (signal.aborted) return;
    scope.replaceChildren(picker);
    main.replaceChildren(...content);
  } catch (error) {
    if (signal.aborted) return;
    main.replaceChildren(failure(messageOf(error)));
    addEventListener("refresh", navigate, { signal });
  }
}

/** A text field for users who may not list namespaces. @param {string} chosen */
async function namespacePicker(chosen) {
  const found = await list("Namespace", "").catch(ifForbidden);
  const names = new Set(["", ...(found?.items ?? []).map(({ metadata }) => metadata.name), chosen]);
  const picker =
    found && !found.more
      ? select(
          "Namespace",
          [...names].map((name) => [name, name || "All namespaces"]),
          chosen,
        )
      : h("input", { "aria-label": "Namespace", placeholder: "All namespaces", value: chosen, autocapitalize: "off" });
  picker.onchange = () => {
    const { view, parameters } = currentRoute();
    const namespace = picker.value.trim();
    location.hash = view === "object" ? href("overview", { namespace }) : href(view, { ...parameters, namespace });
  };
  return picker;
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
addEventListener("signedout", () => showGate());
addEventListener("hashchange", () =>
  main.isConnected && !location.hash.startsWith("#code=") ? navigate() : location.reload(),
);
start().catch((error) => showGate(messageOf(error)));
