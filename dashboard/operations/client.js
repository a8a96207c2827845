// Requests for operations: client commands that the server runs with the user's token.

/** @import { Action, Job, ListedJob, Queries } from "./types.js" */
import { ApiError, get, request } from "../api.js";

const ROOT = "api/operations";
const TIMEOUT_MS = 300_000;
const RETRY_MS = 1000;
const RETRIES_MAX = 30;

/** Between two reads of a job's output, which come whole. */
const PAUSE_MS = 250;

/**
 * @template {keyof Queries} Name
 * @param {Name} name @param {Queries[Name][0]} argument @returns {Promise<Queries[Name][1]>}
 */
export function ask(name, argument) {
  return retryAfter(429, () => submit("POST", "query", { [name]: argument }));
}

/** The page chooses the id, so a repeated request starts nothing twice. @param {string} title @param {Action} action @returns {Promise<Job>} */
export function start(title, action) {
  const id = crypto.getRandomValues(new Uint32Array(4)).join("-");
  return retryAfter(0, () => submit("PUT", `${id}?${new URLSearchParams({ title })}`, action));
}

/** Yields a job whenever it has changed, until it ends; `undefined` while the server is away. @param {string} id */
export async function* progressOf(id) {
  let after = "";
  for (;;) {
    /** @type {Job | undefined} */
    const job = await get(`${ROOT}/${id}`, { after }).catch((error) => {
      if (!hasStatus(error, 0)) throw error;
    });
    yield job;
    if (job && job.phase !== "Running") return;
    after = `${job?.bytes}`;
    await pause(job ? PAUSE_MS : RETRY_MS);
  }
}

/** @param {string} id */
export function cancel(id) {
  return request(`${ROOT}/${id}`, { method: "DELETE" });
}

/** @returns {Promise<ListedJob[]>} */
export function listJobs() {
  return get(ROOT);
}

/** @param {File} file @param {string} namespace @param {AbortSignal} signal @returns {Promise<string>} its id */
export async function uploadBundle(file, namespace, signal) {
  const url = `${ROOT}/upload?${new URLSearchParams({ namespace })}`;
  return (await request(url, { method: "POST", body: file, signal })).json();
}

/** An answer that breaks off counts as none. @param {unknown} error @param {number} status */
export function hasStatus(error, status) {
  return (error instanceof ApiError ? error.status : 0) === status;
}

/** @param {number} milliseconds */
export function pause(milliseconds) {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}

/** @param {string} method @param {string} path @param {object} message */
async function submit(method, path, message) {
  const options = { method, body: JSON.stringify(message), signal: AbortSignal.timeout(TIMEOUT_MS) };
  return (await request(`${ROOT}/${path}`, options)).json();
}

/** @template T @param {number} status @param {() => Promise<T>} attempt */
async function retryAfter(status, attempt) {
  for (let retries = 0; ; retries++) {
    try {
      return await attempt();
    } catch (error) {
      if (retries === RETRIES_MAX || !hasStatus(error, status)) throw error;
    }
    await pause(RETRY_MS);
  }
}
