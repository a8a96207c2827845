// The kept releases of an application, newest first, with their differences and the way back.

/** @import { Application, AppName, Release } from "../../operations/types.js" */
/** @import { Tone } from "../../types.js" */
/** @import { Rights } from "./model.js" */
import { h, update } from "../../dom.js";
import { clock, messageOf } from "../../format.js";
import { live } from "../../live.js";
import { ask } from "../../operations/client.js";
import { checkbox, propose } from "../../operations/dialog.js";
import { outputBox } from "../../operations/output.js";
import { card, empty, failure, table } from "../../widgets.js";
import { statusCell } from "../workloads.js";
import { nameOf, readApplication } from "./model.js";

/** @type {Record<Release["phase"], Tone>} */
const TONES = { Pending: "busy", Deployed: "good", Failed: "bad", Superseded: "idle" };

/** @param {AbortSignal} signal @param {AppName} app @param {Rights} rights */
export function releasesTab(signal, app, rights) {
  const load = async () => {
    const application = await readApplication(app);
    const releases = application.spec.releases ?? [];
    const rows = releases.map((release, index) => row(application, release, releases[index - 1], rights));
    return card("", table(["Release", "State", "Time", "New images", "Actions"], rows.reverse(), "No release yet."));
  };
  return [live(signal, load)];
}

/** @param {Application} application @param {Release} release @param {Release | undefined} before @param {Rights} rights */
function row(application, release, before, rights) {
  const app = nameOf(application);
  const { number, phase, message, source, time, method, images = [] } = release;
  const isWayBack = release !== application.spec.releases?.at(-1) && ["Deployed", "Superseded"].includes(phase);
  const buttons = [
    rights.readReleases &&
      before &&
      method !== "Helm" &&
      h(
        "button",
        { "aria-label": `Changes of release ${number}`, onclick: () => compare(app, before.number, number) },
        "Changes",
      ),
    rights.release &&
      isWayBack &&
      h(
        "button",
        { "aria-label": `Roll back to release ${number}`, onclick: () => rollBack(application, number) },
        "Roll back",
      ),
  ];
  return [
    [h("strong", {}, `Release ${number}`), h("small", {}, source)],
    statusCell({ text: phase, tone: TONES[phase], why: message }),
    time && clock(time),
    images
      .filter((image) => !before?.images?.includes(image))
      .map((image) => h("div", {}, image.replace(/(sha256:\w{12})\w+/, "$1"))),
    h("div", { class: "controls" }, buttons),
  ];
}

/** @param {Application} application @param {number} release */
function rollBack(application, release) {
  const app = nameOf(application);
  const data = checkbox("Also revert the data to that release's backup");
  const withData = () => data.input.checked;
  return propose({
    title: `Roll ${app.name} back to release ${release}`,
    verb: "Roll back",
    consequence: "Its files, values and images come back as a new release.",
    options: hasBackup(application, release) && data.element,
    action: (dryRun) => ({ rollBack: { app, release, withData: withData(), dryRun } }),
    dataAtStake: () => withData() && app.name,
  });
}

/** True if a backup was made at the release's end. @param {Application} application @param {number} release */
function hasBackup({ metadata }, release) {
  try {
    return release in JSON.parse(metadata.annotations?.["skep.io/release-backups"] ?? "{}");
  } catch {
    return false;
  }
}

/** @param {AppName} app @param {number} from @param {number} to */
async function compare(app, from, to) {
  const title = `From release ${from} to release ${to}`;
  const place = h("div", { class: "stack" }, h("p", { class: "empty", "aria-busy": "true" }, "Loading…"));
  const element = h("dialog", { class: "job", "aria-label": title });
  element.onclose = () => element.remove();
  const close = h("div", { class: "buttons" }, h("button", { onclick: () => element.close() }, "Close"));
  element.append(h("div", { class: "stack" }, h("h1", {}, title), place, close));
  document.querySelector("main")?.append(element);
  element.showModal();
  try {
    const { texts, objects } = await ask("difference", [app, from, to]);
    update(
      place,
      texts ? outputBox("Files and values", texts) : empty("No file or value differs."),
      objects && h("details", { open: !texts }, h("summary", {}, "Objects"), outputBox("Objects", objects)),
    );
  } catch (error) {
    update(place, failure(messageOf(error)));
  }
}
