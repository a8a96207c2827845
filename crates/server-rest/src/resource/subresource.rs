//! The subresources of each kind.

use skep_api::Kind;
use skep_proto::request::Subresource;
use skep_state::State;

use super::Resource;
use crate::streams;

/// A subresource as routing and discovery see it.
#[derive(Clone, Copy)]
pub(crate) struct SubresourceSpec {
    pub name: &'static str,
    pub action: Action,
    /// Group and kind of its documents, which are in version `v1`; `None` if they are the resource's own.
    pub document: Option<(&'static str, &'static str)>,
}

#[derive(Clone, Copy)]
pub(crate) enum Action {
    /// Reads and writes a part of the object.
    Part(Subresource),
    Log,
    Stream(streams::Subresource),
    Evict,
    Bind,
    Token,
    Proxy,
}

const fn part(part: Subresource) -> SubresourceSpec {
    SubresourceSpec {
        name: part.as_str(),
        action: Action::Part(part),
        document: None,
    }
}

const fn typed(
    name: &'static str,
    action: Action,
    group: &'static str,
    kind: &'static str,
) -> SubresourceSpec {
    SubresourceSpec {
        name,
        action,
        document: Some((group, kind)),
    }
}

const SCALE: SubresourceSpec = typed("scale", Action::Part(Subresource::Scale), "autoscaling", "Scale");

const OF_PODS: &[SubresourceSpec] = &[
    typed(
        "attach",
        Action::Stream(streams::Subresource::Attach),
        "",
        "PodAttachOptions",
    ),
    typed("binding", Action::Bind, "", "Binding"),
    part(Subresource::EphemeralContainers),
    part(Subresource::Resize),
    typed("eviction", Action::Evict, "policy", "Eviction"),
    typed(
        "exec",
        Action::Stream(streams::Subresource::Exec),
        "",
        "PodExecOptions",
    ),
    typed("log", Action::Log, "", "Pod"),
    typed(
        "portforward",
        Action::Stream(streams::Subresource::PortForward),
        "",
        "PodPortForwardOptions",
    ),
    typed("proxy", Action::Proxy, "", "PodProxyOptions"),
];

impl Resource {
    pub(crate) fn subresources(&self, state: &State) -> Vec<SubresourceSpec> {
        let Some(kind) = self.stored_kind() else {
            return Vec::new();
        };
        let custom = state
            .catalog()
            .definition(kind)
            .and_then(|definition| definition.version(&self.version));
        let mut all = match kind {
            Kind::Pod => OF_PODS.to_vec(),
            Kind::Node => vec![typed("proxy", Action::Proxy, "", "NodeProxyOptions")],
            Kind::Service => vec![typed("proxy", Action::Proxy, "", "ServiceProxyOptions")],
            Kind::Namespace => vec![part(Subresource::Finalize)],
            Kind::ServiceAccount => vec![typed(
                "token",
                Action::Token,
                "authentication.k8s.io",
                "TokenRequest",
            )],
            Kind::CertificateSigningRequest => vec![part(Subresource::Approval)],
            Kind::Deployment | Kind::ReplicaSet | Kind::ReplicationController | Kind::StatefulSet => {
                vec![SCALE]
            }
            _ if custom.is_some_and(|version| version.scale().is_some()) => vec![SCALE],
            _ => Vec::new(),
        };
        let has_status = match custom {
            Some(version) => version.has_status(),
            None => kind.has_status(),
        };
        all.extend(has_status.then_some(part(Subresource::Status)));
        all
    }
}

impl SubresourceSpec {
    pub(crate) fn verbs(&self) -> &'static [&'static str] {
        match self.action {
            Action::Part(_) => &["get", "patch", "update"],
            Action::Log => &["get"],
            Action::Proxy => &["create", "delete", "get", "patch", "update"],
            Action::Stream(_) => &["create", "get"],
            Action::Evict | Action::Bind | Action::Token => &["create"],
        }
    }
}
