// Deploys a Compose project, manifests or a bundle from the user's machine, with the plan first; or follows a Git repository.

/** @import { Action, AppName, Policy } from "../operations/types.js" */
/** @import { Visit } from "../types.js" */
import { may } from "../api.js";
import { h, update } from "../dom.js";
import { bytes } from "../format.js";
import { field, form, textEditor } from "../forms.js";
import { uploadBundle } from "../operations/client.js";
import { policyOptions, propose } from "../operations/dialog.js";
import { applicationHref, card, heading, href, tabs } from "../widgets.js";

/** @typedef {{content: Node[], prepare: (app: AppName) => Promise<(policy: Policy) => Action>}} Picker */
/** @typedef {{content: Node[], action: string, deploy: (app: AppName) => Promise<boolean>}} Way */

const KINDS = ["Compose", "Manifests", "Bundle", "Git"];
const COMPOSE_FILE = /^(docker-)?compose\.ya?ml$/;
/** Portainer's name for the variables of a stack. */
const STACK_ENV = "stack.env";
const FILES_MAX = 500;
const BYTES_MAX = 8 << 20;
const KEY_BYTES_MAX = 16 << 10;

/** @param {string} namespace */
export function mayDeploy(namespace) {
  return may("create", { kind: "Application", apiVersion: "skep.io/v1", namespace, name: "" });
}

/** @param {Visit} visit */
export function deployView({ namespace: chosen, parameters, signal }) {
  const kind = KINDS.find((one) => one === parameters.kind) ?? KINDS[0];
  const isStack = kind === "Compose";
  const namespace = nameInput(parameters.in ?? chosen);
  const name = isStack ? namespace : nameInput(parameters.name ?? "");
  const names = isStack
    ? field("Stack", name, "Also the name of its namespace. A stack that exists is updated, and keeps its data.")
    : [field("Application", name, "One that exists gets a new release."), field("Into the namespace", namespace)];
  const { content, action, deploy } =
    kind === "Git" ? gitForm() : uploadForm(kind === "Bundle" ? bundlePicker(signal) : filePicker(isStack), isStack);
  const submit = async () => {
    const app = { namespace: namespace.value, name: name.value };
    if (!(await mayDeploy(app.namespace))) throw new Error(`You may not deploy in the namespace ${app.namespace}.`);
    if (await deploy(app)) location.hash = applicationHref(app.namespace, app.name);
  };
  return [
    heading("Deploy"),
    tabs(KINDS, kind, (title) => href("deploy", { ...parameters, kind: title })),
    h("div", { class: "upload" }, card("", form({ content: [names, content], action, submit }))),
  ];
}

/** @param {Picker} picker @param {boolean} isStack @returns {Way} */
function uploadForm({ content, prepare }, isStack) {
  return {
    content,
    action: "Show the plan",
    deploy: async (app) => {
      const actionWith = await prepare(app);
      const policy = policyOptions(isStack);
      const action = (/** @type {boolean} */ dryRun) => actionWith(policy.read(dryRun));
      return propose({ title: `Deploy ${app.name}`, verb: "Deploy", options: policy.element, action });
    },
  };
}

/** @returns {Way} */
function gitForm() {
  const [url, branch, path, username, account] = [true, false, false, false, false].map((required) =>
    h("input", { required, autocapitalize: "off", autocomplete: "off" }),
  );
  const password = h("input", { type: "password", autocomplete: "new-password" });
  const login = [
    field("User", username),
    field("Password or token", password, "Whoever may read the namespace's Secrets can read it."),
  ];
  const rights = field("Account", account, "A ServiceAccount of the namespace. Without one, a new one may edit it.");
  return {
    content: [
      field("Repository", url, "Such as https://git.example.com/shop.git"),
      field("Branch", branch, "Optional."),
      field("Path", path, "Optional. The directory with the Compose file, the manifests or the chart."),
      h("details", {}, h("summary", {}, "Login and rights"), h("div", { class: "stack" }, login, rights)),
    ],
    action: "Follow the repository",
    deploy: (app) =>
      propose({
        title: `Deploy ${app.name} from Git`,
        verb: "Deploy",
        consequence: "The cluster deploys what it finds there, and then each new commit within 3 minutes.",
        withoutPlan: true,
        action: () => ({
          addGit: {
            app,
            url: url.value.trim(),
            branch: branch.value.trim(),
            path: path.value.trim(),
            username: username.value.trim(),
            password: password.value,
            account: account.value.trim() || null,
          },
        }),
      }),
  };
}

