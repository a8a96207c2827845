//! The clients that may call each gRPC method.

/// The clients that reach a method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Who {
    Anybody,
    /// By certificate only: not even administrators may act as a machine.
    Nodes,
    /// By certificate only.
    Servers,
    /// Everybody with credentials: the method authorizes each request itself, or reveals nothing.
    Authenticated,
    /// Users with the permission `post` on the method's path, such as `cluster-admin`.
    Administrators,
}

/// Service, its methods (`*` for all), and who reaches them.
const RULES: &[(&str, &str, Who)] = &[
    (
        "skep.v1.Cluster",
        "Get List Table Watch Describe Logs Exec Resolve CanReach",
        Who::Authenticated,
    ),
    (
        "skep.v1.Cluster",
        "Apply Create Update Patch Delete Evict Plan ApplyPlan PlanRebalance",
        Who::Authenticated,
    ),
    ("skep.v1.Cluster", "Info ApiResources Explain", Who::Authenticated),
    ("skep.v1.Raft", "*", Who::Servers),
    ("skep.v1.Peer", "*", Who::Servers),
    ("skep.v1.Node", "*", Who::Nodes),
    ("skep.v1.PodTokens", "*", Who::Nodes),
    ("skep.v1.Upgrades", "*", Who::Nodes),
    ("skep.v1.Join", "Join Rejoin Clock", Who::Anybody),
    ("skep.v1.Join", "Renew", Who::Authenticated),
    ("skep.v1.Access", "Review IssueToken", Who::Authenticated),
    ("skep.v1.Dashboard", "*", Who::Authenticated),
    ("skep.v1.SealingKeys", "Current", Who::Authenticated),
    ("skep.v1.History", "*", Who::Authenticated),
    ("skep.v1.Images", "*", Who::Authenticated),
    ("skep.v1.ImagePeer", "*", Who::Servers),
    ("skep.v1.Mesh", "IssueCertificate", Who::Nodes),
    ("skep.v1.Mesh", "TopConnections", Who::Authenticated),
    ("skep.v1.Metrics", "*", Who::Authenticated),
    ("skep.v1.PodSecurity", "Audit", Who::Authenticated),
    ("skep.v1.WhatIf", "Predict", Who::Authenticated),
    ("skep.v1.WhatIf", "*", Who::Authenticated),
    ("grpc.health.v1.Health", "*", Who::Anybody),
];

/// The clients that may call `/SERVICE/METHOD`. A method without a rule is for administrators.
pub(crate) fn who(path: &str) -> Who {
    let (service, method) = path.trim_start_matches('/').split_once('/').unwrap_or((path, ""));
    let applies = |methods: &str| methods == "*" || methods.split(' ').any(|one| one == method);
    let rule = RULES
        .iter()
        .find(|(of, methods, _)| *of == service && applies(methods));
    rule.map_or(Who::Administrators, |(_, _, who)| *who)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn methods_without_a_rule_are_for_administrators() {
        assert_eq!(who("/skep.v1.Cluster/List"), Who::Authenticated);
        assert_eq!(who("/skep.v1.Node/Session"), Who::Nodes);
        for closed in [
            "/skep.v1.Cluster/Future",
            "/skep.v1.Nodes/Session",
            "/skep.v1.Trust/IssueUser",
            "",
        ] {
            assert_eq!(who(closed), Who::Administrators, "{closed}");
        }
    }
}
