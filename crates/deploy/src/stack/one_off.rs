//! One-off pods: a service's container with another command, on its networks and volumes but not behind its names.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail};
use serde_json::{Value, json};
use skep_api::{
    Kind, Pod,
    merge::merge_patch,
    stack::{CONTAINER_OPTIONS, ContainerOptions, Lifetime, Restart, SERVICE},
    well_known::OF_JOB,
};
use skep_client::{
    ResourceId, live, reads,
    writes::{self, request_id, write_options},
};
use skep_deploy_compose::NO_ENTRYPOINT;
use skep_proto::Validation;

use super::{Services, inventory::Item, run_state::STOPPED};
use crate::untyped::items;

/// Pod label, instead of [`SERVICE`]: the random end of a one-off pod's name.
pub(super) const ONE_OFF: &str = "skep.io/one-off";

/// How a one-off pod differs from those of its service.
#[derive(Clone, Debug, Default)]
pub struct OneOff {
    /// If empty, the service's command; none after another `entrypoint`.
    pub command: Vec<String>,
    /// Takes the place of the service's and the image's.
    pub entrypoint: Option<Vec<String>>,
    /// Further variables.
    pub env: Vec<(String, String)>,
    /// Takes the place of the service's.
    pub working_dir: Option<String>,
    /// A client will attach, and send input.
    pub stdin: bool,
    /// The container has a terminal.
    pub tty: bool,
    /// Neither starts the service's dependencies nor waits for them.
    pub no_deps: bool,
}

impl Services<'_> {
    /// Creates a one-off pod. It is deleted with the service's workload, at the latest.
    ///
    /// # Errors
    /// If the service is unknown or has no network of its own, or the server refuses.
    pub async fn run(&self, name: &str, one_off: &OneOff) -> anyhow::Result<Pod> {
        let service = self.get(name)?;
        let workload = &service.workload;
        if service.name() != workload.id.name {
            let host = &workload.id.name;
            let stack = self.stack;
            bail!(
                "service {name} uses the network of {host}, which a further pod cannot join: use `skep stack exec {stack} {name}`"
            );
        }
        let pod = one_off.pod(workload, &request_id()[..6])?;
        if !one_off.no_deps {
            self.start_dependencies(&[service]).await?;
        }
        // The policy is in place before the pod, and then goes with it.
        let policy = reads::find(
            self.ctx,
            &ResourceId::new(Kind::NetworkPolicy, self.stack, &workload.id.name),
        )
        .await?;
        let policy = match policy {
            Some(policy) => Some(self.create(policy_for(&pod, &policy)).await?),
            None => None,
        };
        let pod = self.create(pod).await;
        match (&pod, policy) {
            (Ok(pod), Some(policy)) => {
                let owned = json!({"metadata": {"ownerReferences": owners(pod)}});
                live::merge(self.ctx, &policy.id, "", owned).await?;
            }
            (Err(_), Some(policy)) => policy.delete(self.ctx).await?,
            (_, None) => {}
        }
        live::typed(pod?.object)
    }

    async fn create(&self, object: Value) -> anyhow::Result<Item> {
        let options = write_options(Validation::Strict, false);
        Item::new(writes::create(self.ctx, object, options).await?.object)
    }
}

