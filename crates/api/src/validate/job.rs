//! Validates jobs, and which of their fields may change.

use super::{
    failure_policy::{self, RULES_MAX},
    meta::{self, same},
    pod, selector,
};
use crate::{
    Condition, IndexSet, Job, JobSpec, PodTemplateSpec, Reason, RestartPolicy, SuccessPolicy,
    SuccessPolicyRule, errors::Errors, names, path::Path,
};

/// The longest name of a job, which is a label of its pods.
const NAME_MAX: usize = 63;

/// Bounds of Indexed jobs, whose status names indexes.
const PARALLELISM_MAX: i32 = 100_000;
const FAILED_INDEXES_MAX: i32 = 100_000;

/// With more completions than this, lower bounds apply if indexes fail on their own.
const COMPLETIONS_MANY: i32 = 100_000;
const MAX_OF_MANY: i32 = 10_000;

/// Checks a job.
pub(crate) fn check(job: &Job, root: &Path<'_>, errors: &mut Errors) {
    let name = &job.metadata.name;
    let path = root.field("metadata");
    if name.len() > NAME_MAX {
        let message = format!(
            "is {} characters long, {NAME_MAX} are allowed for jobs",
            name.len()
        );
        errors.push(&path.field("name"), Reason::TooLong, message);
    }
    let path = root.field("spec");
    spec(&job.spec, &path, errors);
    let last = job.spec.completions.unwrap_or(0).saturating_sub(1);
    if job.spec.is_indexed() && last >= 0 && !name.is_empty() {
        let hostname = format!("{name}-{last}");
        if let Some(problem) = names::dns_label(&hostname) {
            let message = format!("makes the host name `{hostname}` of the last index, which {problem}");
            errors.invalid(&root.field("metadata").field("name"), message);
        }
    }
}

/// Checks the desired state of a job, which is found at `path`.
pub(super) fn spec(spec: &JobSpec, path: &Path<'_>, errors: &mut Errors) {
    for (field, number) in [
        ("parallelism", spec.parallelism),
        ("completions", spec.completions),
        ("backoffLimit", spec.backoff_limit),
        ("backoffLimitPerIndex", spec.backoff_limit_per_index),
        ("maxFailedIndexes", spec.max_failed_indexes),
        ("ttlSecondsAfterFinished", spec.ttl_seconds_after_finished),
    ] {
        meta::non_negative(number.unwrap_or(0), &path.field(field), errors);
    }
    let deadline = spec.active_deadline_seconds.unwrap_or(0);
    meta::non_negative(deadline, &path.field("activeDeadlineSeconds"), errors);
    indexes(spec, path, errors);
    managed_by(&spec.managed_by, &path.field("managedBy"), errors);
    if let Some(policy) = &spec.pod_failure_policy {
        failure_policy::check(policy, spec, path, errors);
    }
    if let Some(policy) = &spec.success_policy {
        success_policy(policy, spec, &path.field("successPolicy"), errors);
    }
    selection(spec, path, errors);
    template(&spec.template, &path.field("template"), errors);
}

fn managed_by(name: &str, path: &Path<'_>, errors: &mut Errors) {
    let (domain, rest) = name.split_once('/').unwrap_or_default();
    if !name.is_empty()
        && (names::dns_subdomain(domain).is_some() || rest.is_empty() || name.len() > NAME_MAX)
    {
        errors.invalid(
            path,
            format!(
                "must be a domain and a path such as `example.com/queue`, of at most {NAME_MAX} characters"
            ),
        );
    }
}

