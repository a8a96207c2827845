// Objects of any kind, custom ones included, with the columns of `skep get`.

/** @import { Resource, Visit } from "../types.js" */
import { account, listTable } from "../api.js";
import { h } from "../dom.js";
import { live } from "../live.js";
import { card, cutNotice, heading, href, link, matches, parseSearch, searchBox, select, table } from "../widgets.js";

/** @param {Visit} visit */
export function resourcesView({ namespace, parameters, signal }) {
  const { resources } = account;
  const ids = resources.map(({ id }) => id).sort();
  const kind = select(
    "Kind",
    ids.map((id) => [id, id]),
    parameters.resource ?? "services",
  );
  kind.onchange = () => history.replaceState(null, "", href("resources", { resource: kind.value }));
  const search = searchBox("Filter, or label=value");
  const load = () => objects(resources.find(({ id }) => id === kind.value) ?? resources[0], namespace, search.value);
  return [heading("Resources", kind, search), live(signal, load, [kind, search])];
}

/** @param {Resource} resource @param {string} chosenNamespace @param {string} search */
async function objects(resource, chosenNamespace, search) {
  const { text, labelSelector } = parseSearch(search);
  const { columnDefinitions, rows, metadata } = await listTable(resource, chosenNamespace, { labelSelector });
  const columns = [...columnDefinitions.entries()].filter(
    ([, { name, priority }]) => !priority && name.toLowerCase() !== "name",
  );
  const found = rows
    .filter(({ cells }) => matches(text, ...cells))
    .map(({ cells, object }) => {
      const { namespace, name } = object.metadata;
      const title = [link({ ...resource, namespace, name }), !chosenNamespace && h("small", {}, namespace)];
      return [title, ...columns.map(([index]) => String(cells[index] ?? ""))];
    });
  const names = ["Name", ...columns.map(([, { name }]) => name)];
  return [card("", table(names, found, `No ${resource.name} found.`)), cutNotice(Boolean(metadata.continue))];
}
