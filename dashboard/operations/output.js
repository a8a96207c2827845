// The output of a command, with its errors, warnings and differences marked.

import { h } from "../dom.js";
import { count } from "../format.js";

/** @type {[RegExp, string][]} */
const MARKS = [
  [/^=== /, "title"],
  [/^\+/, "added"],
  [/^-|^error|: error: | deleted with its data|^replace /i, "removed"],
  [/^warning|: warning: /i, "warned"],
  [/^@@| unchanged$/, "faint"],
];

/** @param {string} label @param {string} text */
export function outputBox(label, text = "") {
  return h("div", { class: "output", role: "group", "aria-label": label, tabindex: 0 }, outputLines(text));
}

/** Unchanged objects are only counted, and the dialog says once that a plan changes nothing. @param {string} text */
export function outputLines(text) {
  const all = text ? text.trimEnd().replaceAll(" (dry run)", "").split("\n") : [];
  const lines = all.filter((line) => !/^([\w.]+\/\S+|(services?|volume|ports?) .*) unchanged$/.test(line));
  if (lines.length < all.length) lines.push(`${count(all.length - lines.length, "object")} unchanged`);
  return lines.map((line) => h("div", { class: MARKS.find(([pattern]) => pattern.test(line))?.[1] }, line || " "));
}
