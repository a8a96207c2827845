// Files and objects for the tests. SITE is a directory that the server can read.

import { writeFileSync } from "node:fs";
import { skep } from "../browser/programs.js";

export const { SITE = "" } = process.env;

/** A page that took this for markup would lose the text, and break its content security policy. */
export const MARKUP = "<img src=x onerror=alert(1)>";

/** Returns its path. @param {string} name @param {string | object} content */
export function file(name, content) {
  writeFileSync(`${SITE}/${name}`, typeof content === "string" ? content : JSON.stringify(content));
  return `${SITE}/${name}`;
}

/** @param {object[]} items */
export function apply(...items) {
  return skep("apply -f", file("objects.json", { apiVersion: "v1", kind: "List", items }));
}

/** @param {string} line of `skep` */
export async function read(line) {
  return JSON.parse(await skep(`${line} -o json`));
}

/** Creates the namespace `shop`, and gives a user a role there or in the whole cluster. @param {string} user */
export function grant(user, isAdmin = false) {
  const binding = {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: isAdmin ? "ClusterRoleBinding" : "RoleBinding",
    metadata: { name: user, namespace: isAdmin ? undefined : "shop" },
    roleRef: { kind: "ClusterRole", name: isAdmin ? "cluster-admin" : "edit" },
    subjects: [{ kind: "User", name: user }],
  };
  return apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } }, binding);
}
