// The menu, the choice of the namespace, and the user. On a phone they fold into a bar.

/** @import { View } from "./types.js" */
import { account, listsAll } from "./api.js";
import { h, update } from "./dom.js";
import { VIEWS } from "./menu.js";
import { signOut } from "./sign-in.js";
import { badge, brand, currentRoute, href } from "./widgets.js";

const connection = h("span", { role: "status" });
const toggle = h("button", { class: "toggle", "aria-expanded": "false", "aria-controls": "menu" }, "Menu");
const picker = h("select", { "aria-label": "Namespace", onchange: chooseNamespace });
const chosen = h("small", { class: "chosen" });
const links = h("nav", { "aria-label": "Views" });
const footer = h("footer");

export const sidebar = h(
  "aside",
  {},
  h("div", { class: "row" }, brand(), chosen, connection, toggle),
  h("div", { id: "menu" }, picker, links, footer),
);

toggle.onclick = () => unfold(toggle.ariaExpanded === "false");
sidebar.addEventListener("click", ({ target }) => target instanceof Element && target.closest("a") && unfold(false));
sidebar.addEventListener("keydown", ({ key }) => {
  if (key !== "Escape") return;
  unfold(false);
  toggle.focus();
});

/** @param {View} current @param {string} namespace */
export function updateSidebar(current, namespace) {
  const names = new Set([...(listsAll("Pod") || current.spans ? [""] : []), ...account.namespaces, namespace]);
  update(
    picker,
    [...names].map((name) => h("option", { value: name }, name || "All namespaces")),
  );
  picker.value = namespace;
  chosen.textContent = namespace;
  const entry = (/** @type {View} */ view) =>
    h(
      "a",
      { href: href(view.name), "aria-current": view === current && "page", "aria-keyshortcuts": view.key },
      view.title,
    );
  const inGroup = (/** @type {View["group"]} */ group) =>
    VIEWS.filter((view) => view.group === group && isOffered(view));
  const manual = h("a", { href: "manual/", target: "_blank" }, "Manual");
  update(links, inGroup("Site").map(entry), h("h2", {}, "Details"), inGroup("Details").map(entry), manual);
  const user = h("div", {}, h("a", { href: href("account") }, "Account"), h("small", {}, account.user));
  update(footer, !account.copy && [user, h("button", { onclick: leave }, "Sign out")]);
}

/** @param {boolean} connected */
export function showConnection(connected) {
  const isLive = connected && !account.copy;
  const other = connected ? badge({ text: "Copy", tone: "busy" }) : badge({ text: "Offline", tone: "bad" });
  update(connection, isLive ? badge({ text: "Live", tone: "good" }) : other);
}

/** @param {View} view */
function isOffered({ name, needs }) {
  return name === "fleet" ? Boolean(account.channels?.length) : !needs || listsAll(needs);
}

/** @param {boolean} isOpen */
function unfold(isOpen) {
  toggle.ariaExpanded = String(isOpen);
}

function leave() {
  unfold(false);
  return signOut();
}

function chooseNamespace() {
  const { view, path, parameters } = currentRoute();
  const namespace = picker.value;
  const isOfOneObject = view === "object" || path.length > 0;
  location.hash = isOfOneObject ? href("overview", { namespace }) : href(view, { ...parameters, namespace });
  unfold(false);
}
