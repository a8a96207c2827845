// One application: its health and its buttons, above tabs for services, logs, usage, files and releases.

/** @import { Application } from "../../operations/types.js" */
/** @import { Visit } from "../../types.js" */
/** @import { Rights } from "./model.js" */
import { usageCharts } from "../../chart.js";
import { h } from "../../dom.js";
import { live } from "../../live.js";
import { selectorText } from "../../status.js";
import { applicationHref, badge, empty, link, muted, prose, select, tabs } from "../../widgets.js";
import { mergedLogsTab } from "../logs.js";
import { applicationButtons } from "./buttons.js";
import { filesTab } from "./files.js";
import {
  conditionOf,
  isStack,
  nameOf,
  podsOf,
  readApplication,
  recordOf,
  rightsOn,
  stackSelector,
  workloadsOf,
} from "./model.js";
import { releasesTab } from "./releases.js";
import { servicesTab } from "./services.js";

/** @param {Visit} visit */
export async function applicationPage({ path, parameters, signal }) {
  const [namespace, name] = path.map(decodeURIComponent);
  const app = { namespace, name };
  const [application, rights] = await Promise.all([readApplication(app), rightsOn(app)]);
  const all = [
    { title: "Services", render: () => servicesTab(signal, app, rights) },
    rights.readLogs && { title: "Logs", render: () => mergedLogsTab(signal, () => podsOf(application)) },
    { title: "Usage", render: () => usageTab(signal, application) },
    rights.release && { title: "Files", render: () => filesTab(signal, application) },
    { title: "Releases", render: () => releasesTab(signal, app, rights) },
  ].filter((tab) => tab !== false);
  const chosen = all.find(({ title }) => title === parameters.tab) ?? all[0];
  document.title = `${name} · skep`;
  return [
    live(signal, async () => head(await readApplication(app), rights)),
    tabs(
      all.map(({ title }) => title),
      chosen.title,
      (title) => applicationHref(namespace, name, title),
    ),
    ...(await chosen.render()),
  ];
}

/** @param {Application} application @param {Rights} rights */
function head(application, rights) {
  const app = nameOf(application);
  const release = application.spec.releases?.at(-1);
  const conditions = [conditionOf(application, "Ready"), conditionOf(application, "Synced")].filter(
    (one) => one !== undefined,
  );
  const facts = [isStack(application) ? "Stack" : `In ${app.namespace}`, release && ` · release ${release.number}`];
  const identity = h(
    "div",
    {},
    h("div", { class: "controls" }, h("h1", {}, app.name), conditions.map(badge)),
    muted(facts, " · ", link(recordOf(app), "its objects")),
  );
  return [
    h("header", { class: "row" }, identity, h("div", { class: "controls" }, applicationButtons(application, rights))),
    conditions.map(({ tone, why }) => why && tone !== "good" && h("p", { class: `callout ${tone}` }, prose(why))),
  ];
}

/** @param {AbortSignal} signal @param {Application} application */
async function usageTab(signal, application) {
  const choices = (await workloadsOf(application)).flatMap(({ metadata: { name, namespace = "" }, spec }) =>
    spec.selector ? [{ name, namespace, labelSelector: selectorText(spec.selector) }] : [],
  );
  if (isStack(application))
    choices.unshift({ ...nameOf(application), name: "All services", labelSelector: stackSelector(application) });
  if (choices.length === 0) return [empty("The application has no workloads.")];
  const choice = select(
    "Service",
    choices.map(({ name }, index) => [`${index}`, name]),
  );
  const load = async () => {
    const { namespace, labelSelector } = choices[choice.selectedIndex];
    return (await usageCharts({ kind: "pods", namespace, labelSelector })) ?? empty("You may not read metrics.");
  };
  return [h("div", { class: "controls" }, choice), live(signal, load, [choice])];
}
