//! The sources from which images reach `skep bundle create`: a proxy, a slow registry, the engine, a running cluster.

use std::fs;

use nix::sched::{CloneFlags, unshare};
use skep_image_registry::{Descriptor, Reference, Store};
use skep_tests::{
    Background, ControlPlane, Engine, WEB_V1, WEB_V2, as_soon_as, eventually, manifest,
    registry::{Registry, small_image},
};

use super::{WITHIN, Workstation, noise};

const CREATE: &str = "skep bundle create --no-programs";
const ADDRESS: [u8; 4] = [192, 0, 2, 1];

/// Only the proxy, which connects from the registry's own address, passes.
const FIREWALL: &str = "
table ip office {
  chain input {
    type filter hook input priority 0
    ip saddr 192.0.2.2 ip daddr 192.0.2.1 reject with tcp reset
  }
}
";

/// Moves this thread, and the processes that it starts, into a network of their own. They reach [`ADDRESS`] from 192.0.2.2.
fn isolated_workstation() -> Workstation {
    unshare(CloneFlags::CLONE_NEWNET).unwrap();
    let workstation = Workstation::new();
    workstation.ok("ip link set lo up mtu 1500; ip address add 192.0.2.2 dev lo; ip route add local 192.0.2.1 dev lo src 192.0.2.2");
    workstation
}

/// Returns the image, and the layer with the payload.
async fn publish(workstation: &Workstation, registry: &Registry, payload: &[u8]) -> (Reference, Descriptor) {
    let store = Store::new(workstation.path("store"));
    let name = "registry.internal/shop:1";
    let layer = small_image(&store, name, payload).await.layers[1].clone();
    (registry.push(&store, &name.parse().unwrap()).await, layer)
}

#[tokio::test]
async fn a_registry_is_reached_through_the_proxy() {
    let workstation = isolated_workstation();
    let plain = Registry::start();
    publish(&workstation, &plain, b"goods").await;
    workstation.ok(
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out tls.crt \
        -subj /CN=registry -addext subjectAltName=IP:192.0.2.1 -addext basicConstraints=CA:false",
    );
    let registry = plain.with_tls(ADDRESS, &workstation.path(""));
    workstation.write(
        "proxy.conf",
        "Listen 127.0.0.1\nPort 3128\nBind 192.0.2.1\nBasicAuth builder secret\n",
    );
    let _proxy = Background(
        workstation
            .command("exec tinyproxy -d -c proxy.conf >proxy.log")
            .spawn()
            .unwrap(),
    );
    eventually("the proxy listens", WITHIN, || {
        std::net::TcpStream::connect("127.0.0.1:3128").ok()
    });
    let create = |user: &str, excepted: &str| {
        format!(
            "SSL_CERT_FILE=tls.crt HTTPS_PROXY=http://{user}127.0.0.1:3128 NO_PROXY={excepted} \
             {CREATE} --pull --image {}/shop:1 -o a.bundle",
            registry.address()
        )
    };

    // The proxy refuses, and the direct route is open.
    workstation.ok(&create("", ""));
    workstation.write("firewall.nft", FIREWALL);
    workstation.ok("nft -f firewall.nft");
    workstation.ok(&create("builder:secret@", ""));
    workstation.refuses(&create("", ""), "through the proxy http://127.0.0.1:3128/: 407");
    workstation.refuses(&create("builder:secret@", "192.0.2.0/24"), "refused");
    assert!(
        !workstation
            .run(&create("builder:mistyped@", ""), 1)
            .contains("mistyped")
    );
}

#[tokio::test]
async fn a_killed_download_from_a_registry_without_tls_resumes() {
    let workstation = isolated_workstation();
    let registry = Registry::start_on(ADDRESS);
    let (image, layer) = publish(&workstation, &registry, &noise(1, 8 << 20)).await;
    let create = format!("{CREATE} --pull --image {image} -o a.bundle");
    workstation.refuses(&create, "TLS failed");

    workstation.ok("tc qdisc add dev lo root tbf rate 1mbit burst 64kb latency 200ms");
    let first = Background(
        workstation
            .command(&format!("exec {create} --insecure"))
            .spawn()
            .unwrap(),
    );
    let partial = Store::new(workstation.path("a.bundle.parts")).partial_path(layer.digest);
    as_soon_as("a part of the layer has arrived", WITHIN, || {
        fs::metadata(&partial).ok().filter(|file| file.len() > 0)
    });
    drop(first);
    let rest = layer.size - fs::metadata(&partial).unwrap().len();
    workstation.ok(&format!(
        "tc qdisc del dev lo root; {create} --insecure; skep bundle verify a.bundle"
    ));

    assert!(
        registry
            .log()
            .contains(&format!("{} HTTP/1.1\" 206 {rest} ", layer.digest))
    );
    assert!(!workstation.path("a.bundle.parts").exists());
}

#[test]
fn a_delta_exports_only_the_images_that_have_changed() {
    let workstation = Workstation::new();
    let engine = Engine::own("exports", 30);
    let on_engine = |script: String| format!("export DOCKER_HOST={}; {script}", engine.host());
    let create = format!("{CREATE} --image shop:1,till:1");
    let images = |file: &str| {
        let contents = workstation.ok(&format!("tar xOf {file} bundle.json"));
        serde_json::from_str::<serde_json::Value>(&contents).unwrap()["images"].clone()
    };

    workstation.prints(
        &on_engine(format!(
            "docker tag {WEB_V1} shop:1; docker tag {WEB_V1} till:1; {create} -o first"
        )),
        &["Exporting 2 of"],
    );
    workstation.prints(
        &on_engine(format!(
            "docker tag {WEB_V2} shop:1; {create} --since first -o second"
        )),
        &["Exporting 1 of"],
    );
    assert!(
        !workstation
            .ok(&on_engine(format!("{create} --since second -o third")))
            .contains("Exporting")
    );
    workstation.ok(&on_engine(format!("{create} -o whole")));
    assert_ne!(images("first"), images("whole"));
    assert_eq!(
        [images("second"), images("third")],
        [images("whole"), images("whole")]
    );
}

#[tokio::test]
async fn images_of_a_namespace_are_added() {
    let cluster = ControlPlane::on_loopback(1);
    let registry = Registry::start();
    let workstation = Workstation::with_config(&cluster.config());
    let (image, _) = publish(&workstation, &registry, b"goods").await;
    let create = format!("{CREATE} --pull --images-of default -o a.bundle");

    workstation.refuses(&create, "the namespace has no pods");
    cluster.apply(&manifest::pod(
        "operated",
        &format!("{{name: main, image: '{image}'}}"),
        "",
    ));
    workstation.prints(&create, &[&image.to_string()]);
}
