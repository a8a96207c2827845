// Signs in with a password and with OpenID Connect, at the address of --dashboard-listen.

/** @import { Page } from "playwright-core" */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { connect } from "node:tls";
import { skep } from "../browser/programs.js";
import { activate, browser, enter, inspect, openView, PERSONAS, sees, visit } from "./browser.js";
import { file, grant, MARKUP, read, SITE } from "./fixtures.js";
import { ISSUER, overrides, startProvider } from "./provider.js";

const ADDRESS = "https://127.0.0.1:8443/dashboard/";
const PASSWORD = "straw, mud and bees";
const NEXT_PASSWORD = "wax and honey, süß";
const BY_PROVIDER = "Sign in with 127.0.0.1";

const inspected = new Set();

describe("the login", () => {
  before(() => startProvider(SITE));
  after(() => browser.close());
  for (const { name, isAdmin, width } of PERSONAS) {
    it(`takes and changes the password of ${name}`, () =>
      visit(ADDRESS, (page) => usesPassword(page, isAdmin), { width }));
  }
  for (const { width } of PERSONAS.slice(0, 2)) {
    it(`goes through the identity provider at ${width} pixels`, () =>
      visit(`${ADDRESS}#/storage`, usesProvider, { width, provider: ISSUER }));
  }
  it("refuses the answers to other sign-ins", () => visit(ADDRESS, refusesOtherAnswers, { provider: ISSUER }));
  it("presents the certificate of the Secret", presentsCertificate);
});

/** @param {Page} page @param {boolean} isAdmin */
async function usesPassword(page, isAdmin) {
  const user = isAdmin ? "owner" : "editor";
  await grant(user, isAdmin);
  await skep(`user password ${user} --password-file`, file("password", `${PASSWORD}\r\n`));
  await signIn(page, user, "not the password");
  await sees(page, "[role=alert]", "the name or the password is wrong");
  await inspectOnce(page, "sign-in", 1);
  await signIn(page, user, PASSWORD);
  await sees(page, "h1", "Overview");
  await page.reload();

  const lost = await otherSession(page, user);
  await openView(page, "Account");
  await sees(page, "tr", MARKUP);
  await inspectOnce(page, "account");
  await activate(page, "button", `Revoke a session of ${user}`);
  await activate(page, "button", "Revoke");
  await page.getByText(MARKUP).first().waitFor({ state: "detached" });
  assert.equal(await statusWith(page, lost), 401);

  const earlier = await otherSession(page, user);
  await changePassword(page);
  assert.equal(await statusWith(page, earlier), 401);
  await signOut(page);
  await signIn(page, user, NEXT_PASSWORD);
  await sees(page, "h1", "Overview");
  await skep(`user remove ${user}`);
  await sees(page, ".gate [role=alert]", "was revoked");
}

/** @param {Page} page */
async function changePassword(page) {
  await activate(page, "button", "Change password");
  await enter(page, "Current password", PASSWORD);
  await enter(page, "New password", NEXT_PASSWORD);
  await enter(page, "New password again", NEXT_PASSWORD);
  await inspectOnce(page, "password");
  await activate(page, "button", "Change password");
  await sees(page, "[role=status]", "The password is changed.");
}

/** @param {Page} page */
async function usesProvider(page) {
  await grant("ann@example.com");
  await activate(page, "button", BY_PROVIDER);
  await sees(page, "h1", "Storage");
  assert.equal(page.url(), `${ADDRESS}#/storage`);
  const { user, method, created, expires } = (await read("user sessions")).at(-1);
  assert.deepEqual(
    [user, method, Math.round((Date.parse(expires) - Date.parse(created)) / 86_400_000)],
    ["ann@example.com", "oidc", 30],
  );
  await signOut(page);
}

/** @param {Page} page */
async function refusesOtherAnswers(page) {
  await page.goto(`${ADDRESS}?code=unasked&state=unasked`);
  await sees(page, "[role=alert]", "did not begin in this tab");
  for (const [claim, reason] of Object.entries({ nonce: "another sign-in", aud: "audience", iss: "another sign-in" })) {
    overrides.claims = { [claim]: "other" };
    await activate(page, "button", BY_PROVIDER);
    await sees(page, "[role=alert]", reason);
  }
  assert.equal(await page.evaluate(() => localStorage.length), 0);
}

async function presentsCertificate() {
  const handshake = async () => {
    const socket = connect({ host: "127.0.0.1", port: 8443, ca: readFileSync(`${SITE}/tls.crt`) });
    await once(socket, "secureConnect");
    socket.destroy();
  };
  await assert.rejects(handshake, /certificate/);
  await skep(`create secret tls dashboard-tls -n kube-system --cert ${SITE}/tls.crt --key ${SITE}/tls.key`);
  await handshake();
  await skep("delete secret dashboard-tls -n kube-system");
}

/** @param {Page} page @param {string} user @param {string} password */
async function signIn(page, user, password) {
  await sees(page, "button", BY_PROVIDER);
  await enter(page, "Name", user);
  await enter(page, "Password", password);
  await activate(page, "button", "Sign in");
}

/** @param {Page} page */
async function signOut(page) {
  const token = await page.evaluate(() => localStorage.getItem("skep-token") ?? "");
  assert.equal(await statusWith(page, token), 200);
  if (await page.getByRole("button", { name: "Menu" }).isVisible()) {
    await activate(page, "button", "Menu");
    await inspectOnce(page, "menu");
  }
  await activate(page, "button", "Sign out");
  await sees(page, "h1", "Sign in");
  assert.equal(await statusWith(page, token), 401);
}

/** @param {Page} page @param {string} user @returns {Promise<string>} */
async function otherSession(page, user) {
  const options = { data: { user, password: PASSWORD }, headers: { "user-agent": MARKUP } };
  const { token } = await (await page.request.post(`${ADDRESS}api/session/password`, options)).json();
  assert.equal(await statusWith(page, token), 200);
  return token;
}

/** @param {Page} page @param {string} token */
async function statusWith(page, token) {
  return (await page.request.get(`${ADDRESS}api/account`, { headers: { authorization: `Bearer ${token}` } })).status();
}

/** These views are the same for every persona. @type {typeof inspect} */
async function inspectOnce(page, name, errors) {
  if (!inspected.has(name)) await inspect(page, name, errors);
  inspected.add(name);
}
