//! Images travel between machines: through two servers behind a firewall, across a crash, as deltas, and to a new node.

use std::{fs, process::Stdio, time::Duration};

use serde_json::json;
use skep_image_registry::{Descriptor, Store};
use skep_tests::{
    ControlPlane, Engine, Lan, Loopback, Machine, as_soon_as, eventually, registry::small_image, words,
};

const SOON: Duration = Duration::from_secs(120);
const PAYLOAD_BYTES: usize = 3_000_000;

/// Returns the layer with the payload.
fn load(cluster: &ControlPlane, name: &str, payload: &[u8]) -> Descriptor {
    let layout = cluster.path("layout");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let image = runtime.block_on(small_image(&Store::new(&layout), name, payload));
    let index = json!({"schemaVersion": 2, "manifests": [image.descriptor()]});
    fs::write(layout.join("index.json"), index.to_string()).expect("the index");
    cluster.ok(&["image", "load", &layout.to_string_lossy(), "--name", name]);
    image.layers[1].clone()
}

fn add_node(cluster: &mut ControlPlane, machine: &Machine, zone: &str) -> (String, Store) {
    let index = cluster.add_agent(machine, &machine.engine.host(), &[]);
    let agent = &cluster.agents[index];
    cluster.ok(&[
        "label",
        "node",
        &agent.name,
        &format!("topology.kubernetes.io/zone={zone}"),
    ]);
    (agent.name.clone(), Store::new(agent.data_dir().join("images")))
}

fn close_blob_port(machine: &Machine) {
    let rule = "-I INPUT -p tcp --dport 7448 -j REJECT".split(' ');
    assert!(
        machine
            .engine
            .command("iptables")
            .args(rule)
            .status()
            .expect("iptables is installed")
            .success()
    );
}

#[test]
fn an_image_reaches_a_far_site_and_outlives_its_first_node() {
    let lan = Lan::new();
    let machines = [0, 1, 2].map(|index| lan.empty_machine(index));
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.add_server(&machines[0], &[]);
    add_node(&mut cluster, &machines[0], "office");
    close_blob_port(&machines[0]);
    cluster.ok(&words(
        "image settings --offline --copies=1 --limit=harbour=8Mbit",
    ));
    let mut payload: Vec<u8> = (0..PAYLOAD_BYTES).map(|_| rand::random()).collect();
    let first = load(&cluster, "web:1", &payload);
    payload.splice(..PAYLOAD_BYTES / 20, *b"second version\n");
    let second = load(&cluster, "web:2", &payload);

    // Later agents join the second server, so their requests are forwarded to the first.
    cluster.add_server(&machines[0], &[]);
    cluster.addresses[0] = cluster.addresses[1].clone();
    let (far, store) = add_node(&mut cluster, &machines[1], "harbour");
    let mut prefetch = cluster
        .command(&["image", "prefetch", "web:1"])
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    as_soon_as("most of the layer has arrived", SOON, || {
        let partial = fs::metadata(store.partial_path(first.digest)).map_or(0, |file| file.len());
        (store.size(first.digest).unwrap_or(partial) > first.size * 3 / 4).then_some(())
    });
    cluster.agents[1].kill();
    prefetch.wait().unwrap();
    assert!(cluster.agents[1].log().contains("blobs pass through the server"));
    let before = machines[1].traffic();
    cluster.start_agent(1, &machines[1]);
    eventually("the transfer has resumed", SOON, || {
        (cluster.skep(&["image", "prefetch", "web:1", "--node", &far]).code == 0).then_some(())
    });
    assert!(machines[1].traffic() - before < first.size);

    let before = machines[1].traffic();
    cluster.ok(&["image", "settings", "--copies=2"]);
    eventually("the second version has a second copy", SOON, || {
        cluster
            .ok(&["image", "prefetch", "web:2", "--node", &far, "--dry-run"])
            .contains("1/1")
            .then_some(())
    });
    let delta = machines[1].traffic() - before;
    assert!(delta < second.size / 3, "{delta} bytes");

    cluster.agents[0].kill();
    let (new, _) = add_node(&mut cluster, &machines[2], "harbour");
    let spec = json!({"nodeName": new, "containers": [{"name": "main", "image": "web:2"}]});
    cluster.apply(
        &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": spec}).to_string(),
    );
    eventually("the new node runs the image", SOON, || {
        cluster
            .skep(&["logs", "web"])
            .stdout
            .starts_with("second version")
            .then_some(())
    });
    assert!(!cluster.agents[2].log().contains("blobs pass through the server"));
}

#[test]
fn a_transfer_outlasts_the_leader() {
    let mut cluster = ControlPlane::on_loopback(3);
    let engine = Engine::shared().host();
    cluster.add_agent(&Loopback, &engine, &["--zone", "office"]);
    cluster.ok(&words(
        "image settings --offline --copies=1 --limit=harbour=2Mbit",
    ));
    let payload: Vec<u8> = (0..PAYLOAD_BYTES).map(|_| rand::random()).collect();
    let layer = load(&cluster, "web:1", &payload);
    let far = cluster.add_agent(&Loopback, &engine, &["--zone", "harbour"]);
    let store = Store::new(cluster.agents[far].data_dir().join("images"));
    let leader = cluster.leader();

    let mut prefetch = cluster.command(&["image", "prefetch", "web:1"]).spawn().unwrap();
    as_soon_as("the transfer has begun", SOON, || {
        fs::metadata(store.partial_path(layer.digest)).ok()
    });
    cluster.servers[leader].kill();

    assert!(prefetch.wait().unwrap().success());
    assert_eq!(store.size(layer.digest), Some(layer.size));
}
