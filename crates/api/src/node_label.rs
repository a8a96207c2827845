//! Restricts the labels that an agent may set on its own node, so that a compromised machine cannot attract more trusted
//! workloads.

use crate::{
    names,
    well_known::{HOSTNAME, POOL, ZONE},
};

/// Label for the machine type.
pub const INSTANCE_TYPE: &str = "node.kubernetes.io/instance-type";
/// Label for the machine's architecture.
pub const ARCH: &str = "kubernetes.io/arch";
/// Label for the machine's operating system.
pub const OS: &str = "kubernetes.io/os";

/// Protected domains: only the cluster sets labels in them and their subdomains.
const PROTECTED: [&str; 3] = ["kubernetes.io", "k8s.io", "skep.io"];

/// Labels of protected domains that an agent may set nevertheless.
const ALLOWED: [&str; 7] = [
    POOL,
    ZONE,
    "topology.kubernetes.io/region",
    INSTANCE_TYPE,
    HOSTNAME,
    ARCH,
    OS,
];

/// Subdomains of protected domains in which agents may set any label.
const ALLOWED_DOMAINS: [&str; 2] = ["node.kubernetes.io", "kubelet.kubernetes.io"];

/// Checks a label that an agent sets on its own node. Returns the problem as the second half of a sentence that begins with
/// the key, or `None` if the label is allowed. The rules are those of Kubernetes' NodeRestriction.
pub fn problem(key: &str, value: &str) -> Option<String> {
    if let Some(problem) = names::qualified_name(key) {
        return Some(problem);
    }
    if let Some(problem) = names::label_value(value) {
        return Some(format!("has the value `{value}`, which {problem}"));
    }
    let domain = domain(key);
    let is_protected = PROTECTED.into_iter().any(|parent| is_below(domain, parent));
    let is_allowed =
        ALLOWED.contains(&key) || ALLOWED_DOMAINS.into_iter().any(|parent| is_below(domain, parent));
    (is_protected && !is_allowed).then(|| {
        format!(
            "is protected: an agent cannot give itself labels of {domain}; give it with `skep label node` or by the node's pool"
        )
    })
}

/// True for the keys of annotations that only skep itself writes.
pub fn is_ours(key: &str) -> bool {
    is_below(domain(key), "skep.io")
}

fn domain(key: &str) -> &str {
    key.split_once('/').map_or("", |(domain, _)| domain)
}

fn is_below(domain: &str, parent: &str) -> bool {
    let rest = domain.strip_suffix(parent);
    rest.is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_reports_what_its_machine_is_and_not_what_it_is_trusted_with() {
        for (key, value) in [
            ("disk", "fast"),
            ("example.com/rack", "r1"),
            (POOL, "gpu"),
            (ZONE, "a"),
            (HOSTNAME, "n1"),
            ("node.kubernetes.io/anything", "x"),
            ("notkubernetes.io/x", "x"),
        ] {
            assert_eq!(problem(key, value), None, "{key}");
        }
        for key in [
            "node-restriction.kubernetes.io/secrets",
            "node-role.kubernetes.io/control-plane",
            "kubernetes.io/anything",
            "skep.io/tier",
            "x.skep.io/y",
            "x.k8s.io/y",
        ] {
            assert!(
                problem(key, "x").is_some_and(|why| why.contains("protected")),
                "{key}"
            );
        }
        assert!(problem("bad key", "x").is_some() && problem("disk", "-").is_some());
    }
}
