//! Services that version 0.4 or an earlier one has deployed. Their pods keep nothing outside the volumes of their file, and
//! today's conversion would replace every one of them. So they stay as they are until their file changes.

use serde_json::{Value, json};
use skep_api::{
    DnsPolicy, FromValue, Kind, PodTemplateSpec,
    admit::{self, Validation},
    stack::{CONTAINER_OPTIONS, NETWORK_OPTIONS, STAYS_WITH, anonymous_claim},
    well_known::OF_JOB,
};
use skep_client::Context;
use skep_deploy_compose::Stack;

use super::{Survey, inventory::Item, run_state::STOPPED};
use crate::{
    rollout::RESTARTED_AT,
    untyped::{items, text},
};

impl Survey {
    /// Chooses the workloads of an earlier version that keep their pods. `plain` converts the project without regard to the
    /// cluster, as those versions did; `None` keeps none.
    pub fn keep_unchanged(&mut self, ctx: &Context, plain: impl FnOnce() -> Option<Stack>) {
        if self.earlier.is_empty() {
            return;
        }
        let objects = plain().into_iter().flat_map(|stack| stack.objects);
        let wanted: Vec<Item> = objects.filter_map(|object| Item::new(object).ok()).collect();
        self.earlier.retain(|old| {
            wanted
                .iter()
                .any(|new| new.id == old.id && is_unchanged(old, new))
        });
        let names: Vec<&str> = self.earlier.iter().map(|old| old.id.name.as_str()).collect();
        for name in &names {
            if let Some(service) = self.site.services.get_mut(*name) {
                service.always_restarts = false;
            }
        }
        if !names.is_empty() {
            ctx.warn(format_args!(
                "left as an earlier skep deployed them: {}. They may move away from their paths, and what they have outside volumes ends with their containers: save that, and deploy with --renew",
                names.join(", ")
            ));
        }
    }

    /// Gives a wanted workload the pods that it is to keep. Nothing of a Job can be changed, so that becomes the existing one.
    pub(super) fn restore(&self, wanted: &mut Item) {
        let Some(old) = self.earlier.iter().find(|old| old.id == wanted.id) else {
            return;
        };
        if old.id.kind == Kind::Job {
            wanted.clone_from(old);
        } else {
            wanted.copy_template(old);
        }
    }
}

fn is_unchanged(old: &Item, new: &Item) -> bool {
    let Ok(decoded) = admit::decode(new.object.clone(), Validation::Strict) else {
        return false;
    };
    let old_spec = &old.object["spec"];
    let new_spec = &json!(decoded.object)["spec"];
    let counts = ["completions", "parallelism", "backoffLimit"];
    (old.id.kind != Kind::Job || counts.iter().all(|key| old_spec[key] == new_spec[key]))
        && normalized(&old_spec["template"]).is_some_and(|old| Some(old) == normalized(&new_spec["template"]))
}

/// A template without the parts in which the versions differ for one file.
fn normalized(template: &Value) -> Option<Value> {
    let mut template = PodTemplateSpec::from_value(template.clone()).ok()?;
    let meta = &mut template.metadata;
    let spec = &mut template.spec;
    meta.annotations.retain(|key, _| {
        ![CONTAINER_OPTIONS, NETWORK_OPTIONS, STAYS_WITH, RESTARTED_AT].contains(&key.as_str())
    });
    meta.labels.retain(|key, _| !OF_JOB.contains(&key.as_str()));
    // A network has a second label if the project's name has a `_`, and `dns` was ignored.
    meta.labels = meta
        .labels
        .iter()
        .map(|(key, value)| (key.replace('_', "-"), value.clone()))
        .collect();
    spec.dns_policy = DnsPolicy::default();
    spec.dns_config.get_or_insert_default().nameservers.clear();
    spec.automount_service_account_token = None;
    spec.node_selector.remove(STOPPED);
    let volumes = json!(std::mem::take(&mut spec.volumes));
    let mut mounts = Vec::new();
    for container in &mut spec.containers {
        container.readiness_probe = container
            .liveness_probe
            .take()
            .or(container.readiness_probe.take());
        if let Some(probe) = &mut container.startup_probe {
            probe.failure_threshold = 0;
        }
        for mut mount in std::mem::take(&mut container.volume_mounts) {
            let name = std::mem::take(&mut mount.name);
            let mut source = items(&volumes).find(|volume| volume["name"] == name)?.clone();
            let is_anonymous = source["emptyDir"] == json!({})
                || text(&source["persistentVolumeClaim"]["claimName"])
                    == anonymous_claim(&container.name, &mount.mount_path);
            source["name"].take();
            if let Some(Value::Array(files)) = source.pointer_mut("/secret/items") {
                // Private files were readable for all.
                files
                    .iter_mut()
                    .filter(|file| text(&file["key"]).starts_with("file-"))
                    .for_each(|file| drop(file["mode"].take()));
            }
            mounts.extend((!is_anonymous).then(|| json!([mount, source])));
        }
    }
    Some(json!([template, mounts]))
}
