//! Validates requests and limits.

use crate::{PodSpec, Quantity, ResourceList, ResourceRequirements, errors::Errors, names, path::Path};

/// Resources without a domain in their name.
const STANDARD: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];

/// The prefix of the resources of huge pages, which their size follows.
const HUGE_PAGES: &str = "hugepages-";

/// Resources that can be requested for a pod as a whole.
const OF_POD: [&str; 2] = ["cpu", "memory"];

/// Checks the pod's own requests and limits against those of its containers; and its overhead.
pub(super) fn of_pod(spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    let overhead = path.field("overhead");
    list(spec.overhead.iter(), &overhead, errors);
    let path = path.field("resources");
    requirements(&spec.resources, &path, errors);
    let requests = path.field("requests");
    let limits = path.field("limits");
    let named = spec.resources.requests.keys().map(|name| (&requests, name));
    let named = named.chain(spec.resources.limits.keys().map(|name| (&limits, name)));
    for (path, name) in named.filter(|(_, name)| !OF_POD.contains(&name.as_str())) {
        let message =
            format!("`{name}` may be stated for containers only; a pod as a whole has cpu and memory");
        errors.invalid(&path.key(name), message);
    }
    let of_containers = spec.container_requests();
    for (name, request) in &spec.resources.requests {
        if let Some(needed) = of_containers.get(name).filter(|needed| *needed > request) {
            let message = format!("{request} is less than the {needed} that its containers ask for");
            errors.invalid(&requests.key(name), message);
        }
    }
    for (name, limit) in &spec.resources.limits {
        let of_containers = spec
            .all_containers()
            .filter_map(|one| one.resources.limits.get(name));
        if let Some(more) = of_containers.max().filter(|more| *more > limit) {
            let message = format!("{limit} is less than the limit of {more} that a container has");
            errors.invalid(&limits.key(name), message);
        }
    }
}

pub(super) fn requirements(resources: &ResourceRequirements, path: &Path<'_>, errors: &mut Errors) {
    let requests = path.field("requests");
    let limits = path.field("limits");
    // A request that equals the limit was most likely derived from it: one error is enough.
    let own = |(name, request): &(&String, &Quantity)| resources.limits.get(name) != Some(*request);
    list(resources.requests.iter().filter(own), &requests, errors);
    list(resources.limits.iter(), &limits, errors);
    let names = || resources.limits.keys().chain(resources.requests.keys());
    if names().any(|name| name.starts_with(HUGE_PAGES))
        && !names().any(|name| OF_POD.contains(&name.as_str()))
    {
        errors.forbidden(path, "needs cpu or memory beside huge pages");
    }
    for (name, request) in &resources.requests {
        match resources.limits.get(name) {
            Some(limit) if !is_compressible(name) && limit != request => {
                errors.invalid(
                    &requests.key(name),
                    format!("{request} must equal the limit of {limit}"),
                );
            }
            Some(limit) if request > limit => {
                errors.invalid(
                    &requests.key(name),
                    format!("{request} is more than the limit of {limit}"),
                );
            }
            None if !is_compressible(name) => {
                errors.required(
                    &limits.key(name),
                    "is missing; an extended resource needs a limit equal to its request",
                );
            }
            _ => {}
        }
    }
}

pub(crate) fn list<'a>(
    amounts: impl Iterator<Item = (&'a String, &'a Quantity)>,
    path: &Path<'_>,
    errors: &mut Errors,
) {
    for (name, amount) in amounts {
        let path = path.key(name);
        if let Some(problem) = resource_name(name) {
            errors.invalid(&path, problem);
        }
        if name.starts_with(HUGE_PAGES) && !amount.is_zero() {
            errors.warn(&path, "skep's nodes offer no huge pages, so the pod waits");
        }
        if amount.is_negative() {
            errors.invalid(&path, format!("{amount} is below 0"));
        } else if is_extended(name) && amount.millis() % 1000 != 0 {
            errors.invalid(
                &path,
                format!("{amount} is not a whole number; extended resources are counted in wholes"),
            );
        }
    }
}

/// Checks the resources of a node: any name, no negative amount.
pub(super) fn amounts(amounts: &ResourceList, path: &Path<'_>, errors: &mut Errors) {
    for (name, amount) in amounts {
        if amount.is_negative() {
            errors.invalid(&path.key(name), format!("{amount} is below 0"));
        }
    }
}

/// An extended resource such as `example.com/gpu`.
fn is_extended(name: &str) -> bool {
    name.contains('/')
}

/// True if the request may be less than the limit.
fn is_compressible(name: &str) -> bool {
    !is_extended(name) && !name.starts_with(HUGE_PAGES)
}

fn resource_name(name: &str) -> Option<String> {
    if STANDARD.contains(&name) || name.starts_with(HUGE_PAGES) {
        return None;
    }
    if !is_extended(name) {
        let known = STANDARD.join(", ");
        return Some(format!(
            "is not a resource: write one of {known}, or a name such as example.com/gpu"
        ));
    }
    names::qualified_name(name).map(|problem| format!("`{name}` {problem}"))
}
