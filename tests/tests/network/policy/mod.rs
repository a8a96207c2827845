//! NetworkPolicies and EgressPolicies on a real engine and kernel: what they refuse, from when on, and how that is seen.

mod cluster_wide;
mod dns;
mod grpc;
#[cfg(test)]
mod matrix;

use std::{fs, path::Path, process::Stdio, time::Duration};

use skep_tests::{Background, Cluster, ControlPlane, Engine, Host, Lan, SLEEPER, WEB_V1, eventually};

const SOON: Duration = Duration::from_secs(60);

/// Nobody may connect to anybody.
const DENY: &str = "
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: deny}
spec: {podSelector: {}, policyTypes: [Ingress, Egress]}
";

/// A cluster whose pods skep connects.
fn start(engine: Engine, args: &[&str]) -> Cluster {
    Cluster::start_on_with(engine, &[&["--pod-network", "skep"], args].concat())
}

fn pod(name: &str, image: &str, command: &str) -> String {
    let command = match command {
        "" => String::new(),
        script => format!(", command: [sh, -c, {}]", serde_json::Value::from(script)),
    };
    format!(
        "---
apiVersion: v1
kind: Pod
metadata: {{name: {name}, labels: {{app: {name}}}}}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{{name: main, image: '{image}', imagePullPolicy: Never, ports: [{{name: http, containerPort: 8080}}]{command}}}]
"
    )
}

/// Lets the pods of one app connect to those of another one, at the port `http` and at 9000.
fn edge(from: &str, to: &str) -> String {
    let selects = |app: &str| format!("podSelector: {{matchLabels: {{app: {app}}}}}");
    let ports = "ports: [{port: http}, {port: 9000}]";
    let client = selects(from);
    let server = selects(to);
    format!(
        "---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{name: {from}-to-{to}}}
spec: {{{server}, policyTypes: [Ingress], ingress: [{{from: [{{{client}}}], {ports}}}]}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{name: {from}-may-use-{to}}}
spec: {{{client}, policyTypes: [Egress], egress: [{{to: [{{{server}}}], {ports}}}]}}
"
    )
}

fn wait_ready(cluster: &Cluster, pods: &[&str]) {
    let pods: Vec<String> = pods.iter().map(|name| format!("pod/{name}")).collect();
    let mut wait = vec!["wait", "--for=condition=Ready", "--timeout=180s"];
    wait.extend(pods.iter().map(String::as_str));
    cluster.ok(&wait);
}

fn address(pod: &serde_json::Value) -> String {
    let address = pod["status"]["podIP"].as_str();
    address.expect("a pod that is ready has an address").to_owned()
}

/// A pod's first process: it requests a page once, prints the result, and keeps running.
fn first_try(server: &str) -> String {
    format!("busybox timeout 3 wget -qO- http://{server}:8080/version; echo tried; exec /start")
}

fn first_output(cluster: &Cluster, pod: &str) -> String {
    eventually(&format!("{pod} has tried"), SOON, || {
        let log = cluster.skep(&["logs", pod]).stdout;
        log.contains("tried").then_some(log)
    })
}

#[test]
fn policies_hold_from_the_first_process_on_and_cut_what_they_no_longer_allow() {
    let cluster = start(Engine::own("policy", 46), &[]);
    let receive = "httpd -f -p 8080 -h /www & busybox nc -ll -p 9000 -e sh -c 'cat >>/tmp/got'";
    cluster.apply(&(DENY.to_owned() + &pod("db", WEB_V1, receive) + &edge("web", "db")));
    wait_ready(&cluster, &["db"]);
    let db = address(&cluster.object("pod/db"));
    let denied_clients = ["one", "two", "three"];
    let all = denied_clients
        .map(|name| pod(name, SLEEPER, &first_try(&db)))
        .concat();
    cluster.apply(&(all + &pod("web", SLEEPER, &first_try(&db))));
    assert_eq!(
        first_output(&cluster, "web"),
        "v1tried\n",
        "what is allowed is so at once"
    );
    for name in denied_clients {
        assert!(!first_output(&cluster, name).contains("v1"), "{name} got through");
    }
    let refusal =
        "refused a connection to pod default/db at port 8080/TCP: not allowed by NetworkPolicy default/deny";
    let url = format!("http://{db}:8080/version");
    eventually("the refusal is an event", SOON, || {
        let again = cluster.skep(&[
            "exec", "one", "--", "busybox", "timeout", "1", "wget", "-qO-", &url,
        ]);
        assert_ne!(again.stdout, "v1", "it got through");
        let events = cluster.ok(&["events", "--for", "pod/one"]);
        (events.contains("ConnectionRefused") && events.contains(refusal)).then_some(())
    });
    let events = cluster.ok(&["events", "--for", "pod/one"]);
    assert_eq!(
        events.matches(refusal).count(),
        1,
        "reported once, not for each packet: {events}"
    );

    let stays_open_until = |change: &dyn Fn()| {
        let send = format!("while echo x; do sleep 0.05; done | busybox nc {db} 9000");
        let mut sender = cluster.command(&["exec", "web", "--", "sh", "-c", &send]);
        let mut sender = sender
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("skep is built");
        let received = || cluster.ok(&["exec", "db", "--", "stat", "-c", "%s", "/tmp/got"]);
        let before = received();
        eventually("the connection is open", SOON, || {
            (received() != before).then_some(())
        });
        change();
        eventually("nothing comes any more", SOON, || {
            let first = received();
            let _ = received();
            let last = received();
            (first == last).then_some(())
        });
        drop(sender.kill());
        drop(sender.wait());
    };
    cluster.ok(&["exec", "db", "--", "touch", "/tmp/got"]);
    stays_open_until(&|| drop(cluster.ok(&["delete", "networkpolicy", "web-to-db"])));
    cluster.apply(&edge("web", "db"));
    stays_open_until(&|| drop(cluster.ok(&["label", "pod", "web", "app=other", "--overwrite"])));
}

