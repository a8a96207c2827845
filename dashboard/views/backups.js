// Backup schedules, each with the backups in its repository: makes one, or restores a namespace.

/** @import { Backup, BackupSchedule } from "../operations/types.js" */
/** @import { List, Visit } from "../types.js" */
import { ifForbidden, list, may, referenceTo } from "../api.js";
import { h } from "../dom.js";
import { age, clock, messageOf } from "../format.js";
import { dialog, field } from "../forms.js";
import { live } from "../live.js";
import { ask, start } from "../operations/client.js";
import { checkbox, propose, showJob } from "../operations/dialog.js";
import { badge, card, empty, failure, heading, link, muted, table } from "../widgets.js";

/** @param {Visit} visit */
export async function backupsView({ namespace, signal }) {
  const [mayCreate, mayRequest, mayRead, mayRestore] = await Promise.all([
    may("create", { kind: "BackupSchedule", name: "" }),
    may("patch", { kind: "BackupSchedule", name: "" }),
    may("get", { kind: "Secret", namespace: "kube-system", name: "" }),
    may("create", { kind: "PersistentVolumeClaim", namespace, name: "" }),
  ]);
  const catalogs = new Catalogs();
  const backups = (/** @type {BackupSchedule} */ schedule) => {
    const found = catalogs.of(schedule);
    if (!found) return h("p", { class: "empty", "aria-busy": "true" }, "Reading the repository…");
    return typeof found === "string"
      ? failure(found)
      : backupTable(schedule.metadata.name, found, mayRestore, namespace);
  };
  const load = async () => {
    /** @type {List<BackupSchedule>} */
    const { items } = await list("BackupSchedule", "");
    if (items.length === 0) {
      const button = mayCreate && h("div", { class: "buttons" }, h("button", { onclick: setUp }, "Set up backups"));
      return card("", empty("Nothing is backed up."), button);
    }
    return items.map((one) => card("", summary(one, mayRequest), mayRead && one.status?.lastAttempt && backups(one)));
  };
  return [heading("Backups"), live(signal, load)];
}

async function setUp() {
  const directory = h("input", { required: true, pattern: "/.*", title: "A whole path", autocapitalize: "off" });
  const [password, again] = [0, 1].map(() =>
    h("input", { type: "password", required: true, autocomplete: "new-password" }),
  );
  const content = [
    field(
      "Directory",
      directory,
      "Of the server, on another disk than the data. All stacks are saved there at 3:00 UTC.",
    ),
    field("Password", password, "Keep it away from this machine: nobody can read the backups without it."),
    field("The same again", again),
  ];
  const submit = async () => {
    if (password.value !== again.value) throw new Error("The two passwords differ.");
  };
  const title = "Set up backups";
  if (!(await dialog({ title, content, action: "Back up now and nightly", submit }))) return;
  await showJob(title, start(title, { setUpBackups: { directory: directory.value.trim(), password: password.value } }));
}

/** The backups of each schedule, or why they cannot be listed. A repository is slow, so it is read once after each attempt. */
class Catalogs {
  /** @type {Map<string, Backup[] | string | undefined>} */
  #found = new Map();

  /** @param {BackupSchedule} schedule */
  of({ metadata, status }) {
    const key = JSON.stringify([metadata.uid, metadata.generation, status?.lastAttempt]);
    if (!this.#found.has(key)) this.#read(key, metadata.name);
    return this.#found.get(key);
  }

  /** @param {string} key @param {string} schedule */
  async #read(key, schedule) {
    this.#found.set(key, undefined);
    this.#found.set(key, await ask("backups", schedule).catch(messageOf));
    dispatchEvent(new Event("refresh"));
  }
}

/** @param {BackupSchedule} schedule @param {boolean} mayRequest */
function summary(schedule, mayRequest) {
  const { metadata, spec, status: { progress, lastAttempt, lastSuccess } = {} } = schedule;
  const title = `Back up ${metadata.name}`;
  const onclick = () => showJob(title, start(title, { backUp: { schedule: metadata.name } }));
  const when = spec.suspend ? "only on request" : `${spec.schedule} ${spec.timeZone ?? "UTC"}`;
  const identity = h("div", {}, link(referenceTo(schedule)), h("small", {}, `${when} · ${spec.repository}`));
  const last = lastSuccess ? `Last good backup: ${age(lastSuccess.time)} ago` : "No good backup yet";
  return h(
    "div",
    { class: "stack" },
    h("div", { class: "row" }, identity, muted(last), mayRequest && h("button", { onclick }, "Back up now")),
    progress && h("p", { class: "callout busy" }, `Under way: ${progress}`),
    lastAttempt?.error && failure(`The attempt of ${clock(lastAttempt.time)} has failed: ${lastAttempt.error}`),
    lastAttempt?.leftOut &&
      h(
        "div",
        { class: "callout idle" },
        lastAttempt.leftOut.map((line) => h("p", {}, `Not saved: ${line}`)),
      ),
  );
}

/** @param {string} schedule @param {Backup[]} backups @param {boolean} mayRestore @param {string} namespace */
function backupTable(schedule, backups, mayRestore, namespace) {
  const rows = backups
    .toReversed()
    .map(({ name, createdAt, claims, state }) => [
      [h("strong", {}, createdAt && clock(createdAt)), h("small", {}, name)],
      badge({ text: state, tone: state === "good" ? "good" : "bad" }),
      claims,
      mayRestore &&
        h("button", { "aria-label": `Restore ${name}`, onclick: () => restore(schedule, name, namespace) }, "Restore"),
    ]);
  return table(["Backup", "State", "Claims and paths", "Actions"], rows, "The repository has no backups.");
}

/** @param {string} schedule @param {string} backup @param {string} suggested */
async function restore(schedule, backup, suggested) {
  const known = (await list("Namespace", "").catch(ifForbidden))?.items ?? [];
  const input = h("input", { required: true, value: suggested, list: "namespaces", autocapitalize: "off" });
  const replace = checkbox("Revert existing data to the backup's");
  const content = [
    field(
      "Stack or namespace",
      input,
      "Also one that was removed. It gets back the objects and the data that it lacks.",
    ),
    h(
      "datalist",
      { id: "namespaces" },
      known.map(({ metadata }) => h("option", { value: metadata.name })),
    ),
    replace.element,
  ];
  if (!(await dialog({ title: `Restore ${backup}`, content, action: "Show the plan", submit: async () => {} }))) return;
  const namespace = input.value.trim();
  await propose({
    title: `Restore ${namespace} from ${backup}`,
    verb: "Restore",
    consequence: "Where data is replaced, its pods restart, and the present data is kept beside it.",
    options: replace.element,
    action: (dryRun) => ({ restore: { schedule, backup, namespace, replace: replace.input.checked, dryRun } }),
    dataAtStake: () => replace.input.checked && namespace,
  });
}