fn indexes(spec: &JobSpec, path: &Path<'_>, errors: &mut Errors) {
    let per_index = spec.backoff_limit_per_index.is_some();
    if spec.max_failed_indexes.is_some() && !per_index {
        let message = "is missing; maxFailedIndexes needs it";
        errors.required(&path.field("backoffLimitPerIndex"), message);
    }
    if !spec.is_indexed() {
        if per_index {
            let message = "may be set only where completionMode is Indexed";
            errors.forbidden(&path.field("backoffLimitPerIndex"), message);
        }
        return;
    }
    let Some(completions) = spec.completions else {
        let message = "is missing; an Indexed job needs the number of its indexes";
        return errors.required(&path.field("completions"), message);
    };
    let never = spec.template.spec.restart_policy == RestartPolicy::Never;
    if per_index && !never {
        let field_path = path.field("template");
        let field_path = field_path.field("spec");
        errors.invalid(
            &field_path.field("restartPolicy"),
            "must be Never where backoffLimitPerIndex is set",
        );
    }
    let many = per_index && completions > COMPLETIONS_MANY;
    if many && spec.max_failed_indexes.is_none() {
        let message = format!("is missing; jobs with more than {COMPLETIONS_MANY} completions need it");
        errors.required(&path.field("maxFailedIndexes"), message);
    }
    let bound = |max| if many { MAX_OF_MANY } else { max };
    at_most(
        spec.parallelism,
        bound(PARALLELISM_MAX),
        &path.field("parallelism"),
        errors,
    );
    let max = bound(FAILED_INDEXES_MAX).min(completions);
    at_most(
        spec.max_failed_indexes,
        max,
        &path.field("maxFailedIndexes"),
        errors,
    );
}

fn at_most(number: Option<i32>, max: i32, path: &Path<'_>, errors: &mut Errors) {
    if let Some(number) = number.filter(|number| *number > max) {
        errors.invalid(path, format!("{number} is more than {max}"));
    }
}

fn success_policy(policy: &SuccessPolicy, spec: &JobSpec, path: &Path<'_>, errors: &mut Errors) {
    if !spec.is_indexed() {
        errors.forbidden(path, "may be set only where completionMode is Indexed");
    }
    let list = path.field("rules");
    rule_count(policy.rules.len(), &list, errors);
    for (index, rule) in policy.rules.iter().enumerate() {
        success_rule(rule, spec.completions.unwrap_or(0), &list.index(index), errors);
    }
}

/// A policy has from 1 to 20 rules.
fn rule_count(count: usize, path: &Path<'_>, errors: &mut Errors) {
    if count == 0 {
        errors.required(path, "is missing; a policy needs at least one rule");
    } else if count > RULES_MAX {
        let message = format!("has {count} entries, {RULES_MAX} are allowed");
        errors.push(path, Reason::TooLong, message);
    }
}

fn success_rule(rule: &SuccessPolicyRule, completions: i32, path: &Path<'_>, errors: &mut Errors) {
    if rule.succeeded_indexes.is_empty() && rule.succeeded_count.is_none() {
        return errors.required(path, "needs succeededIndexes, succeededCount, or both");
    }
    let field_path = path.field("succeededIndexes");
    let mut counted = completions;
    match rule.succeeded_indexes.parse::<IndexSet>() {
        Err(error) => errors.invalid(&field_path, format!("`{}` {error}", rule.succeeded_indexes)),
        Ok(indexes) if indexes.last().is_some_and(|last| last >= completions) => {
            let message = format!(
                "`{indexes}` goes beyond the last index, {}",
                completions.saturating_sub(1)
            );
            errors.invalid(&field_path, message);
        }
        Ok(indexes) if !indexes.is_empty() => counted = indexes.len(),
        Ok(_) => {}
    }
    if let Some(count) = rule.succeeded_count {
        meta::between(
            count,
            0,
            i64::from(counted.max(1)),
            &path.field("succeededCount"),
            errors,
        );
    }
}

fn selection(spec: &JobSpec, path: &Path<'_>, errors: &mut Errors) {
    let field_path = path.field("selector");
    if !spec.has_manual_selector() {
        if !spec.selector.is_empty() {
            let message = "must be left out, as every job finds its own pods; manualSelector: true uses it all the same";
            errors.forbidden(&field_path, message);
        }
        return;
    }
    if spec.selector.is_empty() {
        return errors.required(&field_path, "is missing; manualSelector needs it");
    }
    selector::check(&spec.selector, &field_path, errors);
    if !spec.selector.matches(&spec.template.metadata.labels) {
        let message = format!("must match spec.selector ({})", spec.selector);
        let field_path = path.field("template");
        let field_path = field_path.field("metadata");
        errors.invalid(&field_path.field("labels"), message);
    }
}

