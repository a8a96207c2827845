//! What Compose cannot judge of the daily commands: words with two meanings, the releases of partial deployments, and health.

use std::fs;

use skep_tests::{Cluster, Engine, WEB_V1, assert_contains, assert_refused, eventually, words};

use super::{SOON, get, project::Project};

const FILE: &str = "
services:
  web: {image: WEB, restart: always, stop_grace_period: 0s, ports: ['8000:8080'], environment: [VERSION, SITE]}
  db: {image: WEB, restart: 'no', stop_grace_period: 0s}
  setup: {image: WEB, entrypoint: [busybox, test, '$VERSION', '=', '2']}
";

const INGRESS: &str = "
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: front, namespace: shop}
spec: {defaultBackend: {service: {name: web-published, port: {number: 8000}}}}
";

#[test]
fn a_project_is_operated_from_its_directory() {
    let cluster = &Cluster::start_on(Engine::own("days", 68));
    let shop = Project {
        cluster,
        name: "shop",
        is_skeps: true,
    };
    fs::create_dir(cluster.path("shop")).unwrap();
    for (name, text) in [
        ("compose.yaml", FILE),
        (".env", "SITE=any"),
        ("site.env", "SITE=north"),
    ] {
        fs::write(cluster.path("shop").join(name), text.replace("WEB", WEB_V1)).unwrap();
    }
    shop.ok("up --rollback-on-failure --values site.env");
    assert_contains(&shop.ok("exec web busybox env").stdout, "SITE=north");
    let address = shop.ok("port web 8080").stdout;
    assert_eq!(get(cluster, &format!("http://{}/version", address.trim())), "v1");
    ended_services_are_judged(shop);
    unclear_words_change_nothing(shop);
    an_ingress_that_loses_its_backend_is_named(shop);
}

fn ended_services_are_judged(shop: Project<'_>) {
    let skep = |line: &str| shop.cluster.skep(&words(line));
    let says = |text: &str| {
        eventually(text, SOON, || {
            skep("app status shop").stdout.contains(text).then_some(())
        });
    };
    says("Healthy");
    assert!(!skep("status").stdout.contains("shop/setup"));
    let others = shop.ok("ps -q web db").stdout;
    assert_eq!(shop.run("up setup", "3").code, 0);
    says("setup exited with code 1, and its `restart` leaves it so");
    assert_contains(&skep("status").stdout, "setup");

    // The release of one service has the others too.
    shop.ok("up setup --wait");
    shop.cluster.ok(&words("app rollback shop -n shop --wait=false"));
    says("setup exited with code 1");
    assert_eq!(shop.ok("ps -q web db").stdout, others);
}

fn unclear_words_change_nothing(shop: Project<'_>) {
    let before = shop.ok("ps -q web db").stdout;
    shop.ok("deploy db setup");
    for (line, refusal) in [
        ("up wbe", "has no service wbe"),
        ("stop db", "is a service of shop, and also a stack"),
        ("stop --timeout 5 web", "stop_grace_period"),
        ("down web", "only whole stacks are removed"),
        ("down -v shop", "write --volumes or --verbose"),
        ("rm", "Compose's `rm` is not supported"),
    ] {
        assert_refused(&shop.run(line, "2"), refusal);
    }
    assert_eq!(shop.ok("-p shop ps -q web db").stdout, before);
}

fn an_ingress_that_loses_its_backend_is_named(shop: Project<'_>) {
    shop.cluster.apply(INGRESS);
    let warnings = |ports: &str, line: &str| {
        let text = FILE.replace("WEB", WEB_V1).replace("'8000:8080'", ports);
        fs::write(shop.cluster.path("shop/compose.yaml"), text).unwrap();
        let stderr = shop.ok(line).stderr;
        String::from_iter(stderr.lines().filter(|line| line.contains("ingress/front")))
    };
    assert_eq!(warnings("'8000:8080', '8001:8080'", "up"), "");
    assert_eq!(warnings("", "up setup --no-deps"), "");
    assert_contains(
        &warnings("", "up --dry-run"),
        "leads to service/web-published, which",
    );
    assert_contains(
        &warnings("'8001:8080'", "up"),
        "leads to port 8000 of service/web-published",
    );
}
