//! The messages between an agent and its netd: one JSON document a line. Both are of one release.
//!
//! [`DnsClient`], [`MeshPod`], [`AttachedPod`] and [`Certificate`] are also handed from one release to another: a new field needs a default.

use std::{collections::BTreeSet, net::IpAddr, time::Duration};

use serde::{Deserialize, Serialize};
use skep_api::{AddressPool, Condition, Exposure, Kind, Object, ObjectKey, Service, ServiceType};
use skep_net_dns::DomainServers;
use skep_net_gateway::{Name, Plan, mesh, plan::RoutePlan};
use skep_net_plan::{
    attachment::{Attachment, InterfaceStatus},
    facts::Facts,
    settings::Settings,
};
use skep_pki::{Bundle, KeyPairFile, TrustError, WorkloadTls};
use skep_proto::PodUsage;

use crate::Process;

/// The agent's first line.
#[derive(Serialize, Deserialize)]
pub struct Config {
    /// The node's name.
    pub node: String,
    /// Domains with name servers of their own.
    pub domains: Vec<DomainServers>,
    /// The interval of [`Report::Flows`].
    pub flows_every: Duration,
    /// Until a snapshot has others.
    pub settings: Settings,
}

/// A message of the agent.
#[derive(Serialize, Deserialize)]
pub enum NetdCommand {
    /// Begins a snapshot of the facts: objects that are not put before the next commit are removed.
    Snapshot(Settings),
    /// Inserts or replaces a fact.
    Put(Object),
    /// Removes a fact, by kind, namespace and name.
    Remove(String, String, String),
    /// Replaces or removes a route of the mesh.
    Route(Name, Option<RoutePlan>),
    /// Ends a batch of facts.
    Commit,
    /// The node's state.
    #[serde(rename = "Standing")]
    NodeReadiness(NodeReadiness),
    /// The names of the nodes that have stopped answering the agent's probes.
    Unreachable(BTreeSet<String>),
    /// The node's own credentials, which sign its heartbeats.
    Credentials(Certificate),
    /// Replaces the certificates of the proxies for mutual TLS.
    Certificates(Vec<Certificate>),
    /// Takes over from a predecessor, and starts to serve.
    Begin,
    /// Answered by [`Report::Done`] with the same number.
    Call(u64, Call),
    /// The pod with this uid has ended.
    Leave(String),
    /// The rules allow the addresses of the [`Report::Resolved`] with this number.
    Allowed(u64),
}

/// A command that gets a reply. All are idempotent.
#[derive(Clone, Serialize, Deserialize)]
pub enum Call {
    /// Answers DNS queries.
    Answer(DnsClient),
    /// Diverts the connections of a pod to a proxy while its namespace is labelled.
    Protect(MeshPod),
    /// Keeps the second interfaces of a pod, and reports them by [`Report::Attached`].
    Attach(AttachedPod),
    /// Starts the proxy of the node's own processes, and answers with its port on loopback.
    NodeProxy {
        /// The node's address in the pod CIDR.
        gateway: IpAddr,
        /// 0 for that of the predecessor, or else any.
        port: u16,
    },
}

/// A client of the resolver.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct DnsClient {
    /// The pod's uid; empty for the node's own network.
    pub uid: String,
    /// The pod's namespace.
    pub namespace: String,
    /// The name of the pod or node.
    pub name: String,
    /// The search domains of its `dnsConfig`.
    pub searches: Vec<String>,
    /// `None` for the node's own network.
    pub process: Option<Process>,
    /// The interface of the node at which it is answered, if not in its own network namespace.
    pub interface: Option<String>,
    /// True if it is also answered at Docker's 127.0.0.11.
    #[serde(default)]
    pub at_docker_address: bool,
    /// Its own name servers, for names outside the cluster.
    #[serde(default)]
    pub servers: Vec<IpAddr>,
}

/// A connected pod; its namespace may be labelled at any time.
#[derive(Clone, Serialize, Deserialize)]
pub struct MeshPod {
    /// The pod's uid.
    pub uid: String,
    /// The pod's namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The name of its ServiceAccount.
    pub account: String,
    /// The owner of its network namespace.
    pub process: Process,
    /// Its address.
    pub address: IpAddr,
    /// The node's address in the pod CIDR.
    pub gateway: IpAddr,
    /// The ports that its containers declare.
    pub ports: Vec<i32>,
}

/// A connected pod with second interfaces.
#[derive(Clone, Serialize, Deserialize)]
pub struct AttachedPod {
    /// The pod's uid.
    pub uid: String,
    /// The owner of its network namespace.
    pub process: Process,
    /// The interfaces that the leader has assigned.
    pub attachments: Vec<Attachment>,
}

/// All second interfaces of a pod, or the first failure in words.
pub type AttachmentState = Result<Vec<InterfaceStatus>, String>;

/// The credentials of an identity, in PEM.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// The SPIFFE id; empty for the node's own.
    pub id: String,
    /// The private key.
    pub key: String,
    /// The certificate and its issuers.
    pub chain: String,
    /// The trusted CAs.
    pub bundle: String,
}

/// Whether a node can announce addresses, as far as its agent knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReadiness {
    /// The node's internal IP.
    pub address: Option<IpAddr>,
    /// Whether its rules are installed; `None` while those of the previous agent are in force.
    pub is_ready: Option<bool>,
    /// How long it has had no server, in whole seconds.
    pub offline_seconds: u64,
}

