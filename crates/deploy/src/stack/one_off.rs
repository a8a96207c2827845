//! One-off pods: a service's container with another command, on its networks and volumes but not behind its names.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};
pub(super) use skep_api::marks::ONE_OFF;
use skep_api::{
    Kind, Pod,
    merge::merge_patch,
    stack::{CONTAINER_OPTIONS, ContainerOptions, IMAGE_PINS, Lifetime, Restart, SERVICE, member_name},
    well_known::OF_JOB,
};
use skep_client::{
    ResourceId,
    errors::if_permitted,
    live, reads,
    writes::{self, request_id, write_options},
};
use skep_deploy_compose::NO_ENTRYPOINT;
use skep_deploy_render::refuse_bare_ciphertext_in;
use skep_proto::Validation;

use super::{
    Services, Survey,
    inventory::{CONTENT, Item, STORAGE},
    run_state::STOPPED,
    status::Service,
};
use crate::untyped::{items, text};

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
    /// `USER[:GROUP]`, in place of the service's.
    pub user: Option<String>,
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
        let workload = &self.get(name)?.workload;
        let id = ResourceId::new(Kind::NetworkPolicy, self.stack, &workload.id.name);
        self.launch(name, workload, reads::find(self.ctx, &id).await?, one_off)
            .await
    }

    /// As [`Self::run`], from the objects of a conversion: the service need not be deployed. Creates the claims, secrets and
    /// configs that its pod lacks.
    ///
    /// # Errors
    /// As [`Self::run`], and if Compose runs the project.
    pub async fn run_converted(
        &self,
        name: &str,
        (survey, objects): (&Survey, Vec<Value>),
        one_off: &OneOff,
    ) -> anyhow::Result<Pod> {
        ensure!(
            survey.is_deployed || survey.running().is_empty(),
            "Compose or Swarm runs the project: take it over first, with `skep stack up --adopt`"
        );
        refuse_bare_ciphertext_in(&objects)?;
        let items: Vec<Item> = objects.into_iter().map(Item::new).collect::<Result<_, _>>()?;
        let runs_it = |item: &&Item| {
            item.containers()
                .iter()
                .any(|container| container.name == member_name(name))
        };
        let workload = items
            .iter()
            .find(runs_it)
            .with_context(|| format!("the files have no service {name}"))?;
        let is_used = |item: &&Item| {
            (item.is_any(&STORAGE) || item.is_any(&CONTENT)) && workload.mentions(&item.id.name)
        };
        for item in &items {
            let is_needed = is_used(&item)
                || item.is_network_definition()
                || item.id.kind == Kind::Namespace && self.all.is_empty()
                || item.is_any(&STORAGE)
                    && items
                        .iter()
                        .filter(is_used)
                        .any(|claim| claim.mentions(&item.id.name));
            if is_needed && if_permitted(reads::find(self.ctx, &item.id).await)? == Some(None) {
                self.create(item.object.clone()).await?;
            }
        }
        let policy = items
            .iter()
            .find(|item| item.id.kind == Kind::NetworkPolicy && item.id.name == workload.id.name);
        self.launch(
            name,
            workload,
            policy.map(|policy| policy.object.clone()),
            one_off,
        )
        .await
    }

    async fn launch(
        &self,
        name: &str,
        workload: &Item,
        policy: Option<Value>,
        one_off: &OneOff,
    ) -> anyhow::Result<Pod> {
        let host = &workload.id.name;
        let stack = self.stack;
        ensure!(
            member_name(name) == *host,
            "service {name} uses the network of {host}, which a further pod cannot join: use `skep stack exec {stack} {name}`"
        );
        let mut pod = one_off.pod(workload, &request_id()[..6])?;
        if let Some(deployed) = self.find(host) {
            pod["metadata"]["ownerReferences"] = owners(&deployed.workload);
        }
        // Those of --with-registry-auth are the same for the whole stack.
        let secrets = |service: &Service| {
            service
                .workload
                .object
                .pointer("/spec/template/spec/imagePullSecrets")
                .cloned()
        };
        if let Some(secrets) = self
            .all
            .iter()
            .find_map(secrets)
            .filter(|_| pod["spec"]["imagePullSecrets"].is_null())
        {
            pod["spec"]["imagePullSecrets"] = secrets;
        }
        if !one_off.no_deps {
            self.start_incomplete(self.with_dependencies(&self.awaited_by(workload)))
                .await?;
        }
        // The policy is in place before the pod, and then goes with it.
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
            (Err(_), Some(policy)) => drop(crate::execute::deletion::delete(self.ctx, &policy, false).await?),
            (_, None) => {}
        }
        live::typed(pod?.object.clone())
    }

    async fn create(&self, object: Value) -> anyhow::Result<Item> {
        let options = write_options(Validation::Strict, false);
        Ok(Item::new(
            writes::create(self.ctx, object, options).await?.object,
        )?)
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
            key != SERVICE && !key.starts_with(skep_api::marks::NAME_LABEL) && !OF_JOB.contains(&key.as_str())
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
                "annotations": {
                    CONTAINER_OPTIONS: options(&annotations[CONTAINER_OPTIONS], name, self.user.as_deref()),
                    IMAGE_PINS: workload.template_pins().or(workload.annotation(IMAGE_PINS)),
                },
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
        if let Some(user) = &self.user {
            // Numbers go where admission sees them; the agent checks names against `runAsNonRoot`.
            let ids = user
                .split(':')
                .map(str::parse)
                .collect::<Result<Vec<u32>, _>>()
                .unwrap_or_default();
            changes["securityContext"] = json!({"runAsUser": ids.first(), "runAsGroup": ids.get(1)});
        }
        Ok(merge_patch(original, &changes))
    }
}

/// Keeps the agent from expanding `$(NAME)`.
fn escape(text: &str) -> String {
    text.replace('$', "$$")
}

/// The annotation for one run of a container: no health check, and no data beyond the pod.
fn options(annotation: &Value, container: &str, user: Option<&str>) -> String {
    let mut all: BTreeMap<String, ContainerOptions> =
        serde_json::from_str(text(annotation)).unwrap_or_default();
    let own = all.remove(container).unwrap_or_default();
    let options = ContainerOptions {
        user: user.unwrap_or(&own.user).to_owned(),
        restart: Restart::default(),
        image_health: None,
        image_volumes: Lifetime::Pod,
        ..own
    };
    json!({container: options}).to_string()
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