#[test]
fn pods_connect_to_the_names_that_a_policy_lists() {
    let lan = Lan::new();
    let at_switch = |words: &[&str]| {
        let mut command = lan.command(Path::new(words[0]));
        command.args(&words[1..]);
        command
    };
    let added = at_switch(&["ip", "addr", "add", "192.168.99.253/24", "dev", "switch"]).status();
    assert!(added.expect("iproute2 is installed").success());
    let pages = tempfile::tempdir().expect("a directory");
    fs::write(pages.path().join("index.html"), "outside").expect("a page");
    let directory = pages.path().display().to_string();
    let web = at_switch(&["busybox", "httpd", "-f", "-p", "8000", "-h", &directory]).spawn();
    let web = Background(web.expect("busybox is installed"));
    // Names below example.com are at the first address, all others at the second.
    dns::serve(&lan, |name| {
        let last = if name.ends_with("example.com") { 254 } else { 253 };
        [192, 168, 99, last].into()
    });
    let machine = lan.machine(3);
    let cluster = start(
        machine.engine,
        &[
            "--domain-servers",
            "example.com=192.168.99.254",
            "--domain-servers",
            "example.org=192.168.99.254",
        ],
    );
    let names = "---
apiVersion: skep.io/v1
kind: EgressPolicy
metadata: {name: names}
spec: {podSelector: {}, egress: [{names: ['*.example.com'], ports: [{port: 8000}]}]}
";
    cluster.apply(&(DENY.to_owned() + names + &pod("client", SLEEPER, "")));
    wait_ready(&cluster, &["client"]);
    let get = |host: &str| {
        let url = format!("http://{host}:8000/");
        let wget = [
            "exec", "client", "--", "busybox", "timeout", "3", "wget", "-qO-", &url,
        ];
        cluster.skep(&wget).stdout
    };
    assert_eq!(get("192.168.99.254"), "", "no pod has resolved a name");
    assert_eq!(get("api.example.com"), "outside");
    assert_eq!(get("api.example.org"), "", "the name is not listed");
    assert_eq!(get("192.168.99.253"), "");
    let events = cluster.ok(&["events", "--for", "pod/client"]);
    let refusal = "refused a connection to 192.168.99.253 at port 8000/TCP: not allowed by";
    assert!(
        events.contains(refusal) && events.contains("EgressPolicy default/names"),
        "{events}"
    );
    drop(web);
}

