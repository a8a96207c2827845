// Deletes an object, after a question that names the data that goes with it.

/** @import { ApiObject } from "./types.js" */
import { pathOf, referenceTo, resourceOf, send } from "./api.js";
import { h } from "./dom.js";
import { messageOf } from "./format.js";
import { confirmationField, dialog, notify } from "./forms.js";
import { href, prose } from "./widgets.js";

const OF_WORKLOAD = "Its pods are stopped, and lose their logs and the files that are in no persistent volume.";

/** By the id of the resource. @type {Record<string, string>} */
const CONSEQUENCES = {
  pods: "The pod is stopped, and loses its logs and the files that are in no persistent volume. It is replaced only if a workload owns it.",
  "deployments.apps": OF_WORKLOAD,
  "statefulsets.apps": OF_WORKLOAD,
  "daemonsets.apps": OF_WORKLOAD,
  "replicasets.apps": OF_WORKLOAD,
  "jobs.batch": OF_WORKLOAD,
  "cronjobs.batch": OF_WORKLOAD,
  secrets: "Its values are lost.",
  persistentvolumeclaims: "It goes as soon as no pod uses it.",
  namespaces: "Everything in the namespace is deleted, including its Secrets.",
  nodes: "The machine keeps its certificate and its data. `skep node remove` takes it out of the cluster for good.",
  "applications.skep.io": "Only the record and its earlier releases are deleted. Its workloads keep running.",
  "customresourcedefinitions.apiextensions.k8s.io": "All objects of this kind are deleted, in every namespace.",
};

/** Their name has to be typed, also if no volume goes with them. */
const CONTAINERS = ["Namespace", "CustomResourceDefinition"];

let isAsking = false;

/** @param {ApiObject} object */
export async function confirmDeletion(object) {
  if (isAsking) return;
  isAsking = true;
  const { name, uid } = object.metadata;
  const reference = referenceTo(object);
  const { id } = resourceOf(reference);
  const address = location.hash;
  const warning = await dataWarning(object);
  isAsking = false;
  if (location.hash !== address) return;
  const content = [
    h("p", {}, prose(CONSEQUENCES[id] ?? "The objects that it owns are deleted with it.")),
    warning ? h("p", { class: "callout bad" }, warning) : h("p", {}, "No persistent volume goes with it."),
    (warning || CONTAINERS.includes(object.kind)) && confirmationField(name),
  ];
  const submit = async () => {
    await send("DELETE", pathOf(reference), { preconditions: { uid }, propagationPolicy: "Background" });
    notify(`${name} is being deleted.`);
    location.replace(href("resources", { resource: id }));
  };
  await dialog({
    title: `Delete ${object.kind.toLowerCase()}/${name}`,
    content,
    action: "Delete",
    danger: true,
    submit,
  });
}

/** Nothing if it is certain that no persistent data goes. @param {ApiObject} object */
async function dataWarning(object) {
  const { namespace = "", name } = object.metadata;
  const { group, name: resource } = resourceOf(referenceTo(object));
  try {
    /** @type {string | null} */
    const data = await send("POST", "api/operations/query", { losses: { group, resource, namespace, name } });
    return (
      data && [
        "This deletes ",
        h("strong", {}, data.replaceAll("persistentvolumeclaim/", "the volume ")),
        ". The data is erased for good, unless its reclaim policy is Retain.",
      ]
    );
  } catch (error) {
    return `Data may be erased with it. The server could not tell which: ${messageOf(error)}`;
  }
}
