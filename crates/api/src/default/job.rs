//! Defaults of jobs and cron jobs.

use super::workload;
use crate::{CronJob, Job, JobSpec, LabelSelector, StringMap, path::Path, well_known};

/// Failures after which a job fails.
const BACKOFF_LIMIT: i32 = 6;

pub(crate) fn job(job: &mut Job, warnings: &mut Vec<String>) {
    super::of_job(&mut job.spec);
    spec(&mut job.spec, &Path::ROOT.field("spec"), warnings);
}

pub(crate) fn cron_job(cron_job: &mut CronJob, warnings: &mut Vec<String>) {
    let path = Path::ROOT.field("spec");
    let path = path.field("jobTemplate");
    spec(
        &mut cron_job.spec.job_template.spec,
        &path.field("spec"),
        warnings,
    );
}

pub(super) fn counts(spec: &mut JobSpec) {
    if spec.parallelism.is_none() {
        spec.parallelism = Some(1);
        spec.completions.get_or_insert(1);
    }
    let limit = match spec.backoff_limit_per_index {
        Some(_) => i32::MAX,
        None => BACKOFF_LIMIT,
    };
    spec.backoff_limit.get_or_insert(limit);
}

fn spec(spec: &mut JobSpec, path: &Path<'_>, warnings: &mut Vec<String>) {
    forget_generated(spec);
    workload::template_at(&mut spec.template, &spec.selector, path, warnings);
}

/// Removes the selector and labels that a Kubernetes server gives to a job: they are about that one job.
fn forget_generated(spec: &mut JobSpec) {
    let generated = |labels: &StringMap| {
        let mut keys = labels.keys();
        keys.all(|key| well_known::OF_JOB.contains(&key.as_str()))
    };
    let LabelSelector {
        match_labels,
        match_expressions,
    } = &spec.selector;
    if spec.has_manual_selector()
        || match_labels.is_empty()
        || !match_expressions.is_empty()
        || !generated(match_labels)
    {
        return;
    }
    spec.selector = LabelSelector::default();
    let labels = &mut spec.template.metadata.labels;
    labels.retain(|key, _| !well_known::OF_JOB.contains(&key.as_str()));
}
