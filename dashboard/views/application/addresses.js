// Links to an application: the Ingresses and routers of Traefik that lead to it, and its published TCP ports.

/** @import { Application, Ingress, PublishingPod, Service } from "../../operations/types.js" */
/** @import { ApiObject } from "../../types.js" */
import { h } from "../../dom.js";
import { card, muted } from "../../widgets.js";
import { isStack, listIn, objectsOf } from "./model.js";

/** @typedef {[url: string, target: string]} Address */

/** A published range may have thousands of ports. */
const ADDRESSES_MAX = 20;
const TLS_PORTS = [443, 8443, 9443];

/** Nothing if there is no address. @param {Application} application @param {ApiObject[]} objects its pods */
export async function addressCard(application, objects) {
  const pods = /** @type {PublishingPod[]} */ (objects);
  /** @type {Service[]} */
  const services = await objectsOf(application, "Service");
  /** @type {Ingress[]} */
  const ingresses = await listIn(
    "Ingress",
    services.map(({ metadata }) => metadata),
  );
  const node = pods.find(({ status }) => status?.hostIP)?.status?.hostIP ?? location.hostname;
  const routed = ingresses.flatMap((ingress) => {
    const near = services.filter(({ metadata }) => metadata.namespace === ingress.metadata.namespace);
    return ofIngress(ingress, node).filter(
      ([, target]) => isStack(application) || near.some(({ metadata }) => metadata.name === target),
    );
  });
  const all = new Map([
    ...routed,
    ...services.flatMap((service) => ofService(service, node)),
    ...pods.flatMap(ofPod),
    ...pods.flatMap(ofTraefik),
  ]);
  const lines = [...all].slice(0, ADDRESSES_MAX).map(([url, target]) => {
    const address = url.includes("*")
      ? url
      : h("a", { class: "address", href: url, target: "_blank", rel: "noreferrer" }, url);
    return h("div", { class: "controls" }, address, muted(target));
  });
  return (
    all.size > 0 && card("Addresses", lines, all.size > ADDRESSES_MAX && muted(`and ${all.size - ADDRESSES_MAX} more`))
  );
}

/** @param {Ingress} ingress @param {string} node @returns {Address[]} */
function ofIngress({ spec, status }, node) {
  const secured = (spec.tls ?? []).flatMap(({ hosts }) => hosts ?? ["*"]);
  return (spec.rules ?? []).flatMap(({ host = balancerOf(status) ?? node, http }) => {
    const isSecure = [host, host.replace(/^[^.]+/, "*"), "*"].some((name) => secured.includes(name));
    return (http?.paths ?? []).map(({ path = "/", backend }) => {
      // A pattern is cut where it stops being a literal path.
      const literal = /^\/[\w/-]*(\.\w+$)?/.exec(path)?.[0] ?? "/";
      return /** @type {Address} */ ([origin(isSecure, host) + literal, backend.service?.name ?? ""]);
    });
  });
}

/** @param {Service} service @param {string} node @returns {Address[]} */
function ofService({ metadata, spec, status }, node) {
  const balancer = balancerOf(status);
  const published = (spec.ports ?? []).filter((port) => isTcp(port) && (balancer || port.nodePort));
  return published.map(({ port, nodePort, targetPort }) => {
    const isSecure = TLS_PORTS.some((usual) => usual === port || usual === targetPort);
    return [
      `${origin(isSecure, balancer ?? node)}:${balancer ? port : nodePort}/`,
      metadata.labels?.["skep.io/service"] ?? metadata.name,
    ];
  });
}

/** The hosts in a service's labels, which are annotations of its pods. @param {PublishingPod} pod @returns {Address[]} */
function ofTraefik({ metadata: { annotations = {} } }) {
  if (annotations["traefik.enable"] === "false") return [];
  return Object.entries(annotations).flatMap(([key, rule]) => {
    const [, prefix, router] = /^(traefik\.http\.routers\.([^.]+))\.rule$/.exec(key) ?? [];
    if (!router) return [];
    const hasTls = Object.entries(annotations).some(
      ([name, value]) => name.startsWith(`${prefix}.tls`) && value !== "false",
    );
    const isSecure = hasTls || /websecure|https/.test(annotations[`${prefix}.entrypoints`] ?? "");
    const hosts = [...rule.matchAll(/(?<!!)Host\([`"]([\w.-]+)[`"]/g)];
    return hosts.map(([, host]) => /** @type {Address} */ ([`${origin(isSecure, host)}/`, router]));
  });
}

/** @param {PublishingPod} pod @returns {Address[]} */
function ofPod({ spec, status: { hostIP: node } = {} }) {
  if (!node) return [];
  return spec.containers.flatMap(({ name, ports = [] }) =>
    ports
      .filter((port) => isTcp(port) && port.hostPort)
      .map(({ containerPort, hostPort, hostIP = "::" }) => {
        const host = ["::", "0.0.0.0"].includes(hostIP) ? node : hostIP;
        return /** @type {Address} */ ([`${origin(TLS_PORTS.includes(containerPort), host)}:${hostPort}/`, name]);
      }),
  );
}

/** @param {Service["status"]} status */
function balancerOf(status) {
  const [first] = status?.loadBalancer?.ingress ?? [];
  return first?.ip ?? first?.hostname;
}

/** @param {{protocol?: string}} port */
function isTcp({ protocol = "TCP" }) {
  return protocol === "TCP";
}

/** @param {boolean} isSecure @param {string} host */
function origin(isSecure, host) {
  return `${isSecure ? "https" : "http"}://${/^[^[]*:/.test(host) ? `[${host}]` : host}`;
}
