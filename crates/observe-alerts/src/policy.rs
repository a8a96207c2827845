//! Matches findings against the scope and the exceptions of alert policies.

use skep_api::{AlertException, AlertPolicySpec, AlertRule, Cidr, names::glob};

use crate::{Finding, rules::file_name};

/// True if the policy covers the namespace. The empty name stands for the node itself.
pub fn watches(policy: &AlertPolicySpec, namespace: &str) -> bool {
    any_or_unstated(&policy.namespaces, |pattern| glob(pattern, namespace))
}

/// True if the policy raises an alert for a finding in a container of this namespace and image.
pub fn selects(policy: &AlertPolicySpec, namespace: &str, image: &str, finding: &Finding) -> bool {
    watches(policy, namespace)
        && policy.active_rules().contains(&finding.rule)
        && !policy
            .exceptions
            .iter()
            .any(|exception| exempts(exception, image, finding))
}

fn exempts(exception: &AlertException, image: &str, finding: &Finding) -> bool {
    let program = &finding.program;
    // Otherwise each connection of an exempt program would raise an alert once it is closed.
    let is_ownerless = finding.rule == AlertRule::Egress && program.is_empty();
    let has_destination = |block: Cidr| finding.destination.is_some_and(|address| block.contains(address));
    any_or_unstated(&exception.rules, |rule| *rule == finding.rule)
        && any_or_unstated(&exception.images, |pattern| {
            image_names(image).iter().any(|name| glob(pattern, name))
        })
        && any_or_unstated(&exception.programs, |pattern| {
            is_ownerless || glob(pattern, program) || glob(pattern, file_name(program))
        })
        && any_or_unstated(&exception.destinations, |block| {
            block.parse().is_ok_and(has_destination)
        })
        && any_or_unstated(&exception.ports, |port| {
            finding.port.map(i32::from) == Some(*port)
        })
}

/// The image as written, without its digest, and without its tag too.
fn image_names(image: &str) -> [&str; 3] {
    let tagged = image.split_once('@').map_or(image, |(name, _)| name);
    let split = tagged.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
    [image, tagged, split.map_or(tagged, |(name, _)| name)]
}

fn any_or_unstated<T>(list: &[T], matches: impl FnMut(&T) -> bool) -> bool {
    list.is_empty() || list.iter().any(matches)
}
