// The session, and requests to the Kubernetes API and to the dashboard's own queries.

/** @import { Account, ApiObject, List, Parameters, Queries, Reference, Resource, Table } from "./types.js" */

export const LIST_LIMIT = 500;

const TOKEN_KEY = "skep-token";
const BROWSER_KEY = "skep-browser";
const NEW_PASSWORD = "api/session/new-password";
const TIMEOUT_MS = 30_000;

/** The signed-in user. Filled by `loadAccount`. @type {Account} */
export const account = {
  user: "",
  hasPassword: false,
  namespaces: [],
  channels: null,
  opensCopies: false,
  copy: null,
  resources: [],
};

/** `CHANNEL/SITE` while this tab shows the copy of a site. The server then relays every request there. */
export const shownSite = new URLSearchParams(location.search).get("site");

export class ApiError extends Error {
  /** @param {number} status 0 if there was no answer @param {string} message @param {{field?: string, message: string}[]} causes */
  constructor(status, message, causes = []) {
    super(message);
    this.status = status;
    this.causes = causes;
  }
}

export function isSignedIn() {
  return localStorage.getItem(TOKEN_KEY) !== null;
}

/** @param {{token: string, browser?: string}} session */
export function keepToken({ token, browser }) {
  localStorage.setItem(TOKEN_KEY, token);
  if (browser) localStorage.setItem(BROWSER_KEY, browser);
}

/** Shows that this browser has signed in before, so that the failures of others do not count for it. It outlasts a sign-out. */
export function browserToken() {
  return localStorage.getItem(BROWSER_KEY) ?? "";
}

/** Dispatches `signedout` on the window, with the reason as its detail. */
export function forgetToken(reason = "") {
  localStorage.removeItem(TOKEN_KEY);
  dispatchEvent(new CustomEvent("signedout", { detail: reason }));
}

/** Settles once the token is no longer being replaced. @type {Promise<unknown>} */
let renewal = Promise.resolve();

/**
 * The server revokes the old token before the new one arrives, which must not sign the page out.
 * @param {string} password @param {string} newPassword
 */
export function replacePassword(password, newPassword) {
  const replaced = send("POST", NEW_PASSWORD, { password, newPassword, browser: browserToken() }).then(keepToken);
  renewal = Promise.allSettled([replaced]);
  return replaced;
}

/**
 * Throws an `ApiError` unless the answer is a success.
 * @param {string} url @param {RequestInit} options @returns {Promise<Response>}
 */
export async function request(url, options = {}, token = localStorage.getItem(TOKEN_KEY)) {
  const site = shownSite && !url.startsWith("api/session") && { "skep-site": shownSite };
  const headers = { ...options.headers, ...site, ...(token && { authorization: `Bearer ${token}` }) };
  const signal = options.signal ?? AbortSignal.timeout(TIMEOUT_MS);
  const response = await fetch(url, { ...options, headers, signal, credentials: "omit" }).catch(() => {
    throw new ApiError(0, "The server does not answer.");
  });
  if (response.ok) return response;
  const status = await response.json().catch(() => ({}));
  if (response.status === 401 && token) {
    if (!url.startsWith(NEW_PASSWORD)) await renewal;
    const current = localStorage.getItem(TOKEN_KEY);
    if (current === token) forgetToken(status.message);
    else if (current) return request(url, options);
  }
  throw new ApiError(
    response.status,
    status.message ?? `The server answers with status ${response.status}.`,
    status.details?.causes,
  );
}

/** @param {string} path @param {Parameters} parameters */
export async function get(path, parameters = {}, accept = "application/json") {
  return (await request(`${path}?${new URLSearchParams(parameters)}`, { headers: { accept } })).json();
}

/** @param {"POST" | "PATCH" | "DELETE"} method @param {string} path @param {object} body */
export async function send(method, path, body) {
  const headers = { "content-type": method === "PATCH" ? "application/merge-patch+json" : "application/json" };
  return (await request(`${path}?fieldManager=dashboard`, { method, headers, body: JSON.stringify(body) })).json();
}

/**
 * @template {keyof Queries} Name
 * @param {Name} name @param {Parameters} parameters @returns {Promise<Queries[Name]>}
 */
export function query(name, parameters = {}) {
  return get(`api/${name}`, parameters);
}

