//! The clients that may call each gRPC method.

/// The clients that reach a method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Audience {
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
const RULES: &[(&str, &str, Audience)] = &[
    (
        "skep.v1.Cluster",
        "Get List Table Watch Describe Logs Exec Resolve CanReach",
        Audience::Authenticated,
    ),
    (
        "skep.v1.Cluster",
        "Apply Create Update Patch Delete Evict Plan ApplyPlan PlanRebalance",
        Audience::Authenticated,
    ),
    (
        "skep.v1.Cluster",
        "Info ApiResources Explain",
        Audience::Authenticated,
    ),
    ("skep.v1.Raft", "*", Audience::Servers),
    ("skep.v1.Peer", "*", Audience::Servers),
    ("skep.v1.Node", "*", Audience::Nodes),
    ("skep.v1.PodTokens", "*", Audience::Nodes),
    ("skep.v1.Upgrades", "*", Audience::Nodes),
    ("skep.v1.Join", "Join Rejoin Clock", Audience::Anybody),
    ("skep.v1.Join", "Renew", Audience::Authenticated),
    ("skep.v1.Access", "Review IssueToken", Audience::Authenticated),
    ("skep.v1.Dashboard", "CreateLink", Audience::Authenticated),
    ("skep.v1.SealingKeys", "Current", Audience::Authenticated),
    ("skep.v1.History", "*", Audience::Authenticated),
    ("skep.v1.Images", "*", Audience::Authenticated),
    ("skep.v1.ImagePeer", "*", Audience::Servers),
    ("skep.v1.Mesh", "IssueCertificate", Audience::Nodes),
    ("skep.v1.Mesh", "TopConnections", Audience::Authenticated),
    ("skep.v1.Metrics", "*", Audience::Authenticated),
    (
        "skep.v1.PodSecurity",
        "Audit SearchImages",
        Audience::Authenticated,
    ),
    ("skep.v1.WhatIf", "Predict", Audience::Authenticated),
    ("skep.v1.WhatIf", "*", Audience::Authenticated),
    (
        "grpc.reflection.v1.ServerReflection",
        "*",
        Audience::Authenticated,
    ),
    (
        "grpc.reflection.v1alpha.ServerReflection",
        "*",
        Audience::Authenticated,
    ),
    ("grpc.health.v1.Health", "*", Audience::Anybody),
];

/// The clients that may call `/SERVICE/METHOD`. A method without a rule is for administrators.
pub(crate) fn who(path: &str) -> Audience {
    let (service, method) = path.trim_start_matches('/').split_once('/').unwrap_or((path, ""));
    let applies = |methods: &str| methods == "*" || methods.split(' ').any(|one| one == method);
    let rule = RULES
        .iter()
        .find(|(of, methods, _)| *of == service && applies(methods));
    rule.map_or(Audience::Administrators, |(_, _, who)| *who)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn methods_without_a_rule_are_for_administrators() {
        assert_eq!(who("/skep.v1.Cluster/List"), Audience::Authenticated);
        assert_eq!(who("/skep.v1.Node/Session"), Audience::Nodes);
        for closed in [
            "/skep.v1.Cluster/Future",
            "/skep.v1.Nodes/Session",
            "/skep.v1.Dashboard/SetPassword",
            "/skep.v1.Trust/IssueUser",
            "",
        ] {
            assert_eq!(who(closed), Audience::Administrators, "{closed}");
        }
    }
}