/** @param {string} value */
function nameInput(value) {
  const rule = { pattern: "[a-z0-9]([a-z0-9\\-]*[a-z0-9])?", title: "Lowercase letters, digits and -", maxlength: 63 };
  return h("input", { value, required: true, autocapitalize: "off", ...rule });
}

/** @param {boolean} isStack @returns {Picker} */
function filePicker(isStack) {
  const single = h("input", { type: "file", multiple: true });
  const directory = h("input", { type: "file", webkitdirectory: true });
  const variables = h("input", { type: "file" });
  const pasted = textEditor("Compose file", "");
  const content = isStack
    ? [
        field("Compose file", pasted.element, "Paste it here, or choose it below."),
        field("Files", single, "The Compose file, and the files beside it that it names."),
        field(
          "Or a directory",
          directory,
          `The whole project without its data: up to ${FILES_MAX} files and ${bytes(BYTES_MAX)}.`,
        ),
        field(
          "Variables",
          variables,
          "Optional. A file of any name that is used as .env, which file choosers often hide.",
        ),
      ]
    : [field("Files", single, "YAML or JSON. Together they are all objects of the application.")];
  return {
    content,
    prepare: async (app) => {
      const chosen = new Map([...(directory.files ?? []), ...(single.files ?? [])].map((file) => [pathOf(file), file]));
      if (pasted.input.value.trim()) {
        if ([...chosen.keys()].some((path) => COMPOSE_FILE.test(path))) {
          throw new Error("A Compose file is both pasted and chosen: keep one of them.");
        }
        chosen.set("compose.yaml", new File([pasted.input.value], "compose.yaml"));
      }
      if (variables.files?.[0]) chosen.set(".env", variables.files[0]);
      if (variables.files?.[0] && !chosen.has(STACK_ENV) && (await namesStackEnv(chosen))) {
        chosen.set(STACK_ENV, variables.files[0]);
      }
      const files = await encode([...chosen].filter(([path]) => !path.startsWith(".git/")));
      return (policy) =>
        isStack ? { deployStack: { app, files, policy } } : { deployManifests: { app, files, policy } };
    },
  };
}

/** @param {AbortSignal} signal @returns {Picker} */
function bundlePicker(signal) {
  const bundle = h("input", { type: "file", required: true });
  const signer = h("input", { type: "file", required: true });
  const status = h("div", { class: "stack", role: "status" });
  return {
    content: [
      field("Bundle", bundle, "One file of up to 8 GiB."),
      field("Signer's key", signer, "The bundle.pub of the machine that has made the bundle."),
      status,
    ],
    prepare: async (app) => {
      const [file, keyFile] = [bundle, signer].flatMap((input) => [...(input.files ?? [])]);
      const key = await keyFile.slice(0, KEY_BYTES_MAX).text();
      if (key.includes("PRIVATE KEY"))
        throw new Error("This is the private key, and it was not sent: choose bundle.pub.");
      update(status, h("p", { class: "callout busy" }, `Uploading ${bytes(file.size)}. Keep this page open.`));
      const upload = await uploadBundle(file, app.namespace, signal).finally(() => update(status));
      return (policy) => ({ installBundle: { app, upload, key, policy } });
    },
  };
}

/** @param {Map<string, File>} files */
async function namesStackEnv(files) {
  const candidates = [...files].filter(([path, file]) => /^[^/]+\.ya?ml$/.test(path) && file.size <= BYTES_MAX);
  // A file in UTF-16 has a zero beside each letter.
  const texts = await Promise.all(candidates.map(async ([, file]) => (await file.text()).replaceAll("\0", "")));
  return texts.some((text) => text.includes(STACK_ENV));
}

/** Without the name of the chosen directory. @param {File} file */
function pathOf(file) {
  return file.webkitRelativePath.split("/").slice(1).join("/") || file.name;
}

/** @param {[string, File][]} files @returns {Promise<Record<string, string>>} */
async function encode(files) {
  const size = files.reduce((sum, [, file]) => sum + file.size, 0);
  if (files.length === 0) throw new Error("Choose at least one file.");
  if (files.length > FILES_MAX || size > BYTES_MAX) {
    const limit = `the limit is ${FILES_MAX} files and ${bytes(BYTES_MAX)}`;
    throw new Error(
      `The upload has ${files.length} files and ${bytes(size)}, but ${limit}: leave out data and sources.`,
    );
  }
  return Object.fromEntries(await Promise.all(files.map(async ([path, file]) => [path, await base64(file)])));
}

/** @param {File} file @returns {Promise<string>} */
function base64(file) {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result).split(";base64,")[1] ?? "");
    reader.onerror = () => reject(new Error(`${file.name} has changed or cannot be read: choose it again.`));
    reader.readAsDataURL(file);
  });
}
