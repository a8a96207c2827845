// Applications, each with its last release and its health.

/** @import { Application } from "../operations/types.js" */
/** @import { Visit } from "../types.js" */
import { list } from "../api.js";
import { h } from "../dom.js";
import { age, count } from "../format.js";
import { live } from "../live.js";
import { applicationHref, card, cutNotice, heading, href, matches, searchBox, table } from "../widgets.js";
import { conditionOf, nameOf } from "./application/model.js";
import { applicationPage } from "./application/page.js";
import { mayDeploy } from "./deploy.js";
import { statusCell } from "./workloads.js";

/** @param {Visit} visit */
export async function applicationsView(visit) {
  if (visit.path.length === 2) return applicationPage(visit);
  const { namespace, signal } = visit;
  const search = searchBox();
  const deploy =
    (await mayDeploy(namespace)) &&
    h("button", { class: "primary", onclick: () => location.assign(href("deploy")) }, "Deploy");
  return [heading("Applications", search, deploy), live(signal, () => applications(namespace, search.value), [search])];
}

/** @param {string} namespace @param {string} search */
async function applications(namespace, search) {
  /** @type {{items: Application[], more: boolean}} */
  const { items, more } = await list("Application", namespace, {}, "skep.io/v1");
  const found = items.filter(({ metadata, spec }) => matches(search, metadata.name, spec.releases?.at(-1)?.source));
  const ifEmpty = "No applications found. Installing a bundle, a chart or a stack leaves one.";
  return [
    card("", table(["Name", "Health", "Source", "Release", "Objects", "Age"], found.map(row), ifEmpty)),
    cutNotice(more),
  ];
}

/** @param {Application} application */
function row(application) {
  const { namespace, name } = nameOf(application);
  const { spec } = application;
  const release = spec.releases?.at(-1);
  const [health, source] = [conditionOf(application, "Ready"), conditionOf(application, "Synced")].map(
    (one) => one && statusCell(one),
  );
  return [
    [h("a", { href: applicationHref(namespace, name) }, name), h("small", {}, namespace)],
    health,
    source,
    release && [String(release.number), h("small", {}, release.source)],
    count(spec.objects?.length ?? 0, "object"),
    release?.time && age(release.time),
  ];
}