impl OneOff {
    fn pod(&self, workload: &Item, suffix: &str) -> anyhow::Result<Value> {
        let name = &workload.id.name;
        let template = &workload.object["spec"]["template"];
        let container = items(&template["spec"]["containers"]).find(|container| container["name"] == *name);
        let container = container.with_context(|| format!("{} has no container {name}", workload.id))?;
        let mut labels = template["metadata"]["labels"]
            .as_object()
            .cloned()
            .unwrap_or_default();
        labels.retain(|key, _| {
            key != SERVICE && !key.starts_with("name.skep.io/") && !OF_JOB.contains(&key.as_str())
        });
        labels.insert(ONE_OFF.to_owned(), suffix.into());
        let annotations = &template["metadata"]["annotations"];
        let pod = json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"labels": labels, "annotations": annotations},
            "spec": template["spec"],
        });
        let mut changes = json!({
            "metadata": {
                "name": format!("{name}-run-{suffix}"),
                "namespace": workload.id.namespace,
                "ownerReferences": owners(workload),
                "annotations": {CONTAINER_OPTIONS: options(&annotations[CONTAINER_OPTIONS], name)},
            },
            "spec": {
                "containers": [self.container(container, workload.annotation(NO_ENTRYPOINT).is_some())?],
                "restartPolicy": "Never",
                "nodeSelector": {STOPPED: null},
                // The pod is no replica, so the limits on replicas do not hold for it.
                "affinity": {"podAntiAffinity": null},
                "topologySpreadConstraints": null,
            },
        });
        if self.no_deps {
            changes["spec"]["schedulingGates"] = Value::Null;
        }
        Ok(merge_patch(&pod, &changes))
    }

    fn container(&self, original: &Value, has_no_entrypoint: bool) -> anyhow::Result<Value> {
        let is_kept = |variable: &&Value| self.env.iter().all(|(name, _)| variable["name"] != *name);
        let added = self
            .env
            .iter()
            .map(|(name, value)| json!({"name": name, "value": escape(value)}));
        let mut changes = json!({
            "env": items(&original["env"]).filter(is_kept).cloned().chain(added).collect::<Value>(),
            "ports": null,
            "startupProbe": null,
            "readinessProbe": null,
            "livenessProbe": null,
            "stdin": self.stdin,
            // The end of piped input has to reach the command.
            "stdinOnce": self.stdin && !self.tty,
            "tty": self.tty,
        });
        let words = |words: &[String]| words.iter().map(|word| escape(word)).collect::<Value>();
        let command = words(&self.command);
        match (self.entrypoint.as_deref(), self.command.is_empty()) {
            (None, true) => {}
            (Some([]), true) => bail!("the entry point is empty, so there is nothing to run: add a command"),
            (None, false) if !has_no_entrypoint => changes["args"] = command,
            (None | Some([]), false) => (changes["command"], changes["args"]) = (command, Value::Null),
            (Some(entrypoint), _) => (changes["command"], changes["args"]) = (words(entrypoint), command),
        }
        if let Some(directory) = &self.working_dir {
            changes["workingDir"] = json!(directory);
        }
        Ok(merge_patch(original, &changes))
    }
}

/// Keeps the agent from expanding `$(NAME)`.
fn escape(text: &str) -> String {
    text.replace('$', "$$")
}

/// The annotation for one run of a container: no health check, and no data beyond the pod.
fn options(annotation: &Value, container: &str) -> Option<String> {
    let mut all: BTreeMap<String, ContainerOptions> = serde_json::from_str(annotation.as_str()?).ok()?;
    let options = ContainerOptions {
        restart: Restart::default(),
        image_health: None,
        image_volumes: Lifetime::Pod,
        ..all.remove(container)?
    };
    Some(json!({container: options}).to_string())
}

/// The service's policy, without the rules for its published ports.
fn policy_for(pod: &Value, policy: &Value) -> Value {
    let metadata = &pod["metadata"];
    let mut spec = policy["spec"].clone();
    spec["podSelector"] = json!({"matchLabels": {ONE_OFF: metadata["labels"][ONE_OFF]}});
    spec["ingress"] = items(&spec["ingress"])
        .filter(|rule| rule["from"].is_array())
        .cloned()
        .collect();
    json!({
        "apiVersion": policy["apiVersion"],
        "kind": policy["kind"],
        "metadata": {"name": metadata["name"], "namespace": metadata["namespace"]},
        "spec": spec,
    })
}

/// An owner that is no controller: it takes its dependents along, but does not manage them.
fn owners(owner: &Item) -> Value {
    let object = &owner.object;
    json!([{
        "apiVersion": object["apiVersion"],
        "kind": object["kind"],
        "name": owner.id.name,
        "uid": object["metadata"]["uid"],
        "blockOwnerDeletion": true,
    }])
}