fn template(template: &PodTemplateSpec, path: &Path<'_>, errors: &mut Errors) {
    meta::template(&template.metadata, &path.field("metadata"), errors);
    let path = path.field("spec");
    if template.spec.restart_policy == RestartPolicy::Always {
        let message = "must be Never or OnFailure: the pods of a job come to an end";
        errors.push(&path.field("restartPolicy"), Reason::NotSupported, message);
    }
    pod::spec(&template.spec, &path, errors);
}

/// Reports changes of fields that stay as they are once the job exists.
pub(crate) fn update(old: &Job, new: &Job, path: &Path<'_>, errors: &mut Errors) {
    let was = &old.spec;
    let is = &new.spec;
    // Indexed jobs may grow and shrink as a whole.
    let is_elastic = was.is_indexed() && is.completions.is_some() && is.completions == is.parallelism;
    if was.completions != is.completions && !is_elastic {
        let message = if was.is_indexed() {
            "may change only together with parallelism, to the same number"
        } else {
            "field is immutable: delete the job and create it again"
        };
        errors.immutable(&path.field("completions"), message);
    }
    same(
        &was.is_indexed(),
        &is.is_indexed(),
        &path.field("completionMode"),
        errors,
    );
    same(
        &was.has_manual_selector(),
        &is.has_manual_selector(),
        &path.field("manualSelector"),
        errors,
    );
    if was.is_managed_elsewhere() || is.is_managed_elsewhere() {
        same(&was.managed_by, &is.managed_by, &path.field("managedBy"), errors);
    }
    same(&was.selector, &is.selector, &path.field("selector"), errors);
    same(
        &was.pod_failure_policy,
        &is.pod_failure_policy,
        &path.field("podFailurePolicy"),
        errors,
    );
    same(
        &was.success_policy,
        &is.success_policy,
        &path.field("successPolicy"),
        errors,
    );
    let per_index = path.field("backoffLimitPerIndex");
    same(
        &was.backoff_limit_per_index,
        &is.backoff_limit_per_index,
        &per_index,
        errors,
    );
    let allowed = if is_at_rest(old) {
        with_placement_of(&was.template, &is.template)
    } else {
        was.template.clone()
    };
    if !allowed.is_equivalent(&is.template) {
        let message = "field is immutable: delete the job and create it again; labels, placement and resources may change while the job is \
                       suspended and has no active pods";
        errors.immutable(&path.field("template"), message);
    }
}

/// True if the job is suspended, and has never started or has stopped its pods.
fn is_at_rest(job: &Job) -> bool {
    let status = &job.status;
    let has_stopped = status.active == 0 && Condition::is_true(&status.conditions, "Suspended");
    job.spec.is_suspended() && (status.start_time.is_none() || has_stopped)
}

/// The old template with the labels, placement and resources of the new one.
fn with_placement_of(old: &PodTemplateSpec, new: &PodTemplateSpec) -> PodTemplateSpec {
    let mut template = old.clone();
    template.metadata.labels.clone_from(&new.metadata.labels);
    template
        .metadata
        .annotations
        .clone_from(&new.metadata.annotations);
    let spec = &mut *template.spec;
    let wanted = &*new.spec;
    let containers = spec.containers.iter_mut().zip(&wanted.containers);
    for (old, new) in containers.chain(spec.init_containers.iter_mut().zip(&wanted.init_containers)) {
        old.resources.clone_from(&new.resources);
    }
    spec.node_selector.clone_from(&wanted.node_selector);
    spec.tolerations.clone_from(&wanted.tolerations);
    spec.scheduling_gates.clone_from(&wanted.scheduling_gates);
    let node_affinity = wanted
        .affinity
        .as_ref()
        .and_then(|affinity| affinity.node_affinity.clone());
    if node_affinity.is_some() || spec.affinity.is_some() {
        spec.affinity.get_or_insert_default().node_affinity = node_affinity;
    }
    template
}
