//! A fake cluster that serves names and records the resolutions reported to it.

use std::{
    net::{IpAddr, SocketAddr},
    sync::{Arc, Mutex},
    time::Duration,
};

use serde_json::{Value, json};
use skep_api::Object;
use skep_net_dns::{BindTarget, Client, Cluster, Error, Resolver, Serving, Settings};
use skep_net_plan::{
    facts::Facts,
    names::{Answer, Names, NotReady, RecordType},
    settings::Settings as NetworkSettings,
};
use tokio::runtime::Runtime;

/// Pod, name and addresses.
type Resolution = (String, String, Vec<String>);

/// The state of the facts about the namespace `shop`.
#[derive(Clone, Copy)]
pub(crate) enum Shop {
    Known,
    Unknown,
}

/// A resolver that answers the pod `web-1`.
pub(crate) struct TestCluster {
    names: Arc<TestNames>,
    resolver: Resolver,
    runtime: Runtime,
}

struct TestNames {
    facts: Facts,
    settings: NetworkSettings,
    resolutions: Mutex<Vec<Resolution>>,
}

impl TestCluster {
    pub(crate) fn new(shop: Shop, machine: &[SocketAddr]) -> Self {
        let names = Arc::new(TestNames {
            facts: match shop {
                Shop::Known => facts(),
                Shop::Unknown => Facts::default(),
            },
            settings: NetworkSettings {
                pods: "10.78.0.0/16".parse().unwrap(),
                services: "10.96.0.0/12".parse().unwrap(),
                domain: "cluster.local".to_owned(),
                direct_routes: false,
            },
            resolutions: Mutex::default(),
        });
        let machine = machine.to_vec();
        let settings = Settings {
            address: IpAddr::from([10, 96, 0, 10]),
            machine: Box::new(move || machine.clone()),
            domains: Vec::new(),
        };
        Self {
            resolver: Resolver::new(names.clone(), settings),
            names,
            runtime: Runtime::new().unwrap(),
        }
    }

    pub(crate) fn serve(&self, target: BindTarget<'_>) -> Result<Serving, Error> {
        let _inside = self.runtime.enter();
        let client = Client {
            searches: vec!["plant.example".to_owned()],
            namespace: "shop".to_owned(),
            pod: "web-1".to_owned(),
            uid: "1".to_owned(),
            servers: None,
        };
        self.resolver.serve(client, target)
    }

    pub(crate) fn check(&self) -> Result<(), String> {
        let checked = self.resolver.check("dns-version.cluster.local");
        self.runtime.block_on(checked).map_err(|error| error.to_string())
    }

    /// The external names that pods have resolved.
    pub(crate) fn resolutions(&self) -> Vec<Resolution> {
        self.names.resolutions.lock().unwrap().clone()
    }
}

#[async_trait::async_trait]
impl Cluster for TestNames {
    fn lookup(&self, _client: &Client, name: &str, wanted: RecordType) -> Result<Option<Answer>, NotReady> {
        Names::new(&self.facts, &self.settings).lookup(name, wanted)
    }

    fn lookup_in_stack(&self, client: &Client, name: &str, wanted: RecordType) -> Option<Answer> {
        Names::new(&self.facts, &self.settings).lookup_in_stack(&client.namespace, name, wanted)
    }

    async fn answered(&self, client: &Client, name: &str, addresses: &[IpAddr], _keep: Duration) {
        let addresses = addresses.iter().map(ToString::to_string).collect();
        self.resolutions
            .lock()
            .unwrap()
            .push((client.pod.clone(), name.to_owned(), addresses));
    }
}

/// `web` with a cluster IP, `docs`, an alias of `api.example.com`, and `many`, headless with 200 endpoints.
fn facts() -> Facts {
    let service = |name: &str, spec: Value| {
        let metadata = json!({"name": name, "namespace": "shop"});
        json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
    };
    let endpoints: Vec<_> = (0..200)
        .map(|last| json!({"addresses": [format!("10.78.1.{last}")]}))
        .collect();
    let labels = json!({"kubernetes.io/service-name": "many"});
    let documents = [
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}),
        service(
            "web",
            json!({"clusterIP": "10.96.1.2", "ports": [{"name": "http", "port": 80}]}),
        ),
        service(
            "docs",
            json!({"type": "ExternalName", "externalName": "api.example.com"}),
        ),
        service("many", json!({"clusterIP": "None"})),
        json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
            "metadata": {"name": "many-1", "namespace": "shop", "labels": labels},
            "addressType": "IPv4", "endpoints": endpoints,
        }),
    ];
    let mut facts = Facts::default();
    facts.begin_snapshot();
    for document in documents {
        facts.set(&serde_json::from_value::<Object>(document).unwrap());
    }
    facts.end_snapshot();
    facts
}
