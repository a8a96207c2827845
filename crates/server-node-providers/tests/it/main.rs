//! Provisioners against providers that work, fail, hang and lie.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

mod grpc;
mod hook;

use std::sync::Mutex;

use expect_test::expect;
use skep_api::{Machine, MachinePhase, Node, NodePool, NodePoolStatus, PoolAutoscaling, Time};
use skep_server_node_providers::{
    Cluster, Join, ProviderError, Provisioner,
    config::{AutoscalingConfig, Provider},
};
use skep_test_kit::at;

/// A cluster with the pool `general`, whose provider is named `cloud`.
struct Fake {
    pool: Mutex<NodePool>,
    nodes: Mutex<Vec<Node>>,
    provider: Provider,
}

impl Fake {
    fn new(provider: &str) -> Self {
        let mut config =
            AutoscalingConfig::parse(&format!("\u{feff}providers:\r\n  cloud: {provider}\r\n")).unwrap();
        let mut pool = NodePool::default();
        pool.metadata.name = "general".to_owned();
        pool.spec.autoscaling = Some(PoolAutoscaling::default());
        Self {
            pool: Mutex::new(pool),
            nodes: Mutex::default(),
            provider: config.providers.remove("cloud").unwrap(),
        }
    }

    /// Puts a machine into a phase, as the autoscaler does.
    fn set(&self, name: &str, phase: MachinePhase) {
        let machines = &mut self.pool.lock().unwrap().status.machines;
        match machines.iter_mut().find(|machine| machine.name == name) {
            Some(machine) => machine.phase = phase,
            None => machines.push(Machine {
                name: name.to_owned(),
                provider: "cloud".to_owned(),
                phase,
                ..Machine::default()
            }),
        }
    }

    /// A new leader that syncs three times; returns the machines.
    async fn lead(&self) -> String {
        let mut provisioner = Provisioner::new(self, "cloud", Some(&self.provider));
        for _ in 0..3 {
            provisioner.sync().await.unwrap();
        }
        let machines = self.status().machines.into_iter();
        machines
            .map(|one| {
                format!("{} {:?} {}{}", one.name, one.phase, one.id, one.message)
                    .trim()
                    .to_owned()
            })
            .collect::<Vec<_>>()
            .join(", ")
    }

    fn status(&self) -> NodePoolStatus {
        self.pool.lock().unwrap().status.clone()
    }
}

#[async_trait::async_trait]
impl Cluster for Fake {
    fn now(&self) -> Time {
        at(100)
    }

    async fn pool(&self) -> Result<NodePool, ProviderError> {
        Ok(self.pool.lock().unwrap().clone())
    }

    async fn write(&self, pool: NodePool) -> Result<bool, ProviderError> {
        *self.pool.lock().unwrap() = pool;
        Ok(true)
    }

    fn node(&self, id: &str) -> Option<Node> {
        self.nodes
            .lock()
            .unwrap()
            .iter()
            .find(|node| node.is_instance(id))
            .cloned()
    }

    async fn join(&self, _: u32, _: u64) -> Result<Option<Join>, ProviderError> {
        Ok(Some(Join {
            servers: vec!["server.internal:7443".to_owned()],
            token: "sesame".to_owned(),
        }))
    }

    async fn remove_node(&self, name: &str) -> Result<(), ProviderError> {
        self.nodes
            .lock()
            .unwrap()
            .retain(|node| node.metadata.name != name);
        Ok(())
    }
}

#[test]
fn a_wrong_configuration_names_its_entry() {
    let files = [
        "provider: {}",
        "providers: {a: {hook: {command: [machines.sh]}}}",
        "providers: {a: {hook: {command: [/machines.sh], timeout: 5}}}",
        "providers: {a: {ipmi: {}}}",
        "providers: {a: {externalGrpc: {address: 'cloud.internal:1', nodeGroups: {p/a: g, p/b: g}}}}",
        "metricSources: {a: {url: 'http://queue.internal'}}",
        "metricSources: {a: {url: queue.internal, namespaces: []}}",
    ];
    expect![[r#"
        unknown field `provider`, expected `providers` or `metricSources`
        providers.a: command should begin with an absolute path, such as [/etc/skep/machines.sh]
        providers.a: timeout 5 is not a duration from 1s to 1h
        providers.a: unknown variant `ipmi`, expected one of `hook`, `externalGrpc`, `wakeOnLan`
        providers.a: nodeGroups names `g` twice; each zone of a pool needs a group of its own
        metricSources.a: missing field `namespaces`
        metricSources.a: `queue.internal` is not an http or https URL"#]]
    .assert_eq(
        &files
            .map(|text| AutoscalingConfig::parse(text).unwrap_err())
            .join("\n"),
    );
}

#[test]
fn a_metric_source_serves_only_its_namespaces() {
    let config = AutoscalingConfig::parse(
        "metricSources: {queue: {url: 'http://queue.internal', namespaces: [shop]}}",
    )
    .unwrap();
    assert_eq!(
        ["shop", "other"].map(|namespace| config.metric_source("queue", namespace).is_some()),
        [true, false]
    );
}