/**
 * @template {ApiObject} T
 * @param {string} kind @param {string} namespace @param {Parameters} selectors @returns {Promise<List<T>>}
 */
export async function list(kind, namespace, selectors = {}, apiVersion = "") {
  const { items, metadata } = await get(pathOf({ kind, apiVersion, namespace, name: "" }), {
    ...selectors,
    limit: `${LIST_LIMIT}`,
  });
  return { items: items.map((/** @type {T} */ item) => ({ ...item, kind })), more: Boolean(metadata.continue) };
}

/** @param {Resource} resource @param {string} namespace @param {Parameters} selectors @returns {Promise<Table>} */
export function listTable({ kind, apiVersion }, namespace, selectors) {
  const path = pathOf({ kind, apiVersion, namespace, name: "" });
  return get(path, { ...selectors, limit: `${LIST_LIMIT}` }, "application/json;as=Table;v=v1;g=meta.k8s.io");
}

/** A WebSocket cannot have headers, so the token travels as a subprotocol. @param {string} path */
export function openChannels(path) {
  // Without the header, this would reach a pod of the office's own cluster.
  if (shownSite) throw new ApiError(403, "A copy has no shell.");
  const base64 = btoa(localStorage.getItem(TOKEN_KEY) ?? "");
  const bearer = base64.replaceAll("=", "").replaceAll("+", "-").replaceAll("/", "_");
  const protocols = ["v4.channel.k8s.io", `base64url.bearer.authorization.k8s.io.${bearer}`];
  const socket = new WebSocket(location.origin.replace("http", "ws") + path, protocols);
  socket.binaryType = "arraybuffer";
  return socket;
}

/** For `catch`: turns "forbidden" into `undefined`. @param {unknown} error */
export function ifForbidden(error) {
  if (error instanceof ApiError && error.status === 403) return undefined;
  throw error;
}

/** @param {string} verb @param {Reference} object @returns {Promise<boolean>} */
export async function may(verb, object, subresource = "") {
  if (account.copy && !["get", "list", "watch"].includes(verb)) return false;
  const { group, name: resource } = resourceOf(object);
  const resourceAttributes = { verb, group, resource, subresource, namespace: object.namespace, name: object.name };
  return (await review("authorization.k8s.io/v1", "SelfSubjectAccessReview", { resourceAttributes })).allowed;
}

/** @param {string} apiVersion @param {string} kind @param {object} [spec] */
async function review(apiVersion, kind, spec) {
  return (await send("POST", `${rootOf(apiVersion)}/${kind.toLowerCase()}s`, { apiVersion, kind, spec })).status;
}

export async function loadAccount() {
  Object.assign(account, await query("account"));
}

/** True if the user may list the kind in the whole cluster. @param {string} kind */
export function listsAll(kind) {
  return Boolean(account.resources.find((one) => one.kind === kind)?.listsAll);
}

/** @param {Reference} object */
export function resourceOf({ kind, apiVersion }) {
  const found = account.resources.find(
    (one) => one.kind === kind && (!apiVersion || one.group === groupOf(apiVersion)),
  );
  if (!found) throw new ApiError(404, `The cluster has no kind "${kind}". Reload the page if it is new.`);
  return found;
}

/** The path of an object; of its collection if the name is empty. @param {Reference} object */
export function pathOf(object, subresource = "") {
  const { apiVersion, name, namespaced } = resourceOf(object);
  const scope = namespaced && object.namespace ? ["namespaces", object.namespace] : [];
  const segments = [...scope, name, object.name, subresource].filter(Boolean);
  if (segments.some((segment) => /^\.\.?$/.test(segment))) throw new ApiError(400, '"." and ".." are not names.');
  return [rootOf(apiVersion), ...segments.map(encodeURIComponent)].join("/");
}

/** @param {ApiObject} object @returns {Reference} */
export function referenceTo({ kind, apiVersion, metadata: { namespace, name } }) {
  return { kind, apiVersion, namespace, name };
}

/** @param {string} apiVersion */
function rootOf(apiVersion) {
  return groupOf(apiVersion) ? `/apis/${apiVersion}` : `/api/${apiVersion}`;
}

/** @param {string} apiVersion */
function groupOf(apiVersion) {
  return apiVersion.split("/").at(-2) ?? "";
}
