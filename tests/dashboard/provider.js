// An OpenID Connect provider that signs everybody in as ann@example.com. It checks the client's secret, the redirect URI and PKCE.

import { createHash, generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { text } from "node:stream/consumers";

export const ISSUER = "https://127.0.0.1:9443";

/** Replaces claims of the next ID tokens. */
export const overrides = { claims: {} };

const keys = generateKeyPairSync("rsa", { modulusLength: 2048 });

/** The parameters of each authorization, by its code. @type {Map<string, Record<string, string>>} */
const grants = new Map();

/** The discovery document is also the key set. */
const DISCOVERY = {
  issuer: ISSUER,
  authorization_endpoint: `${ISSUER}/authorize`,
  token_endpoint: `${ISSUER}/token`,
  jwks_uri: `${ISSUER}/keys`,
  keys: [keys.publicKey.export({ format: "jwk" })],
};

/** @param {string} directory with tls.crt, tls.key and secret */
export async function startProvider(directory) {
  const [cert, key, secret] = ["tls.crt", "tls.key", "secret"].map((name) =>
    readFileSync(`${directory}/${name}`, "utf8"),
  );
  const server = createServer({ cert, key }, async (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", ISSUER);
    if (pathname === "/authorize")
      return response.writeHead(302, { location: authorize(Object.fromEntries(searchParams)) }).end();
    if (pathname !== "/token") return response.end(JSON.stringify(DISCOVERY));
    const isClient = request.headers.authorization === `Basic ${btoa(`skep:${secret.trim()}`)}`;
    const fields = Object.fromEntries(new URLSearchParams(await text(request)));
    return response.end(JSON.stringify(isClient ? exchange(fields) : { error: "invalid_client" }));
  });
  await once(server.listen(Number(new URL(ISSUER).port), "127.0.0.1").unref(), "listening");
}

/** @param {Record<string, string>} parameters */
function authorize(parameters) {
  const code = randomUUID();
  grants.set(code, parameters);
  return `${parameters.redirect_uri}?${new URLSearchParams({ code, state: parameters.state })}`;
}

/** @param {Record<string, string>} fields */
function exchange({ code, code_verifier, redirect_uri }) {
  const grant = grants.get(code);
  grants.delete(code);
  const challenge = createHash("sha256").update(code_verifier).digest("base64url");
  if (grant?.code_challenge !== challenge || grant.redirect_uri !== redirect_uri) return { error: "invalid_grant" };
  const exp = Math.floor(Date.now() / 1000) + 300;
  const claims = { iss: ISSUER, aud: "skep", email: "ann@example.com", exp, nonce: grant.nonce, ...overrides.claims };
  const signed = [{ alg: "RS256" }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  return { id_token: `${signed}.${sign("sha256", Buffer.from(signed), keys.privateKey).toString("base64url")}` };
}
