// Elements that several views use.

/** @import { Child } from "./dom.js" */
/** @import { Parameters, Reference, Tone } from "./types.js" */
import { LIST_LIMIT } from "./api.js";
import { h } from "./dom.js";

/** The parts of the address: `#/view/path?name=value`. */
export function currentRoute() {
  const [route, search] = location.hash.slice(2).split("?");
  const [view, ...path] = route.split("/");
  return { view, path, parameters: Object.fromEntries(new URLSearchParams(search)) };
}

/** The address of a view, in the chosen namespace. @param {string} view @param {Parameters} parameters */
export function href(view, parameters = {}) {
  const all = Object.entries({ namespace: currentRoute().parameters.namespace, ...parameters });
  return `#/${view}?${new URLSearchParams(all.filter(([, value]) => value))}`;
}

/** @param {string} namespace @param {string} name */
export function applicationHref(namespace, name, tab = "") {
  return href(`applications/${encodeURIComponent(namespace)}/${encodeURIComponent(name)}`, { tab });
}

/** @param {Reference} object */
export function objectHref({ kind, apiVersion = "", namespace = "", name }, tab = "") {
  return href("object", { kind, apiVersion, in: namespace, name, tab });
}

/** @param {Reference} object */
export function link(object, text = object.name) {
  return h("a", { href: objectHref(object) }, text);
}

/** A link that reads `kind/name`. @param {Reference} object */
export function kindLink(object) {
  return link(object, `${object.kind?.toLowerCase()}/${object.name}`);
}

/** @param {string} title @param {Child[]} controls */
export function heading(title, ...controls) {
  return h("header", { class: "row" }, h("h1", {}, title), controls);
}

/** @param {string} title @param {Child[]} content */
export function card(title, ...content) {
  return h("section", { class: "card" }, title && h("h2", {}, title), content);
}

/** @param {{text: string, tone: Tone}} status */
export function badge({ text, tone }) {
  return h("span", { class: `badge ${tone}` }, text);
}

/** @param {Child[]} content */
export function muted(...content) {
  return h("span", { class: "muted" }, content);
}

/** @param {string} text */
export function empty(text) {
  return h("p", { class: "empty" }, text);
}

/** @param {string} text */
export function failure(text) {
  return h("p", { class: "callout bad", role: "alert" }, prose(text));
}

/** @param {boolean} more */
export function cutNotice(more) {
  return more && h("p", { class: "callout idle" }, `Only the first ${LIST_LIMIT} objects of a kind were read.`);
}

/** On a phone, each row becomes a block. @param {string[]} columns @param {Child[][]} rows @param {string} ifEmpty */
export function table(columns, rows, ifEmpty) {
  if (rows.length === 0) return empty(ifEmpty);
  const head = columns.map((name) => h("th", { scope: "col" }, name));
  const cells = rows.map((row) => row.map((cell, index) => h("td", { "data-label": columns[index] }, cell)));
  const body = cells.map((row) => h("tr", {}, row));
  return h(
    "div",
    { class: "scroll", tabindex: 0 },
    h("table", {}, h("thead", {}, h("tr", {}, head)), h("tbody", {}, body)),
  );
}

/** @param {string} label @param {[value: string, text: string][]} options */
export function select(label, options, chosen = "") {
  const all = options.map(([value, text]) => h("option", { value, selected: value === chosen }, text));
  return h("select", { "aria-label": label }, all);
}

export function searchBox(placeholder = "Filter") {
  return h("input", {
    type: "search",
    placeholder,
    "aria-label": "Filter",
    "aria-keyshortcuts": "/",
    autocapitalize: "off",
  });
}

/** True if the texts contain the search, in any case. @param {string} search @param {unknown[]} texts */
export function matches(search, ...texts) {
  return texts.join(" ").toLowerCase().includes(search.trim().toLowerCase());
}

/** A search with `=` is a label selector, which the server applies. @param {string} search */
export function parseSearch(search) {
  return search.includes("=") ? { text: "", labelSelector: search } : { text: search, labelSelector: "" };
}

/** @param {string[]} titles @param {string} chosen @param {(title: string) => string} hrefOf */
export function tabs(titles, chosen, hrefOf) {
  const links = titles.map((title) =>
    h("a", { href: hrefOf(title), "aria-current": title === chosen && "page" }, title),
  );
  return h("nav", { class: "tabs", "aria-label": "Tabs" }, links);
}

/** A bar beside the text that states the same. @param {number} share from 0 to 1 @param {Tone} tone @param {string} text */
export function meter(share, tone, text) {
  const fill = h("span", { style: `width: ${Math.min(100, 100 * share)}%` });
  return h("div", { class: "progress" }, h("div", { class: `bar ${tone}` }, fill), text);
}

/** A server's message, with its `quoted commands` as code. @param {string} text */
export function prose(text) {
  return text.split(/`([^`]+)`/).map((part, index) => (index % 2 ? h("code", {}, part) : part));
}

export function brand() {
  return h("div", { class: "brand" }, h("img", { src: "icon.svg", alt: "", width: 28, height: 28 }), "skep");
}

export function loading() {
  return h("div", { class: "stack", "aria-busy": "true" }, empty("Loading…"));
}

/** @param {{items: unknown[], total: number}} page */
export function restNotice({ items, total }) {
  return total > items.length && muted(`${items.length} of ${total}: filter to find the others.`);
}
