// The user's password and sessions; for an administrator, everybody's sessions.

/** @import { Session, Visit } from "../types.js" */
import { account, query, replacePassword, send } from "../api.js";
import { h } from "../dom.js";
import { age } from "../format.js";
import { dialog, field, notify } from "../forms.js";
import { live } from "../live.js";
import { badge, card, heading, table } from "../widgets.js";

const METHODS = { password: "Password", oidc: "Identity provider", link: "Link" };

/** By a word of the user agent. Browsers name their ancestors too, so the first match counts. */
const BROWSERS = { Edg: "Edge", Firefox: "Firefox", Chrome: "Chrome", Safari: "Safari" };
const SYSTEMS = ["Android", "iPhone", "iPad", "Windows", "Mac", "Linux"];

/** @param {Visit} visit */
export function accountView({ signal }) {
  const change = account.hasPassword && h("button", { onclick: changePassword }, "Change password");
  const columns = ["User", "Browser", "Signed in", "Ends", "Session"];
  const load = async () => card("Sessions", table(columns, (await query("sessions")).map(row), "No stored sessions."));
  return [heading("Account", change), h("p", {}, "Signed in as ", h("strong", {}, account.user)), live(signal, load)];
}

/** @param {Session} session */
function row(session) {
  return [
    [h("strong", {}, session.user), h("small", {}, METHODS[session.method])],
    [browserOf(session), h("small", {}, session.address)],
    `${age(session.created)} ago`,
    new Date(session.expires).toLocaleString([], { dateStyle: "medium", timeStyle: "short" }),
    session.isCurrent
      ? badge({ text: "This browser", tone: "good" })
      : h("button", { "aria-label": `Revoke a session of ${session.user}`, onclick: () => revoke(session) }, "Revoke"),
  ];
}

/** @param {Session} session */
function browserOf({ userAgent }) {
  const browser = Object.entries(BROWSERS).find(([word]) => userAgent.includes(word))?.[1];
  const system = SYSTEMS.find((word) => userAgent.includes(word));
  return browser && system ? `${browser} on ${system}` : userAgent || "unknown";
}

/** @param {Session} session */
function revoke(session) {
  return dialog({
    title: `Revoke a session of ${session.user}`,
    content: `${browserOf(session)} at ${session.address} has to sign in again.`,
    action: "Revoke",
    submit: () => send("POST", "api/session/revoke", { session: session.id }),
  });
}

function changePassword() {
  const [current, next, again] = ["current-password", "new-password", "new-password"].map((autocomplete) =>
    h("input", { type: "password", autocomplete, required: true }),
  );
  const content = [
    field("Current password", current),
    field("New password", next, "At least 12 characters. Your other browsers are signed out."),
    field("New password again", again),
  ];
  const submit = async () => {
    if (next.value !== again.value) throw new Error("The two new passwords differ.");
    await replacePassword(current.value, next.value);
    notify("The password is changed.");
  };
  return dialog({ title: "Change password", content, action: "Change password", submit });
}