/// A message of netd.
#[derive(Serialize, Deserialize)]
pub enum Report {
    /// Every few seconds: the resolver has answered a query, or why not.
    Checked(Result<(), String>),
    /// After each check: the name servers outside the cluster that have stopped answering.
    FailingNameServers(Vec<std::net::SocketAddr>),
    /// The answer to a [`Call`]: a port or 0, or the error in words.
    Done(u64, Result<u16, String>),
    /// A pod is about to receive the addresses of a name, which an EgressPolicy may allow.
    Resolved {
        /// For [`NetdCommand::Allowed`].
        number: u64,
        /// The pod's uid.
        uid: String,
        /// The name that it has looked up.
        name: String,
        /// The answer.
        addresses: Vec<IpAddr>,
        /// Its TTL.
        keep: Duration,
    },
    /// The SPIFFE ids of all proxies that need a certificate.
    Identities(Vec<String>),
    /// All addresses that the node announces.
    Announced(Vec<IpAddr>),
    /// The second interfaces of the pod with this uid and process have changed. The last field says why one that is set up does not work.
    Attached(String, Process, AttachmentState, Option<String>),
    /// The counted traffic of a pod: uid and flows.
    Flows(#[serde(with = "protobuf")] Box<PodUsage>),
    /// Something for the cluster's events.
    Event(Event),
}

/// An event of an object.
#[derive(Serialize, Deserialize)]
pub struct Event {
    /// The object.
    pub subject: Subject,
    /// False for a normal event.
    pub is_warning: bool,
    /// The event's reason, such as `Announced`.
    pub reason: String,
    /// The text.
    pub message: String,
}

/// The object of an [`Event`].
#[derive(Serialize, Deserialize)]
pub enum Subject {
    /// This node.
    Node,
    /// By uid.
    Pod(String),
    /// By namespace and name.
    Service(String, String),
}

impl NetdCommand {
    /// The command for a changed fact; `None` if netd does not use it.
    pub fn for_change(object: Object) -> Option<Self> {
        if object.kind() != Plan::kind() {
            return Self::wants(object.kind()).then_some(Self::Put(object));
        }
        match (mesh::route_of(&object.key())?, Plan::carried_by(&object)?) {
            (name, Plan::Route(plan)) => Some(Self::Route(name, Some(plan))),
            _ => None,
        }
    }

    /// The same for a removed fact.
    pub fn for_removal(kind: Kind, key: ObjectKey) -> Option<Self> {
        if kind == Plan::kind() {
            return Some(Self::Route(mesh::route_of(&key)?, None));
        }
        Self::wants(kind).then(|| Self::Remove(kind.as_str().to_owned(), key.namespace, key.name))
    }

    /// True for the kinds of facts that netd uses. TLS secrets, for example, stay out of it.
    fn wants(kind: Kind) -> bool {
        use skep_api::Kind::{
            AddressPool, ConfigMap, EgressPolicy, EndpointSlice, Namespace, Node, Pod, Service,
        };
        [
            AddressPool,
            ConfigMap,
            EgressPolicy,
            EndpointSlice,
            Namespace,
            Node,
            Pod,
            Service,
        ]
        .contains(&kind)
    }

    /// True for a fact that gives netd work on a node without pods.
    pub fn is_balanced(object: &Object) -> bool {
        match object {
            Object::AddressPool(_) => true,
            Object::Service(service) => is_checked(service),
            _ => false,
        }
    }
}

impl Certificate {
    /// The TLS configuration of a proxy.
    ///
    /// # Errors
    /// If a part cannot be parsed, or the parts do not match.
    pub fn tls(&self) -> Result<WorkloadTls, TrustError> {
        let key = KeyPairFile::from_pem(&self.key)?;
        WorkloadTls::new(&key, &self.chain, &Bundle::from_pem(&self.bundle)?)
    }
}

/// True if one of the facts [is balanced](NetdCommand::is_balanced).
pub fn has_balancers(facts: &Facts) -> bool {
    let mut services = facts.list::<Service>(None);
    facts.list::<AddressPool>(None).next().is_some() || services.any(|(_, service)| is_checked(service))
}

fn is_checked(service: &Service) -> bool {
    service.needs_health_check_port() || is_left_to_others(service)
}

/// True for a load balancer on which skep has no verdict. Another program's balancer asks the nodes for their health.
pub(crate) fn is_left_to_others(service: &Service) -> bool {
    service.spec.r#type == ServiceType::LoadBalancer
        && !service.has_own_balancer()
        && Condition::find(&service.status.conditions, Exposure::CONDITION).is_none()
}

/// Encodes a message, with the line's end.
pub fn line(message: &impl Serialize) -> Vec<u8> {
    let mut line = serde_json::to_vec(message).expect("messages have no keys but texts");
    line.push(b'\n');
    line
}

/// A protobuf message as base64.
mod protobuf {
    use base64::prelude::{BASE64_STANDARD, Engine};
    use prost::Message;
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub(super) fn serialize<S: Serializer>(message: &impl Message, out: S) -> Result<S::Ok, S::Error> {
        out.serialize_str(&BASE64_STANDARD.encode(message.encode_to_vec()))
    }

    pub(super) fn deserialize<'de, M: Message + Default, D: Deserializer<'de>>(
        from: D,
    ) -> Result<M, D::Error> {
        let bytes = BASE64_STANDARD.decode(String::deserialize(from)?);
        M::decode(&*bytes.map_err(Error::custom)?).map_err(Error::custom)
    }
}
