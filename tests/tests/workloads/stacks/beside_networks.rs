//! Networks, names and the machine's files under Docker Compose and under skep.

use std::{
    fs,
    os::unix::fs::{PermissionsExt, chown},
};

use skep_tests::{Cluster, Engine, WEB_V1, assert_contains, assert_refused, eventually, words};

use super::{SOON, get, project::Project};

/// Each service answers with its `PAGE`.
const COMMON: &str = "
x-web: &web
  image: WEB
  init: true
  restart: always
  stop_grace_period: 1s
  entrypoint: [sh, -c, 'mkdir -p /site; echo $$PAGE >/site/index.html; exec httpd -f -h /site']
";

const SHOP: &str = "
networks: {shared: {name: NAME-shared}}
secrets: {key: {file: ./key}}
services:
  back:
    <<: *web
    environment: {PAGE: 'back $VERSION'}
    container_name: NAME-till
    networks: {default: {aliases: [private]}, shared: {aliases: [api.shop.test]}}
  pair: {<<: *web, environment: {PAGE: pair}, deploy: {replicas: 2}}
  gateway:
    <<: *web
    hostname: mail.example.com
    devices: ['/dev/zero:/dev/stick']
    secrets: [key]
    volumes: ['./conf:/conf:ro']
";

const NEIGHBOUR: &str = "
networks: {default: {external: true, name: SHOP-shared}}
services: {client: *web}
";

const PROXY: &str = "
networks: {default: {external: true, name: edge}}
services:
  traefik:
    <<: *web
    entrypoint: [/traefik]
    command: [--providers.docker, --providers.docker.exposedByDefault=false, --providers.docker.network=edge,
      --providers.providersThrottleDuration=10ms, --global.checkNewVersion=false]
    ports: ['8003:80']
    volumes: ['TRAEFIK:/traefik:ro', 'SOCKET:/var/run/docker.sock', '/lib:/lib:ro', '/lib64:/lib64:ro']
";

const WIKI: &str = "
networks:
  edge: {external: true}
  default: {ipam: {config: [{subnet: 172.29.7.0/24}]}}
services:
  app:
    <<: *web
    container_name: wiki
    environment: {PAGE: 'wiki $VERSION'}
    expose: [80]
    dns: [172.29.7.53]
    labels: [traefik.enable=true, 'traefik.http.routers.wiki.rule=Path(`/`)']
    networks: {default: , edge: {aliases: [docs]}}
  names:
    <<: *web
    entrypoint: [/dnsmasq, --no-daemon, --user=, --group=, --no-resolv, --address=/printer.test/192.0.2.44]
    volumes: ['/usr/sbin/dnsmasq:/dnsmasq:ro', '/lib:/lib:ro', '/lib64:/lib64:ro']
    networks: {default: {ipv4_address: 172.29.7.53}}
";

const RESOLVE_BACK: &str = r"ping -c1 back >/ping && sed -n '1s/.*(\(.*\)).*/\1/p' /ping";

fn create<'a>(cluster: &'a Cluster, name: &'a str, is_skeps: bool, file: &str) -> Project<'a> {
    let directory = cluster.path(name);
    let text = format!("{COMMON}{file}")
        .replace("WEB", WEB_V1)
        .replace("NAME", name);
    fs::create_dir_all(&directory).unwrap();
    fs::write(directory.join("compose.yaml"), text).unwrap();
    Project {
        cluster,
        name,
        is_skeps,
    }
}

fn deploy(project: Project<'_>, flags: &str, version: &str) {
    let outcome = project.run(format!("up --wait {flags}").trim_end(), version);
    assert_eq!(outcome.code, 0, "{outcome:?}");
}

fn fetch(project: Project<'_>, service: &str, host: &str) -> String {
    project.shell(service, &format!("timeout 5 wget -qO- http://{host}/"))
}

