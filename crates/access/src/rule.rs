//! Matches requests against the rules of roles.

use skep_api::PolicyRule;

use crate::Attributes;

pub(crate) const ALL: &str = "*";

/// The most single permissions of a role that are compared with those of its author.
pub(crate) const PERMISSIONS_MAX: usize = 20_000;

/// A rule on resources; the lists are separated by white space.
pub(crate) fn on_resources(verbs: &str, group: &str, resources: &str) -> PolicyRule {
    PolicyRule {
        verbs: words(verbs),
        api_groups: vec![group.to_owned()],
        resources: words(resources),
        ..PolicyRule::default()
    }
}

/// A rule on other URLs; the lists are separated by white space.
pub(crate) fn on_paths(verbs: &str, paths: &str) -> PolicyRule {
    PolicyRule {
        verbs: words(verbs),
        non_resource_urls: words(paths),
        ..PolicyRule::default()
    }
}

/// The rules of `cluster-admin`.
pub(crate) fn everything() -> Vec<PolicyRule> {
    vec![on_resources(ALL, ALL, ALL), on_paths(ALL, ALL)]
}

fn words(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

/// A `*` in the request is matched only by a `*` in the rule.
pub(crate) fn allows(rule: &PolicyRule, request: &Attributes) -> bool {
    let includes = |list: &[String], item: &str| list.iter().any(|one| one == ALL || one == item);
    if !includes(&rule.verbs, &request.verb) {
        return false;
    }
    if !request.path.is_empty() {
        return rule
            .non_resource_urls
            .iter()
            .any(|pattern| path_matches(pattern, &request.path));
    }
    includes(&rule.api_groups, &request.group)
        && rule
            .resources
            .iter()
            .any(|pattern| resource_matches(pattern, request))
        && (rule.resource_names.is_empty()
            || (!request.name.is_empty() && rule.resource_names.contains(&request.name)))
}

pub(crate) fn path_matches(pattern: &str, path: &str) -> bool {
    pattern
        .strip_suffix(ALL)
        .map_or(pattern == path, |prefix| path.starts_with(prefix))
}

pub(crate) fn resource_matches(pattern: &str, request: &Attributes) -> bool {
    match pattern.split_once('/') {
        None => pattern == ALL || (pattern == request.resource && request.subresource.is_empty()),
        Some((_, "")) => false,
        Some((resource, subresource)) => {
            (resource == ALL || resource == request.resource) && subresource == request.subresource
        }
    }
}

/// The number of [`permissions`].
pub(crate) fn size(rule: &PolicyRule) -> usize {
    let resources = rule.api_groups.len().saturating_mul(rule.resources.len());
    let objects = resources.saturating_mul(rule.resource_names.len().max(1));
    objects
        .saturating_add(rule.non_resource_urls.len())
        .saturating_mul(rule.verbs.len())
}

/// Every combination of the rule's verbs, groups, resources and names.
pub(crate) fn permissions(rule: &PolicyRule) -> Vec<Attributes> {
    let mut all = Vec::new();
    for verb in &rule.verbs {
        all.extend(
            rule.non_resource_urls
                .iter()
                .map(|path| Attributes::path(verb, path)),
        );
        for group in &rule.api_groups {
            for resource in &rule.resources {
                let (resource, subresource) = resource.split_once('/').unwrap_or((resource, ""));
                let any = Attributes::resource(verb, group, resource).subresource(subresource);
                all.extend(rule.resource_names.iter().map(|name| any.clone().named(name)));
                all.extend(rule.resource_names.is_empty().then_some(any));
            }
        }
    }
    all
}
