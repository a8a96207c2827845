//! [`Caller`], the author of one request.

use std::sync::Arc;

use serde_json::Value;
use skep_api::{Object, SEALING_KEYS_NAME, SEALING_KEYS_TYPE, Secret};

use crate::{Constraint, Credential, User, audit::Trail, controllers};

/// The author of one request. Clones are cheap.
#[derive(Clone, Debug)]
pub struct Caller {
    /// The user whose permissions apply.
    pub user: Arc<User>,
    /// The authenticated user, if it impersonates `user`.
    pub impersonator: Option<Arc<User>>,
    /// Limits the requests of a constrained impersonation.
    pub constraint: Option<Arc<Constraint>>,
    /// How the authenticated user has proved its identity.
    pub credential: Arc<Credential>,
    /// Collects the request's audit events; `None` without an audit log.
    pub trail: Option<Arc<Trail>>,
    /// True for a controller of this server; false for a client with the same name.
    pub is_controller: bool,
}

impl Caller {
    /// A caller that acts under its own name.
    pub fn new(user: impl Into<Arc<User>>) -> Self {
        Self {
            user: user.into(),
            impersonator: None,
            constraint: None,
            credential: Arc::default(),
            trail: None,
            is_controller: false,
        }
    }

    /// The controller that creates the pods of a workload of this kind, under the service account that it has in Kubernetes.
    pub fn controller_of(workload: &str) -> Self {
        Self {
            is_controller: true,
            ..Self::new(controllers::creator_of_pods(workload))
        }
    }

    /// A controller of this server, by its name.
    pub fn controller(name: &str) -> Self {
        Self {
            is_controller: true,
            ..Self::new(controllers::user_of(name))
        }
    }

    /// The user that has presented the credential.
    pub fn authenticated(&self) -> &User {
        self.impersonator.as_ref().unwrap_or(&self.user)
    }

    /// False for the cluster's own keys, which exist for `system:masters` only, whatever roles others have.
    pub fn sees(&self, object: &Object) -> bool {
        !matches!(object, Object::Secret(secret) if is_cluster_key(secret)) || self.user.is_master()
    }

    /// Adds the request's document to the audit event of the latest authorization, if its level asks for it.
    pub fn record_request(&self, document: impl FnOnce() -> Value) {
        if let Some(trail) = &self.trail {
            trail.record_request(document);
        }
    }

    /// As [`Caller::record_request`], for the response.
    pub fn record_response(&self, document: impl FnOnce() -> Value) {
        if let Some(trail) = &self.trail {
            trail.record_response(document);
        }
    }
}

/// True for the Secrets with the cluster's CA, its join tokens, its revocations, its logins, its sealing keys, and the CA of its own issuer.
pub fn is_cluster_key(secret: &Secret) -> bool {
    [
        "skep.io/ca",
        "skep.io/join-token",
        "skep.io/revoked",
        SEALING_KEYS_TYPE,
    ]
    .contains(&secret.r#type.as_str())
        || (secret.metadata.namespace == "kube-system" && is_reserved(&secret.metadata.name))
}

/// Servers look these up by name: another Secret in their place would pass for a CA or a revocation.
fn is_reserved(name: &str) -> bool {
    ["skep-ca", skep_api::well_known::SERVICES_CA, SEALING_KEYS_NAME].contains(&name)
        || name.starts_with("revoked-")
        || name.starts_with("skep-login-")
}
