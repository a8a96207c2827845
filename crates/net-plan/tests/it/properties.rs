//! Whatever happens in whatever order: changes lead to the same rules as planning all at once, and the rules and
//! `can_reach` allow the same connections as the definition.

use proptest::{option, prelude::*, sample::select, test_runner::TestCaseError};
use serde_json::{Value, json};
use skep_api::{
    IntOrString, IpBlock, Kind, LabelSelector, Namespace, NetworkPolicy, NetworkPolicyEgressRule,
    NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicyPort, NetworkPolicySpec, Object, ObjectKey,
    ObjectMeta, Pod, PolicyType, Protocol, labels,
};
use skep_net_plan::{
    policy::ClusterPolicy,
    reach::{Client, Destination, Port, Server, can_reach},
};

use crate::{
    cluster::{NodeA, TCP, UDP, object, service, slice},
    cluster_policies,
    definition::{Connection, World},
    kernel::{Kernel, Outcome},
};

const NAMESPACES: [&str; 2] = ["shop", "other"];

/// Where the pods are: the first four are on node `a`.
const PODS: [(&str, &str, &str); 6] = [
    ("shop", "a", "10.64.1.2"),
    ("other", "a", "10.64.1.3"),
    ("shop", "a", "10.64.1.4"),
    ("shop", "a", "10.64.1.5"),
    ("shop", "b", "10.64.2.2"),
    ("other", "b", "10.64.2.3"),
];

