//! Alert policies: which behaviour of running containers is reported, and to whom.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, is_default};

/// Has the agents watch running containers. Alerts become events, lines of the audit log, and requests to a webhook.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AlertPolicy {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: AlertPolicySpec,
}

/// Desired state of an alert policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AlertPolicySpec {
    /// The watched namespaces, with `*` for any text; all where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub namespaces: Vec<String>,
    /// The rules that apply; all where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub rules: Vec<AlertRule>,
    /// Expected behaviour, which raises no alert.
    #[serde(skip_serializing_if = "is_default")]
    pub exceptions: Vec<AlertException>,
    /// Receives each alert as JSON.
    #[serde(skip_serializing_if = "is_default")]
    pub webhook: Option<AlertWebhook>,
}

/// A kind of suspicious behaviour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum AlertRule {
    /// A shell is started by exec, or reads its commands from a network connection.
    Shell,
    /// A program runs that was not in the image.
    NewProgram,
    /// A process is outside the container's cgroup or mount namespace, or is killed for lack of memory.
    LimitBreach,
    /// A process listens on a TCP port that the pod does not declare.
    NewPort,
    /// A process connects to an address outside the cluster.
    Egress,
    /// Falco has reported something.
    Falco,
}

/// Exempts the alerts that match all stated fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AlertException {
    /// The rules that it is about; all where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub rules: Vec<AlertRule>,
    /// Images as pods name them, with `*` for any text; without a tag, every tag.
    #[serde(skip_serializing_if = "is_default")]
    pub images: Vec<String>,
    /// Paths or file names of programs, with `*` for any text.
    #[serde(skip_serializing_if = "is_default")]
    pub programs: Vec<String>,
    /// For Egress: blocks of addresses, such as `192.0.2.0/24`.
    #[serde(skip_serializing_if = "is_default")]
    pub destinations: Vec<String>,
    /// For NewPort the listening ports, for Egress those of the destination.
    #[serde(skip_serializing_if = "is_default")]
    pub ports: Vec<i32>,
}

/// The receiver of alerts; exactly one of `url` and `secretName` is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AlertWebhook {
    /// An `http://` or `https://` URL. The host `NAME.NAMESPACE.svc` is a Service.
    #[serde(skip_serializing_if = "is_default")]
    pub url: String,
    /// A Secret in `kube-system` with the key `url`, and optionally `authorization` for the header of that name.
    #[serde(skip_serializing_if = "is_default")]
    pub secret_name: String,
    /// CA certificates in PEM, encoded in base64; the machine's own where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub ca_bundle: String,
}

impl AlertPolicySpec {
    /// The stated rules, or all.
    pub fn active_rules(&self) -> &[AlertRule] {
        if self.rules.is_empty() {
            &AlertRule::ALL
        } else {
            &self.rules
        }
    }
}

impl AlertRule {
    /// Every rule.
    pub const ALL: [Self; 6] = [
        Self::Shell,
        Self::NewProgram,
        Self::LimitBreach,
        Self::NewPort,
        Self::Egress,
        Self::Falco,
    ];
}

impl fmt::Display for AlertRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl AlertWebhook {
    /// The decoded `caBundle`; `None` if it is not base64.
    pub fn ca_pem(&self) -> Option<Vec<u8>> {
        crate::public_key::decode_wrapped(&self.ca_bundle)
    }
}
