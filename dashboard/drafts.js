// Unsaved edits. They outlast navigation and the end of a session; all but those of Secrets also a reload.

/** @import { ApiObject } from "./types.js" */
import { account } from "./api.js";

/** @typedef {{base: string, text: string}} Draft The YAML that the user began with, and what it has become. */

/** @type {Map<string, Draft>} */
const drafts = new Map();

addEventListener("beforeunload", (event) => drafts.size > 0 && event.preventDefault());

/** @param {ApiObject} object @returns {Draft | null} */
export function findDraft(object) {
  return drafts.get(keyOf(object)) ?? JSON.parse(sessionStorage.getItem(keyOf(object)) ?? "null");
}

/** Forgets a draft that has no changes. @param {ApiObject} object @param {Draft} draft */
export function keepDraft(object, draft) {
  const key = keyOf(object);
  drafts.delete(key);
  sessionStorage.removeItem(key);
  if (draft.text === draft.base) return;
  drafts.set(key, draft);
  try {
    if (object.kind !== "Secret") sessionStorage.setItem(key, JSON.stringify(draft));
  } catch {
    // The storage is full. The draft is still in memory, and the browser asks before a reload.
  }
}

export function forgetDrafts() {
  drafts.clear();
  sessionStorage.clear();
}

/** @param {ApiObject} object */
function keyOf({ apiVersion, kind, metadata }) {
  return JSON.stringify(["skep-draft", account.user, apiVersion, kind, metadata.namespace, metadata.name]);
}