#[derive(Clone, Debug)]
enum Step {
    /// A pod with this label, or none.
    Pod(usize, Option<&'static str>),
    Namespace(usize, &'static str),
    /// Sets the policy of this number, or removes it.
    Policy(usize, Option<Box<NetworkPolicy>>),
    ClusterPolicy(usize, Option<Value>),
    /// Sets the service of this number in one of its ways, or removes it.
    Service(usize, Option<usize>),
    Endpoints(usize, usize),
}

fn selector() -> impl Strategy<Value = LabelSelector> {
    select(vec!["", "app=x", "app=y", "app!=x", "!app"]).prop_map(|text| labels::parse(text).unwrap())
}

fn peer() -> impl Strategy<Value = NetworkPolicyPeer> {
    let blocks = select(vec!["0.0.0.0/0", "10.64.1.0/24", "10.64.2.2/31"]);
    let except = prop::collection::vec(select(vec!["10.64.1.2/32", "10.64.2.3/32"]), 0..2);
    let block = (blocks, except).prop_map(|(cidr, except)| NetworkPolicyPeer {
        ip_block: Some(IpBlock {
            cidr: cidr.to_owned(),
            except: except.into_iter().map(str::to_owned).collect(),
        }),
        ..NetworkPolicyPeer::default()
    });
    let pods = (selector(), option::of(selector())).prop_map(|(pods, namespaces)| NetworkPolicyPeer {
        pod_selector: Some(pods),
        namespace_selector: namespaces,
        ..NetworkPolicyPeer::default()
    });
    prop_oneof![1 => block, 3 => pods]
}

fn port() -> impl Strategy<Value = NetworkPolicyPort> {
    let protocol = option::of(select(vec![Protocol::Tcp, Protocol::Udp, Protocol::Sctp]));
    let ports = select(vec![
        (None, None),
        (Some(IntOrString::from(80)), None),
        (Some(IntOrString::from(80)), Some(8080)),
        (Some(IntOrString::from("http")), None),
    ]);
    (protocol, ports).prop_map(|(protocol, (port, end_port))| NetworkPolicyPort {
        protocol,
        port,
        end_port,
    })
}

fn policy() -> impl Strategy<Value = NetworkPolicy> {
    let rules = || {
        let peers = prop::collection::vec(peer(), 0..3);
        prop::collection::vec((peers, prop::collection::vec(port(), 0..3)), 0..3)
    };
    let types = select(vec![
        vec![],
        vec![PolicyType::Ingress],
        vec![PolicyType::Egress],
        vec![PolicyType::Ingress, PolicyType::Egress],
    ]);
    (select(NAMESPACES.to_vec()), selector(), types, rules(), rules()).prop_map(
        |(namespace, pod_selector, policy_types, ingress, egress)| NetworkPolicy {
            metadata: ObjectMeta {
                namespace: namespace.to_owned(),
                ..ObjectMeta::default()
            },
            spec: NetworkPolicySpec {
                pod_selector,
                policy_types,
                ingress: ingress
                    .into_iter()
                    .map(|(from, ports)| NetworkPolicyIngressRule { ports, from })
                    .collect(),
                egress: egress
                    .into_iter()
                    .map(|(to, ports)| NetworkPolicyEgressRule { ports, to })
                    .collect(),
            },
        },
    )
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        2 => (0..PODS.len(), option::of(select(vec!["x", "y", ""]))).prop_map(|(n, label)| Step::Pod(n, label)),
        1 => (0..2_usize, select(vec!["x", "y"])).prop_map(|(n, label)| Step::Namespace(n, label)),
        3 => (0..4_usize, option::weighted(0.8, policy())).prop_map(|(n, policy)| Step::Policy(n, policy.map(Box::new))),
        2 => (0..3_usize, option::weighted(0.8, cluster_policies::spec())).prop_map(|(n, spec)| Step::ClusterPolicy(n, spec)),
        2 => (0..3_usize, option::weighted(0.8, 0..SERVICES)).prop_map(|(n, variant)| Step::Service(n, variant)),
        2 => (0..3_usize, 0..4_usize).prop_map(|(n, variant)| Step::Endpoints(n, variant)),
    ]
}

const SERVICES: usize = 6;

/// Services that want each other's addresses.
fn some_service(name: &str, n: usize, variant: usize) -> Object {
    let ip = format!("10.96.0.{}", 20 + n);
    let mut spec = match variant {
        0 => json!({"externalIPs": ["192.0.2.1", "10.96.0.20"]}),
        1 => json!({"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]}),
        2 => {
            json!({"type": "NodePort", "externalTrafficPolicy": "Local", "ports": [{"port": 80, "nodePort": 30080}]})
        }
        3 => {
            json!({"sessionAffinity": "ClientIP", "externalIPs": ["192.0.2.1"], "externalTrafficPolicy": "Local"})
        }
        4 => json!({"internalTrafficPolicy": "Local"}),
        _ => json!({"trafficDistribution": "PreferSameNode", "ports": [{"port": 81}]}),
    };
    spec["clusterIP"] = ip.into();
    service(name, spec)
}

struct Story {
    node: NodeA,
    pods: Vec<Option<Pod>>,
    namespaces: Vec<Namespace>,
    policies: Vec<Option<NetworkPolicy>>,
    cluster_policies: Vec<Option<Value>>,
}

impl Story {
    fn new() -> Self {
        let mut story = Self {
            node: NodeA::new(&[]),
            pods: vec![None; PODS.len()],
            namespaces: vec![Namespace::default(); NAMESPACES.len()],
            policies: vec![None; 4],
            cluster_policies: vec![None; 3],
        };
        (0..NAMESPACES.len()).for_each(|n| story.take(Step::Namespace(n, "y")));
        (0..PODS.len()).for_each(|n| story.take(Step::Pod(n, Some("x"))));
        story
    }

    fn take(&mut self, step: Step) {
        match step {
            Step::Pod(n, label) => self.pod(n, label),
            Step::Namespace(n, label) => {
                let namespace = object(json!({
                    "apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACES[n], "labels": {"app": label}}}));
                self.node.set(&namespace);
                if let Object::Namespace(namespace) = namespace {
                    self.namespaces[n] = *namespace;
                }
            }
            Step::Policy(n, policy) => self.policy(n, policy.map(|policy| *policy)),
            Step::ClusterPolicy(n, spec) => {
                let name = format!("policy-{n}");
                match &spec {
                    Some(spec) => self.node.set(&cluster_policies::policy(&name, spec)),
                    None => self.remove(ClusterPolicy::kind(), &ObjectKey::cluster(name)),
                }
                self.cluster_policies[n] = spec;
            }
            Step::Service(n, variant) => {
                let name = format!("service-{n}");
                match variant {
                    Some(variant) => self.node.set(&some_service(&name, n, variant)),
                    None => self.remove(Kind::Service, &ObjectKey::new("shop", name)),
                }
            }
            Step::Endpoints(n, variant) => {
                let all = ["10.64.1.2@a", "10.64.2.2@b", "10.64.2.3@b-"];
                self.node.set(&slice(&format!("service-{n}"), &all[..variant]));
            }
        }
    }

    fn pod(&mut self, n: usize, label: Option<&str>) {
        let (namespace, node, address) = PODS[n];
        let name = format!("pod-{n}");
        if self.pods[n].take().is_some() && label.is_none() {
            self.node.planner.remove_pod(&name);
            self.remove(Kind::Pod, &ObjectKey::new(namespace, &name));
        }
        let Some(label) = label else { return };
        let labels = if label.is_empty() {
            json!({})
        } else {
            json!({"app": label})
        };
        let mut pod = crate::cluster::pod(&name, node, address, labels);
        namespace.clone_into(&mut pod.meta_mut().namespace);
        self.node.set(&pod);
        if let Object::Pod(pod) = pod {
            self.pods[n] = Some(*pod);
        }
    }

    fn policy(&mut self, n: usize, policy: Option<NetworkPolicy>) {
        if let Some(old) = self.policies[n].take() {
            self.remove(Kind::NetworkPolicy, &old.metadata.key());
        }
        if let Some(mut policy) = policy {
            policy.metadata.name = format!("policy-{n}");
            self.node.set(&policy.clone().into());
            self.policies[n] = Some(policy);
        }
    }

    fn remove(&mut self, kind: Kind, key: &ObjectKey) {
        self.node.planner.remove(kind, key);
        self.node.follow();
    }

    /// Each pod to each other one.
    fn check_connections(&mut self) -> Result<(), TestCaseError> {
        let world = World {
            namespaces: &self.namespaces,
            policies: self.policies.iter().flatten().collect(),
        };
        let specs: Vec<&Value> = self.cluster_policies.iter().flatten().collect();
        let pods: Vec<&Pod> = self.pods.iter().flatten().collect();
        let pairs = pods
            .iter()
            .flat_map(|from| pods.iter().map(move |to| (*from, *to)));
        for (from, to) in pairs.filter(|(from, to)| from.metadata.name != to.metadata.name) {
            for (protocol, port) in [(Protocol::Tcp, 80), (Protocol::Tcp, 8080), (Protocol::Udp, 443)] {
                let connection = Connection {
                    from,
                    to,
                    protocol,
                    port,
                };
                let leaves = cluster_policies::allows(&world, &specs, PolicyType::Egress, connection);
                let arrives = cluster_policies::allows(&world, &specs, PolicyType::Ingress, connection);
                let destination = Destination {
                    server: Server::Pod(to.metadata.key()),
                    port: Some(Port::Number(port)),
                    protocol,
                };
                let answer = can_reach(
                    self.node.planner.facts(),
                    &Client::Pod(from.metadata.key()),
                    &destination,
                );
                let what = format!(
                    "{} to {} {protocol:?} {port}: {answer}",
                    from.metadata.name, to.metadata.name
                );
                prop_assert_eq!(answer.allowed, leaves && arrives, "{}", what);
                let is_here = |pod: &Pod| pod.spec.node_name == "a";
                if is_here(from) || is_here(to) {
                    let passes = (!is_here(from) || leaves) && (!is_here(to) || arrives);
                    let number = if protocol == Protocol::Tcp { TCP } else { UDP };
                    let outcome = self
                        .node
                        .send(&from.status.pod_ip, &to.status.pod_ip, number, port);
                    prop_assert_eq!(outcome != Outcome::Dropped, passes, "{}", what);
                }
            }
        }
        Ok(())
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 192, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn changes_add_up_to_the_whole_and_the_whole_is_as_defined(steps in prop::collection::vec(step(), 1..16)) {
        let mut story = Story::new();
        steps.into_iter().for_each(|step| story.take(step));
        let whole = Kernel::of(&story.node.planner.clone().whole().changes);
        prop_assert_eq!(&story.node.kernel, &whole);
        prop_assert!(story.node.planner.plan().changes.is_empty(), "there is nothing left to do");
        story.check_connections()?;
    }
}

#[test]
fn changes_add_up_to_the_whole_while_pods_share_and_free_host_ports() {
    let mut node = NodeA::new(&[]);
    let check = |node: &NodeA| assert_eq!(node.kernel, Kernel::of(&node.planner.clone().whole().changes));
    let pods = [
        ("one", "10.64.1.2", 80),
        ("two", "10.64.1.3", 81),
        ("three", "10.64.1.4", 80),
    ];
    for (name, address, port) in pods {
        node.set(&object(json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "shop", "uid": name},
            "spec": {"nodeName": "a", "containers": [{"name": "c", "ports": [{"containerPort": 8080, "hostPort": port}]}]},
            "status": {"podIP": address},
        })));
        check(&node);
    }
    for (name, ..) in pods {
        node.planner.remove_pod(name);
        node.follow();
        check(&node);
    }
}
