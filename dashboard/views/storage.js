// The nodes' disks, the volumes and paths that hold data, and images.

/** @import { Parameters, Space, Visit, Volume } from "../types.js" */
import { listsAll, query } from "../api.js";
import { h } from "../dom.js";
import { bytes, count } from "../format.js";
import { live } from "../live.js";
import { badge, card, heading, link, meter, muted, restNotice, searchBox, table } from "../widgets.js";

/** @param {Visit} visit */
export function storageView({ namespace, signal }) {
  const search = searchBox();
  const selection = () => ({ namespace, search: search.value.trim().toLowerCase() });
  const parts = [disks, volumes, images].map((part) => live(signal, () => part(selection()), [search]));
  return [heading("Storage", search), ...parts];
}

/** @param {Parameters} selection */
async function disks(selection) {
  const page = await query("disks", selection);
  const rows = page.items.map(({ node, space }) => [
    link({ kind: "Node", name: node }),
    usage(space),
    space && bytes(space.freeBytes ?? 0),
  ]);
  return page.total > 0 && card("Disks", table(["Node", "Used", "Free"], rows, ""), restNotice(page));
}

/** @param {Parameters} selection */
async function volumes(selection) {
  const page = await query("volumes", selection);
  const columns = ["Name", "Used", "Node", ...(page.items[0]?.schedules ? ["Backup schedule"] : [])];
  return card("Volumes", table(columns, page.items.map(volumeRow), "No volumes found."), restNotice(page));
}

/** @param {Volume} volume */
function volumeRow({ namespace, name, nodes, phase, isDeleting, space, schedules }) {
  const title = phase ? link({ kind: "PersistentVolumeClaim", namespace, name }) : h("strong", {}, name);
  const trouble = isDeleting ? "Deleted, still in use" : phase !== "Bound" && phase;
  return [
    [title, h("small", {}, `${phase ? "Volume" : "Path of the node, used"} in ${namespace}`)],
    trouble ? badge({ text: trouble, tone: trouble === "Pending" ? "busy" : "bad" }) : usage(space),
    nodes.join(", "),
    ...(schedules ? [schedules.join(", ") || badge({ text: "No backup", tone: "busy" })] : []),
  ];
}

/** @param {Parameters} selection */
async function images(selection) {
  const page = await query("images", selection);
  const columns = ["Image", "Used by", ...(listsAll("Node") ? ["Size", "Stored on"] : [])];
  const rows = page.items.map((image) =>
    [
      h("strong", {}, image.name),
      image.pods > 0 ? count(image.pods, "pod") : muted("no pod"),
      image.nodes > 0 && bytes(image.bytes),
      image.nodes > 0 && count(image.nodes, "node"),
    ].slice(0, columns.length),
  );
  return card("Images", table(columns, rows, "No images found."), restNotice(page));
}

/** @param {Space | null} [space] */
function usage(space) {
  if (!space) return muted("not measured");
  if (space.freeBytes === null) return bytes(space.usedBytes);
  const total = space.usedBytes + space.freeBytes;
  const text = `${bytes(space.usedBytes)} of ${bytes(total)}${space.isFull ? ", nearly full" : ""}`;
  return meter(space.usedBytes / total, space.isFull ? "bad" : "good", text);
}
