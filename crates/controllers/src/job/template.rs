//! Makes pods from a job's template.

use skep_api::{
    Container, EnvVar, EnvVarSource, Job, Kind, ObjectFieldSelector, ObjectMeta, OwnerReference, Pod,
    well_known,
};

use super::indexes::Indexes;

const INDEX_VARIABLE: &str = "JOB_COMPLETION_INDEX";

/// Pod annotations under `backoffLimitPerIndex`: the earlier failures of the pod's index that count, and those that do not.
const FAILURE_COUNT: &str = "batch.kubernetes.io/job-index-failure-count";
const IGNORED_FAILURE_COUNT: &str = "batch.kubernetes.io/job-index-ignored-failure-count";

/// A pod of the job, without a name and an index.
pub(super) fn pod(job: &Job) -> Pod {
    let template = &job.spec.template;
    let mut labels = template.metadata.labels.clone();
    labels.extend(job.generated_labels());
    let mut finalizers = template.metadata.finalizers.clone();
    finalizers.push(well_known::JOB_TRACKING.to_owned());
    let metadata = ObjectMeta {
        generate_name: format!("{}-", job.metadata.name),
        namespace: job.metadata.namespace.clone(),
        labels,
        annotations: template.metadata.annotations.clone(),
        finalizers,
        owner_references: vec![OwnerReference::controller_of(Kind::Job, &job.metadata)],
        ..ObjectMeta::default()
    };
    let mut spec = template.spec.clone();
    if job.spec.is_indexed() {
        let spec = &mut *spec;
        let containers = spec.init_containers.iter_mut().chain(&mut spec.containers);
        containers.for_each(expose_index);
    }
    Pod {
        metadata,
        spec,
        ..Pod::default()
    }
}

/// The variable comes first, so that others can refer to it.
fn expose_index(container: &mut Container) {
    if container
        .env
        .iter()
        .any(|variable| variable.name == INDEX_VARIABLE)
    {
        return;
    }
    let field_ref = ObjectFieldSelector {
        api_version: "v1".to_owned(),
        field_path: format!("metadata.labels['{}']", well_known::COMPLETION_INDEX),
    };
    let variable = EnvVar {
        name: INDEX_VARIABLE.to_owned(),
        value_from: Some(Box::new(EnvVarSource {
            field_ref: Some(field_ref),
            ..EnvVarSource::default()
        })),
        ..EnvVar::default()
    };
    container.env.insert(0, variable);
}

/// The same pod with its name, and its completion index if it has one.
pub(super) fn named(job: &Job, pod: &Pod, name: String, index: Option<i32>, indexes: &Indexes) -> Pod {
    let mut pod = pod.clone();
    pod.metadata.name = name;
    if let Some(index) = index {
        let key = well_known::COMPLETION_INDEX.to_owned();
        pod.metadata.annotations.insert(key.clone(), index.to_string());
        pod.metadata.labels.insert(key, index.to_string());
        pod.spec.hostname = format!("{}-{index}", job.metadata.name);
        pod.metadata.generate_name = format!("{}-", pod.spec.hostname);
    }
    if let Some(index) = index.filter(|_| job.spec.backoff_limit_per_index.is_some()) {
        let annotations = &mut pod.metadata.annotations;
        annotations.insert(
            FAILURE_COUNT.to_owned(),
            indexes.retried.get(&index).unwrap_or(&0).to_string(),
        );
        if let Some(count) = indexes.ignored.get(&index) {
            annotations.insert(IGNORED_FAILURE_COUNT.to_owned(), count.to_string());
        }
    }
    pod
}