#[test]
fn a_shop_works_with_one_rule_for_each_connection_that_it_needs() {
    let cluster = start(Engine::own("shop", 47), &[]);
    let services = [
        "ads", "cache", "cart", "catalog", "currency", "db", "email", "front", "orders", "payment",
        "shipping", "tips",
    ];
    let uses: [(&str, &[&str]); 5] = [
        (
            "front",
            &["ads", "cart", "catalog", "currency", "orders", "shipping", "tips"],
        ),
        (
            "orders",
            &[
                "cart", "catalog", "currency", "db", "email", "payment", "shipping",
            ],
        ),
        ("cart", &["cache"]),
        ("catalog", &["db"]),
        ("tips", &["catalog"]),
    ];
    let edges = || {
        uses.iter()
            .flat_map(|(from, all)| all.iter().map(move |to| (*from, *to)))
    };
    let mut shop = DENY.to_owned();
    for name in services {
        shop += &pod(name, WEB_V1, "");
        shop += &format!(
            "---
apiVersion: v1
kind: Service
metadata: {{name: {name}}}
spec: {{selector: {{app: {name}}}, ports: [{{port: 80, targetPort: http}}]}}
"
        );
    }
    for (from, to) in edges() {
        shop += &edge(from, to);
    }
    cluster.apply(&shop);
    wait_ready(&cluster, &services);
    let check = |from: &str| {
        let others: Vec<&str> = services.into_iter().filter(|name| *name != from).collect();
        let request = format!(
            "for s in {}; do (busybox timeout 3 wget -qO- http://$s/version >/dev/null 2>&1 && echo $s) & done; wait",
            others.join(" ")
        );
        let allowed: Vec<&str> = edges().filter(|edge| edge.0 == from).map(|edge| edge.1).collect();
        eventually(&format!("{from} reaches {allowed:?}"), SOON, || {
            let reached = cluster.ok(&["exec", from, "--", "sh", "-c", &request]);
            let mut reached: Vec<&str> = reached.lines().collect();
            reached.sort_unstable();
            assert!(
                reached.iter().all(|name| allowed.contains(name)),
                "{from} reaches {reached:?}"
            );
            (reached == allowed).then_some(())
        });
        for to in others {
            let reachability = cluster.skep(&["can-reach", &format!("pod/{from}"), to]);
            assert_eq!(
                reachability.code == 0,
                allowed.contains(&to),
                "{from} to {to}: {reachability:?}"
            );
        }
    };
    for clients in services.chunks(4) {
        std::thread::scope(|scope| {
            for from in clients {
                scope.spawn(|| check(from));
            }
        });
    }
    grpc::ledger_answers_only_its_client(&cluster);
    let narrower = edge("front", "orders").replace("port: http", "port: 9000");
    let plan = cluster.skep_with_input(&["plan", "-f", "-"], &narrower);
    let cut = "from pod/front to pod/orders at 8080/TCP: restricted by NetworkPolicy default/";
    assert!(plan.stdout.contains(cut), "{plan:?}");
}

#[test]
fn policies_hold_on_a_node_that_is_cut_off() {
    let lan = Lan::new();
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.add_server(&lan, &[]);
    let machine = lan.machine(4);
    cluster.add_agent(&machine, &machine.engine.host(), &["--pod-network", "skep"]);
    cluster.apply(&(DENY.to_owned() + &pod("db", WEB_V1, "") + &edge("web", "db")));
    let ready = |name: &str| {
        cluster.ok(&[
            "wait",
            "--for=condition=Ready",
            &format!("pod/{name}"),
            "--timeout=60s",
        ]);
    };
    ready("db");
    let db = address(&cluster.object("pod/db"));
    cluster.apply(&(pod("web", SLEEPER, "") + &pod("stranger", SLEEPER, &first_try(&db))));
    ready("web");
    ready("stranger");

    let container = |name: &str| {
        let label = format!("label=skep.io/pod-name={name}");
        let found = machine.engine.docker_lines(&["ps", "-q", "--filter", &label]);
        found.first().cloned()
    };
    let reads = |name: &str| {
        let url = format!("http://{db}:8080/version");
        let container = container(name)?;
        let wget = [
            "exec", &container, "busybox", "timeout", "3", "wget", "-qO-", &url,
        ];
        Some(machine.engine.docker(&wget).stdout == b"v1")
    };
    machine.cut();
    let flushed = machine.engine.command("nft").args(["flush", "ruleset"]).status();
    assert!(flushed.expect("nft is installed").success());
    eventually("the rules are back", SOON, || {
        (reads("stranger") == Some(false)).then_some(())
    });
    eventually("what is allowed works", SOON, || {
        (reads("web") == Some(true)).then_some(())
    });

    let first = container("stranger").expect("it runs");
    machine.engine.docker_lines(&["kill", &first]);
    let second = eventually("the container is started again", SOON, || {
        container("stranger").filter(|id| *id != first)
    });
    eventually("its first process has tried", SOON, || {
        let log = machine.engine.docker(&["logs", &second]).stdout;
        let log = String::from_utf8_lossy(&log).into_owned();
        assert!(!log.contains("v1"), "{log}");
        log.contains("tried").then_some(())
    });
    machine.reconnect();
    cluster.wait_for_node(0, "True");
}
