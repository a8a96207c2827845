//! Plans: Gateways, routes and policies with their references checked and resolved. A proxy serves them without knowing of classes,
//! grants or namespaces. They reach it among the facts of the network, and are not stored in the cluster.

use std::{sync::LazyLock, time::Duration};

use serde::{Deserialize, Serialize};
use skep_api::{CustomObject, Kind, Object, ObjectKey, ObjectMeta};

use crate::{
    Name,
    kind::custom,
    spec::{AltName, Cors, HeaderModifier, Redirect, Rewrite},
};

/// The field of a plan's object. It holds JSON as text, which takes agents less memory than a tree.
const FIELD: &str = "plan";

/// The plan of an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Plan {
    /// Of a Gateway.
    Gateway(GatewayPlan),
    /// Of a route of any kind.
    Route(RoutePlan),
    /// Of a BackendTLSPolicy; an error explains why no connection may be made.
    BackendTls(Result<BackendTls, String>),
}

/// The sockets and certificates of a Gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayPlan {
    /// For events.
    pub uid: String,
    /// True if requests are written to the access log.
    pub access_log: bool,
    /// Shown to backends that ask for one.
    pub client_certificate: Option<KeyPair>,
    /// The listeners that have a port.
    pub listeners: Vec<ListenerPlan>,
}

/// A listener. One that lacks a certificate or its clients' authorities has no `certificates`, and refuses handshakes for its hosts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListenerPlan {
    /// Unique in its Gateway.
    pub name: String,
    /// Empty for all hosts.
    pub hostname: String,
    /// The protocol of clients.
    pub protocol: Protocol,
    /// The port that clients connect to.
    pub port: u16,
    /// The port that the proxy listens on: the node port of the Gateway's Service, which no other Gateway has.
    pub node_port: u16,
    /// The certificates to choose from.
    pub certificates: Vec<KeyPair>,
    /// In PEM; clients need a certificate of one of these.
    pub client_authorities: Option<String>,
    /// In PEM; clients are asked for a certificate of one of these, and let in with any or none.
    #[serde(default)]
    pub suggested_authorities: Option<String>,
}

/// The protocol of a listener, with its mode of TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Protocol {
    /// HTTP/1 and HTTP/2 without TLS.
    Http,
    /// HTTP/1 and HTTP/2 with TLS.
    Https,
    /// TLS that the backend terminates.
    TlsPassthrough,
    /// TLS around any protocol; the backend gets plain TCP.
    TlsTerminate,
    /// Plain connections.
    Tcp,
    /// Datagrams.
    Udp,
}

/// A certificate chain and its key, in PEM.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyPair {
    /// The Secret, for messages.
    pub secret: ObjectKey,
    /// `tls.crt`.
    pub chain: String,
    /// `tls.key`.
    pub key: String,
}

/// A route that at least one listener has accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoutePlan {
    /// For events.
    pub uid: String,
    /// The creation time in milliseconds: the older route wins a tie.
    pub created: i64,
    /// The listeners that serve it.
    pub attachments: Vec<Attachment>,
    /// In their order.
    pub rules: Vec<Rule>,
}

/// A route at a listener.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Attachment {
    /// The Gateway.
    pub gateway: ObjectKey,
    /// The name of the listener.
    pub listener: String,
    /// The host names of the route that the listener serves; the empty name for all of the listener's.
    pub hostnames: Vec<String>,
}

/// A rule of any kind of route. Those for connections match everything.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// At least one.
    pub matches: Vec<Match>,
    /// Applied before those of a backend.
    pub filters: Vec<Filter>,
    /// At least one, each with a weight above 0.
    pub backends: Vec<Backend>,
    /// The limit for the head of the response.
    pub request_timeout: Option<Duration>,
    /// The same for one try.
    pub backend_timeout: Option<Duration>,
    /// Without it, only failed connections are tried again, at other endpoints.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry: Option<Retry>,
}

/// When a request is sent again, besides after a failed connection or a timeout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retry {
    /// The statuses of responses.
    pub codes: Vec<u16>,
    /// The most repetitions.
    pub attempts: u32,
    /// The pause before each.
    pub backoff: Duration,
}

/// Conditions that a request has to meet, all of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Match {
    /// The path.
    pub path: PathMatch,
    /// The method.
    pub method: Option<String>,
    /// By lower-case name.
    pub headers: Vec<(String, ValueMatch)>,
    /// By name.
    pub query: Vec<(String, ValueMatch)>,
}

