// Signs in with a link, a password or OpenID Connect, and signs out.

import { browserToken, forgetToken, keepToken, request, send } from "./api.js";
import { h } from "./dom.js";
import { forgetDrafts } from "./drafts.js";
import { field, form } from "./forms.js";
import { brand, card, failure, href, prose } from "./widgets.js";

const FLOW_KEY = "skep-oidc";
const REASON_LENGTH_MAX = 400;
const redirectUri = location.origin + location.pathname;

/** Uses the code of a link or of the identity provider, if the address has one, and removes it from there. */
export async function finishSignIn() {
  const link = new URLSearchParams(location.hash.slice(1));
  const answer = new URLSearchParams(location.search);
  const code = link.get("code");
  if (code) {
    history.replaceState(null, "", href("overview", { namespace: link.get("namespace") ?? "" }));
    const response = await request("api/session", { method: "POST", headers: { "skep-sign-in-code": code } }, null);
    keepToken(await response.json());
  } else if (answer.has("state")) {
    await finishCodeFlow(answer);
  }
}

/** @param {URLSearchParams} answer of the identity provider */
async function finishCodeFlow(answer) {
  const { state, verifier, hash = "" } = JSON.parse(sessionStorage.getItem(FLOW_KEY) ?? "{}");
  sessionStorage.removeItem(FLOW_KEY);
  history.replaceState(null, "", redirectUri + hash);
  if (answer.get("state") !== state) throw new Error("This sign-in did not begin in this tab: try again.");
  const code = answer.get("code");
  if (!code) {
    const reason = [answer.get("error"), answer.get("error_description")].filter(Boolean).join(": ");
    throw new Error(`The identity provider refuses: ${reason.replaceAll("`", "").slice(0, REASON_LENGTH_MAX)}`);
  }
  keepToken(await step("oidc", { code, verifier, redirectUri }));
}

async function beginCodeFlow() {
  const { url, state, verifier } = await step("oidc-begin", { redirectUri });
  sessionStorage.setItem(FLOW_KEY, JSON.stringify({ state, verifier, hash: location.hash }));
  location.assign(url);
}

/** A request without the token, which may have ended. @param {string} name */
async function step(name, body = {}) {
  const options = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  return (await request(`api/session/${name}`, options, null)).json();
}

/** The browser forgets the token also if the server cannot revoke it. */
export async function signOut() {
  const isRevoked = await send("POST", "api/session/revoke", {}).catch(() => false);
  forgetDrafts();
  history.replaceState(null, "", redirectUri);
  forgetToken(isRevoked ? "" : "This browser is signed out, but the server could not revoke its session.");
}

/** @param {string} problem @param {() => Promise<void>} proceed */
export function signInPage(problem, proceed) {
  const user = h("input", { name: "username", autocomplete: "username", autocapitalize: "off", required: true });
  const password = h("input", { name: "password", type: "password", autocomplete: "current-password", required: true });
  const notice = h("div", { class: "stack" }, problem && failure(problem));
  const submit = async () => {
    notice.replaceChildren();
    keepToken(await step("password", { user: user.value.trim(), password: password.value, browser: browserToken() }));
    await proceed();
  };
  const byPassword = form({ content: [field("Name", user), field("Password", password)], action: "Sign in", submit });
  const help =
    "No password? An administrator sets one with `skep user password`, or makes a link with `skep dashboard`.";
  return h(
    "main",
    { class: "gate" },
    card("", brand(), h("h1", {}, "Sign in"), notice, providerButton(), byPassword, h("small", {}, prose(help))),
  );
}

/** Empty unless the server has an identity provider. The password does not wait for that answer. */
function providerButton() {
  const place = h("div", { class: "stack" });
  const offer = (/** @type {string} */ issuer) =>
    place.append(
      form({ content: [], action: `Sign in with ${new URL(issuer).hostname}`, submit: beginCodeFlow }),
      h("small", { class: "divider" }, "or"),
    );
  step("provider").then(
    (issuer) => issuer && offer(issuer),
    () => place.append(h("small", {}, "The server does not answer.")),
  );
  return place;
}
