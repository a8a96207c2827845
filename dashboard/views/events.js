// Events, newest first.

/** @import { ClusterEvent, List, Visit } from "../types.js" */
import { list } from "../api.js";
import { age } from "../format.js";
import { live } from "../live.js";
import { badge, card, cutNotice, heading, kindLink, matches, muted, searchBox, select, table } from "../widgets.js";

/** @param {Visit} visit */
export function eventsView({ namespace, signal }) {
  const search = searchBox();
  const type = select("Type", [
    ["", "All events"],
    ["type=Warning", "Warnings"],
  ]);
  return [
    heading("Events", type, search),
    live(signal, () => events(namespace, type.value, search.value), [type, search]),
  ];
}

/** @param {string} namespace @param {string} fieldSelector */
export async function events(namespace, fieldSelector, search = "") {
  /** @type {List<ClusterEvent>} */
  const { items, more } = await list("Event", namespace, { fieldSelector });
  const found = items.filter((event) => matches(search, event.involvedObject.name, event.reason, event.message));
  const rows = found.sort((a, b) => Date.parse(lastSeen(b)) - Date.parse(lastSeen(a))).map(row);
  return [card("", table(["Object", "Reason", "Message", "Age"], rows, "No events found.")), cutNotice(more)];
}

/** @param {ClusterEvent} event */
function row(event) {
  const { involvedObject, type, reason = "", message, count = 1 } = event;
  return [
    kindLink(involvedObject),
    badge({ text: reason, tone: type === "Warning" ? "busy" : "idle" }),
    [message, count > 1 && muted(` ×${count}`)],
    age(lastSeen(event)),
  ];
}

/** @param {ClusterEvent} event */
function lastSeen(event) {
  return event.lastTimestamp ?? event.metadata.creationTimestamp;
}