/// A condition on the path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PathMatch {
    /// This path.
    Exact(String),
    /// This path and those below it; without a final slash.
    Prefix(String),
    /// A regular expression for the whole path.
    Pattern(String),
}

/// A condition on the value of a header or parameter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ValueMatch {
    /// This text.
    Exact(String),
    /// A regular expression for the whole value.
    Pattern(String),
}

/// A step for a request or its response. Names and values of headers are valid.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Filter {
    /// Changes the headers of the request.
    RequestHeaders(HeaderModifier),
    /// Changes the headers of the response.
    ResponseHeaders(HeaderModifier),
    /// Answers with a redirect.
    Redirect(Redirect),
    /// Changes host and path.
    Rewrite(Rewrite),
    /// Copies so many of so many requests to another Service.
    Mirror(Target, (u32, u32)),
    /// Answers preflight requests, and adds the headers of CORS.
    Cors(Cors),
    /// Answers 500, for this reason: a filter that cannot be applied may be a guard.
    Fail(String),
}

/// A share of a rule's traffic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backend {
    /// Relative to the others.
    pub weight: u32,
    /// Applied after those of the rule.
    pub filters: Vec<Filter>,
    /// An error explains why this share is refused.
    pub target: Result<Target, String>,
}

/// A port of a Service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// The Service.
    pub service: ObjectKey,
    /// The number of its port.
    pub port: u16,
    /// The BackendTLSPolicy that applies.
    pub tls: Option<ObjectKey>,
}

/// How the certificate of a backend is checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackendTls {
    /// The name that the handshake asks for.
    pub hostname: String,
    /// In PEM; empty for those of the machine.
    pub authorities: String,
    /// The certificate needs one of these; without any, `hostname`.
    pub names: Vec<AltName>,
}

impl Plan {
    /// The kind of the objects that carry plans. Their keys are those of [`Name::to_key`].
    pub fn kind() -> Kind {
        static KIND: LazyLock<Option<Kind>> =
            LazyLock::new(|| Kind::provisional("proxy.skep.io/v1", "Plan", true));
        KIND.expect("the group is not built in")
    }

    /// The kind that a removal among the facts names: [`Self::kind`] or a built-in one.
    pub fn fact_kind(name: &str) -> Option<Kind> {
        Kind::from_name(name).or_else(|| (name == Self::kind().as_str()).then(Self::kind))
    }

    /// The object that carries the plan of this name.
    pub fn to_object(&self, name: &Name) -> Object {
        self.with_key(name.to_key())
    }

    pub(crate) fn with_key(&self, key: ObjectKey) -> Object {
        let ObjectKey { namespace, name } = key;
        let text = serde_json::to_string(self).expect("a plan has no keys but texts");
        let object = CustomObject {
            kind: Self::kind(),
            metadata: ObjectMeta {
                name,
                namespace,
                ..ObjectMeta::default()
            },
            fields: [(FIELD.to_owned(), text.into())].into_iter().collect(),
        };
        object.into()
    }

    /// The reverse of [`Self::to_object`]; `None` for other objects.
    pub fn from_object(object: &Object) -> Option<(Name, Self)> {
        Some((Name::from_key(&object.key())?, Self::carried_by(object)?))
    }

    /// The plan in an object, whatever its key.
    pub fn carried_by(object: &Object) -> Option<Self> {
        let text = custom(object)
            .filter(|object| object.kind == Self::kind())?
            .field(FIELD)?;
        serde_json::from_str(text.as_str()?).ok()
    }
}

impl Protocol {
    /// True if the client begins with a TLS handshake.
    pub fn is_tls(self) -> bool {
        matches!(self, Self::Https | Self::TlsPassthrough | Self::TlsTerminate)
    }

    /// True if the proxy needs a certificate.
    pub fn is_terminated(self) -> bool {
        matches!(self, Self::Https | Self::TlsTerminate)
    }

    /// The protocol of the Service's port.
    pub fn transport(self) -> skep_api::Protocol {
        match self {
            Self::Udp => skep_api::Protocol::Udp,
            _ => skep_api::Protocol::Tcp,
        }
    }
}

impl std::fmt::Debug for KeyPair {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "KeyPair({})", self.secret)
    }
}
