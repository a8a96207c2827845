//! Chooses the kind of workload for a service, and assembles it.

use serde_json::{Value as Json, json};
use skep_api::{
    Kind,
    stack::{RUNS_ONCE, Restart},
};

use super::{
    Converter, SPEC_HASH, Service,
    container::SLOT,
    discovery::Names,
    fields::{self, hash},
    output::remove_empty,
    restart,
    sharing::Pod,
    update,
};

impl Converter<'_> {
    /// Adds a pod's workload, and the objects for its network.
    pub(super) fn workload(&mut self, pod: &Pod<'_>, names: &Names<'_>) {
        let service = pod.host();
        let never_restarts = restart::stated(service.node) == Ok(Some(Restart::Never));
        let is_job = self.runs_to_completion(service)
            || never_restarts && !service.is_global() && pod.members.len() == 1;
        let template = self.template(pod, names, is_job);
        let restart = self.restart(service);
        let writes_local_volume = pod.members.iter().any(|(_, mounts)| mounts.writes_local_volume);
        let kind = self.kind(service, is_job, &template, writes_local_volume);
        let annotations = fields::annotations(&[&service.node["deploy"]["labels"]], self.report);
        let mut workload = json!({"metadata": {"annotations": annotations}, "spec": {"template": template}});
        if kind == Kind::Job {
            self.job(service, restart, &mut workload);
        } else {
            self.long_running(service, kind, restart, &mut workload);
        }
        super::hints::annotate(service, &mut workload);
        self.emit_for(service, kind, &service.name, workload);
    }

    pub(super) fn runs_to_completion(&self, service: &Service<'_>) -> bool {
        service.node["deploy"]["mode"].str().ends_with("-job") || self.dependencies.is_awaited(service)
    }

    fn kind(
        &mut self,
        service: &Service<'_>,
        is_job: bool,
        template: &Json,
        writes_local_volume: bool,
    ) -> Kind {
        let spec = &template["spec"];
        let mode = &service.node["deploy"]["mode"];
        let uses_slot = spec["containers"][0]["env"]
            .as_array()
            .into_iter()
            .flatten()
            .any(|variable| variable["name"] == SLOT);
        // A StatefulSet never runs a pod beside its replacement, but it chooses the host names itself.
        let is_stateful = writes_local_volume && !service.starts_first() && spec["hostname"].is_null();
        let kind = if is_job {
            Kind::Job
        } else if service.is_global() {
            Kind::DaemonSet
        } else if uses_slot || is_stateful {
            Kind::StatefulSet
        } else {
            Kind::Deployment
        };
        if kind == Kind::Job && mode.str().starts_with("global") {
            self.report.error(&mode.at, "a job cannot run once on each node: write `mode: replicated-job` with `placement.max_replicas_per_node: 1`");
        }
        if uses_slot && (kind != Kind::StatefulSet || service.starts_first() || !spec["hostname"].is_null()) {
            self.report.error(
                &service.node["environment"].at,
                ".Task.Slot needs a replicated, stop-first service without `hostname`: use .Task.Name",
            );
        }
        kind
    }

    fn job(&self, service: &Service<'_>, restart: Restart, job: &mut Json) {
        let spec = &mut job["spec"];
        let count = service.replicas().unwrap_or(1);
        spec["completions"] = count.into();
        spec["parallelism"] = count.into();
        spec["template"]["spec"]["restartPolicy"] = "Never".into();
        spec["backoffLimit"] = json!(match restart {
            Restart::Never => Some(0),
            Restart::OnFailure(attempts) => attempts,
            Restart::Always => service.node["deploy"]["restart_policy"]["max_attempts"].number(),
        });
        if !self.runs_to_completion(service) {
            // A drain moves the service; it does not end it.
            let disrupted = json!([{"type": "DisruptionTarget", "status": "True"}]);
            spec["podFailurePolicy"] = json!({"rules": [{"action": "Ignore", "onPodConditions": disrupted}]});
        }
        remove_empty(spec);
        job["metadata"]["annotations"][SPEC_HASH] = hash(spec).into();
        if !self.runs_to_completion(service) {
            job["metadata"]["annotations"][RUNS_ONCE] = "true".into();
        }
    }

    fn long_running(&mut self, service: &Service<'_>, kind: Kind, restart: Restart, workload: &mut Json) {
        let deploy = &service.node["deploy"];
        let spec = &mut workload["spec"];
        let policy = &deploy["restart_policy"];
        if restart == Restart::Always && policy["max_attempts"].is_set() {
            self.report
                .warn(&policy["max_attempts"].at, "ignored: add `condition: on-failure`");
        }
        if kind == Kind::DaemonSet && service.replicas().is_some() {
            self.report.error(
                &deploy["mode"].at,
                "a global service has one pod on each node: remove `replicas`",
            );
        }
        spec["selector"] = self.selector(service);
        spec["replicas"] = json!(service.replicas());
        if kind == Kind::StatefulSet {
            spec["serviceName"] = json!(service.name);
            spec["podManagementPolicy"] = "Parallel".into();
            // Swarm's slots count from 1.
            spec["ordinals"] = json!({"start": 1});
        }
        update::configure(service, kind, workload, self.report);
    }
}