fn observe(cluster: &Cluster, name: &str, is_skeps: bool) -> Vec<String> {
    let shop = create(cluster, name, is_skeps, SHOP);
    let [key, conf] = ["key", "conf"].map(|file| cluster.path(name).join(file));
    fs::write(&conf, "first").unwrap();
    fs::write(&key, "private").unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o400)).unwrap();
    chown(&key, Some(999), Some(999)).unwrap();
    deploy(shop, "", "1");
    fs::write(&conf, "edited").unwrap();
    let mut seen = Vec::from(
        [
            "hostname; hostname -f; hostname -s",
            "head -c 3 /dev/stick | wc -c",
            "stat -Lc '%a %u' /run/secrets/key",
            "cat /conf",
            "nslookup -type=a back. 127.0.0.11 | grep -c ^Name",
        ]
        .map(|line| shop.shell("gateway", line)),
    );
    seen.push(shop.shell("back", &format!("ip address | grep -cw $({RESOLVE_BACK})")));

    // As nginx does, the gateway resolves the name once.
    let address = shop.shell("gateway", RESOLVE_BACK);
    let replicas = || {
        shop.shell(
            "gateway",
            "nslookup -type=a pair. 127.0.0.11 | sed -n 's/^Address: //p'",
        )
    };
    eventually("both replicas have the name", SOON, || {
        (replicas().lines().count() == 2).then_some(())
    });
    let replicas = replicas();
    assert_eq!(shop.verb("restart", &["back"]).code, 0);
    seen.push(fetch(shop, "gateway", address.trim()));
    assert_eq!(shop.verb("restart", &["pair"]).code, 0);
    for replica in replicas.lines() {
        seen.push(shop.shell(
            "gateway",
            &format!("timeout 30 sh -c 'until wget -qO- {replica}; do sleep 0.2; done'"),
        ));
    }
    deploy(shop, "", "2");
    seen.push(fetch(shop, "gateway", address.trim()));

    let other = format!("{name}-neighbour");
    let neighbour = create(cluster, &other, is_skeps, &NEIGHBOUR.replace("SHOP", name));
    deploy(neighbour, "", "1");
    for host in ["back", "api.shop.test", &format!("{name}-till")] {
        seen.push(fetch(neighbour, "client", host));
    }
    for host in ["private", "gateway"] {
        seen.push(neighbour.shell(
            "client",
            &format!("timeout 2 nslookup -type=a {host}. | grep -c ^Name; true"),
        ));
    }
    seen
}

#[test]
fn names_addresses_devices_and_files_are_as_under_compose() {
    let cluster = &Cluster::start_on(Engine::own("names", 171));
    let (seen, expected) = std::thread::scope(|scope| {
        let expected = scope.spawn(|| observe(cluster, "theirs", false));
        (observe(cluster, "ours", true), expected.join().unwrap())
    });
    assert_eq!(seen, expected);
    let typo = create(
        cluster,
        "ours",
        true,
        &format!("{SHOP}    image: 127.0.0.1:1/typo"),
    );
    assert_refused(&typo.run("up", "2"), "nothing was deployed");
    // Only `deploy` restarts a service for its edited file.
    let ours = create(cluster, "ours", true, SHOP);
    assert!(!ours.ok("up --dry-run").stdout.contains("restarts"));
    assert_contains(
        &ours.ok("deploy --dry-run").stdout,
        "gateway configured, restarts",
    );
    assert!(
        cluster
            .engine
            .docker_lines(&words("network ls --quiet --filter=name=ours"))
            .is_empty()
    );
}

fn assert_connected(proxy: Project<'_>, wiki: Project<'_>, page: &str) {
    eventually(&format!("Traefik routes to {page}"), SOON, || {
        (get(proxy.cluster, "http://127.0.0.1:8003/") == page).then_some(())
    });
    for host in ["app", "wiki", "docs"] {
        assert_eq!(fetch(proxy, "traefik", host), page);
    }
    assert_eq!(fetch(wiki, "app", "traefik"), page);
    assert_contains(&wiki.shell("app", "nslookup -type=a printer.test."), "192.0.2.44");
    assert_contains(&wiki.shell("app", "ping -c1 names"), "172.29.7.53");
}

#[test]
fn projects_behind_traefik_move_in_one_at_a_time() {
    let cluster = &Cluster::start_on(Engine::own("traefik", 172));
    let engine = &cluster.engine;
    engine.docker_lines(&words("network create edge"));
    let file = PROXY
        .replace(
            "TRAEFIK",
            concat!(env!("CARGO_MANIFEST_DIR"), "/../target/traefik/bin/traefik"),
        )
        .replace("SOCKET", engine.host().trim_start_matches("unix://"));
    let mut proxy = create(cluster, "proxy", false, &file);
    let wiki = create(cluster, "wiki", false, WIKI);
    deploy(proxy, "", "1");
    deploy(wiki, "", "1");
    assert_connected(proxy, wiki, "wiki 1\n");

    let apart = create(
        cluster,
        "wiki",
        true,
        &WIKI.replace("labels: [", "labels: [skep.io/engine-networks=false, "),
    );
    let plan = apart.ok("deploy --dry-run").stderr;
    assert_contains(&plan, "cut off from these containers on network edge");
    assert_contains(&plan, "proxy-traefik-1");

    let wiki = create(cluster, "wiki", true, WIKI);
    deploy(wiki, "--adopt names", "1");
    assert_refused(&wiki.run("up", "1"), "pass --adopt");
    deploy(wiki, "--adopt", "1");
    assert_connected(proxy, wiki, "wiki 1\n");
    proxy.is_skeps = true;
    deploy(proxy, "--adopt", "1");
    deploy(wiki, "", "2");
    assert_connected(proxy, wiki, "wiki 2\n");
    assert_eq!(wiki.verb("run --rm -T --entrypoint true", &["names"]).code, 0);

    // Without Compose's network, the agent creates one, which goes with the stack.
    wiki.ok("rm wiki");
    Project {
        is_skeps: false,
        ..wiki
    }
    .ok("down");
    deploy(wiki, "", "3");
    assert_connected(proxy, wiki, "wiki 3\n");
    assert_contains(&wiki.ok("rm wiki").stdout, "network wiki_default deleted");
}
