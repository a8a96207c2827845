//! Fields that the kinds which run pods have in common: pod template, selector, and the config maps and secrets in use.

use std::borrow::Cow;

use crate::{Container, Kind, LabelSelector, Object, PodSpec, PodTemplateSpec, Volume};

/// Where the template is in most kinds.
const TEMPLATE: &str = "spec.template";

impl Object {
    /// The template of a workload's pods, and its path in the document; `None` for other kinds.
    pub fn pod_template(&self) -> Option<(&PodTemplateSpec, &'static str)> {
        match self {
            Self::ReplicationController(controller) => Some((&controller.spec.template, TEMPLATE)),
            Self::ReplicaSet(set) => Some((&set.spec.template, TEMPLATE)),
            Self::Deployment(deployment) => Some((&deployment.spec.template, TEMPLATE)),
            Self::StatefulSet(set) => Some((&set.spec.template, TEMPLATE)),
            Self::DaemonSet(set) => Some((&set.spec.template, TEMPLATE)),
            Self::Job(job) => Some((&job.spec.template, TEMPLATE)),
            Self::CronJob(cron_job) => Some((
                &cron_job.spec.job_template.spec.template,
                "spec.jobTemplate.spec.template",
            )),
            _ => None,
        }
    }

    /// The spec of a pod or of a workload's template, and its path in the document; `None` for other kinds.
    pub fn pod_spec(&self) -> Option<(&PodSpec, &'static str)> {
        Some(match self {
            Self::Pod(pod) => (&pod.spec, "spec"),
            Self::CronJob(_) => (
                &self.pod_template()?.0.spec,
                "spec.jobTemplate.spec.template.spec",
            ),
            _ => (&self.pod_template()?.0.spec, "spec.template.spec"),
        })
    }

    /// As [`Self::pod_template`].
    pub fn pod_template_mut(&mut self) -> Option<&mut PodTemplateSpec> {
        Some(match self {
            Self::ReplicationController(controller) => &mut controller.spec.template,
            Self::ReplicaSet(set) => &mut set.spec.template,
            Self::Deployment(deployment) => &mut deployment.spec.template,
            Self::StatefulSet(set) => &mut set.spec.template,
            Self::DaemonSet(set) => &mut set.spec.template,
            Self::Job(job) => &mut job.spec.template,
            Self::CronJob(cron_job) => &mut cron_job.spec.job_template.spec.template,
            _ => return None,
        })
    }

    /// As [`Self::pod_spec`]. Copies the spec if it is shared.
    pub fn pod_spec_mut(&mut self) -> Option<&mut PodSpec> {
        match self {
            Self::Pod(pod) => Some(&mut pod.spec),
            other => Some(&mut other.pod_template_mut()?.spec),
        }
    }

    /// Selects a workload's pods; `None` for other kinds, and for jobs that find their pods by themselves.
    pub fn pod_selector(&self) -> Option<Cow<'_, LabelSelector>> {
        Some(Cow::Borrowed(match self {
            Self::ReplicationController(controller) => {
                return Some(Cow::Owned(controller.spec.label_selector()));
            }
            Self::ReplicaSet(set) => &set.spec.selector,
            Self::Deployment(deployment) => &deployment.spec.selector,
            Self::StatefulSet(set) => &set.spec.selector,
            Self::DaemonSet(set) => &set.spec.selector,
            Self::Job(job) if job.spec.has_manual_selector() => &job.spec.selector,
            _ => return None,
        }))
    }
}

impl Container {
    /// The config maps and secrets that its variables come from.
    pub fn config_sources(&self) -> impl Iterator<Item = (Kind, &str)> {
        let whole = self.env_from.iter().flat_map(|source| {
            sources(
                source.config_map_ref.as_ref().map(|map| &map.name),
                source.secret_ref.as_ref().map(|secret| &secret.name),
            )
        });
        let keys = self
            .env
            .iter()
            .filter_map(|variable| variable.value_from.as_ref());
        whole.chain(keys.flat_map(|source| {
            sources(
                source.config_map_key_ref.as_ref().map(|map| &map.name),
                source.secret_key_ref.as_ref().map(|secret| &secret.name),
            )
        }))
    }
}

impl Volume {
    /// True if the node writes its files from objects of the API; containers can only read them.
    pub fn is_generated(&self) -> bool {
        self.config_map.is_some()
            || self.secret.is_some()
            || self.projected.is_some()
            || self.downward_api.is_some()
    }

    /// The config maps and secrets that its files come from.
    pub fn config_sources(&self) -> impl Iterator<Item = (Kind, &str)> {
        let own = sources(
            self.config_map.as_ref().map(|map| &map.name),
            self.secret.as_ref().map(|secret| &secret.secret_name),
        );
        let projected = self.projected.iter().flat_map(|projected| &projected.sources);
        own.chain(projected.flat_map(|source| {
            sources(
                source.config_map.as_ref().map(|map| &map.name),
                source.secret.as_ref().map(|secret| &secret.name),
            )
        }))
    }
}

fn sources<'a>(
    config_map: Option<&'a String>,
    secret: Option<&'a String>,
) -> impl Iterator<Item = (Kind, &'a str)> {
    let both = [(Kind::ConfigMap, config_map), (Kind::Secret, secret)].into_iter();
    both.filter_map(|(kind, name)| Some((kind, name?.as_str())))
}
