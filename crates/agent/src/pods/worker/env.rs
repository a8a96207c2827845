//! Resolves a container's variables from the node's objects, and from files in its pod's volumes.

use std::sync::Arc;

use skep_agent_node::spec::{
    Facts, Sources,
    env::{self, Env, EnvError},
};
use skep_agent_runtime::blocking::blocking;
use skep_api::{ConfigMap, Container, FileKeySelector, Secret};

use super::job::Job;

struct WithFiles<'a>(&'a Job);

impl Sources for WithFiles<'_> {
    fn config_map(&self, namespace: &str, name: &str) -> Option<Arc<ConfigMap>> {
        self.0.executor.objects.config_map(namespace, name)
    }

    fn secret(&self, namespace: &str, name: &str) -> Option<Arc<Secret>> {
        self.0.executor.objects.secret(namespace, name)
    }

    fn file_variable(&self, selector: &FileKeySelector) -> Result<Option<String>, String> {
        self.0
            .executor
            .volumes
            .file_variable(&self.0.desired.pod, selector)
    }
}

pub(super) async fn resolve(job: &Job, container: &Container, facts: Facts) -> Result<Env, EnvError> {
    let mut sources = container.env.iter().filter_map(|var| var.value_from.as_ref());
    if sources.all(|source| source.file_key_ref.is_none()) {
        return env::resolve(&job.desired.pod, container, &*job.executor.objects, &facts);
    }
    let job = job.clone();
    let container = container.clone();
    blocking(move || env::resolve(&job.desired.pod, &container, &WithFiles(&job), &facts)).await
}
