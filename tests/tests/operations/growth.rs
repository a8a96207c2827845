//! From one machine to several: invitations, a witness, one address for the API, and a site that is renumbered.

use std::time::Duration;

use skep_tests::{
    ControlPlane, Host, Lan, Machine, Outcome, assert_contains, eventually, kubernetes::Tool, manifest,
    skep_binary,
};

const SOON: Duration = Duration::from_secs(120);

/// The fields are dropped in this order: processes, their engines, the network.
struct Site {
    cluster: ControlPlane,
    machines: Vec<Machine>,
    lan: Lan,
}

impl Site {
    /// The first machine runs `skep up` with a pod; the others run nothing.
    fn start(machines: u8, prepare_first: &str) -> Self {
        let lan = Lan::new();
        let machines = Vec::from_iter((0..machines).map(|index| lan.machine(index)));
        shell(&machines[0], prepare_first);
        let mut cluster = ControlPlane::in_lan(&lan);
        cluster.add_up(&machines[0], &machines[0].engine.host(), "skep up");
        cluster.wait_for_node(0, "True");
        cluster.apply(&manifest::sleepers("first", 1));
        cluster.ok(&["rollout", "status", "deployment/first", "--timeout=120s"]);
        Self {
            cluster,
            machines,
            lan,
        }
    }

    fn join(&mut self, machine: usize, line: &str) {
        let machine = &self.machines[machine];
        let index = self.cluster.add_up(machine, &machine.engine.host(), line);
        self.cluster.wait_for_node(index, "True");
    }

    /// Runs a line that the second machine has to refuse, without becoming a part of any cluster.
    fn refusal(&self, line: &str) -> String {
        let directory = tempfile::tempdir().expect("a directory");
        let mut command = self.machines[1].command(&skep_binary());
        command
            .args(line.split_whitespace().skip(1))
            .arg("--data-dir")
            .arg(directory.path());
        let outcome = Outcome::from(command.output().expect("skep is built"));
        assert_ne!(outcome.code, 0, "{line}");
        assert!(!directory.path().join("agent").exists() && !directory.path().join("member.json").exists());
        outcome.stderr
    }

    fn tolerance(&self, expected: &str) {
        eventually(expected, SOON, || {
            let status = self.cluster.skep(&["status"]).stdout;
            status
                .contains(&format!("Fault tolerance: {expected}"))
                .then_some(())
        });
    }

    /// The machines of an agent and of its server, where these differ.
    fn remote_session(&self) -> Option<(usize, usize)> {
        self.cluster.agents.iter().enumerate().find_map(|(own, agent)| {
            let log = agent.log();
            let line = log
                .lines()
                .rfind(|line| line.contains("session with the server established"))?;
            let is_server = |machine: &Machine| line.contains(&format!("{}:7443", machine.address()));
            let server = self.machines.iter().position(is_server)?;
            (server != own).then_some((own, server))
        })
    }

    /// kubectl at the switch, with the config that skep has written.
    fn kubectl_lists_nodes(&self) {
        let kubectl =
            Tool::new("kubectl", &self.cluster.config()).command(&["get", "nodes", "--request-timeout=3s"]);
        eventually("kubectl lists the nodes", SOON, || {
            let mut command = self.lan.command(kubectl.get_program().as_ref());
            command.args(kubectl.get_args());
            command.envs(
                kubectl
                    .get_envs()
                    .filter_map(|(name, value)| Some((name, value?))),
            );
            command
                .output()
                .expect("kubectl is installed")
                .status
                .success()
                .then_some(())
        });
    }
}

fn shell(machine: &Machine, script: &str) {
    let status = machine.engine.command("sh").args(["-ec", script]).status();
    assert!(status.expect("iproute2 is installed").success(), "{script}");
}

#[test]
fn three_commands_make_three_servers_that_outlast_a_loss_and_new_addresses() {
    let mut site = Site::start(3, "");
    let containers = site.cluster.containers_of("app=first");
    site.tolerance("none with one server");

    let line = site.cluster.ok(&["invite", "--role", "server"]);
    assert!(
        line.starts_with("skep up --join 192.168.99.1:7443 --role server --token skep1."),
        "{line}"
    );
    site.join(1, &line);
    site.join(2, &line);
    site.cluster.wait_for_voters(3);
    site.tolerance("1 server may fail");
    assert_eq!(site.cluster.containers_of("app=first"), containers);

    assert_contains(
        &site.cluster.skep(&["api-address", "192.168.99.2"]).stderr,
        "is the address of node",
    );
    assert_eq!(
        site.cluster.ok(&["api-address", "192.168.99.200"]),
        "https://192.168.99.200:443\n"
    );
    for number in 1..=3 {
        let hello = format!("openssl s_client -connect 192.168.99.{number}:7443 </dev/null 2>/dev/null");
        shell(
            &site.machines[0],
            &format!("{hello} | openssl x509 -noout -checkip 192.168.99.200 | grep 'does match'"),
        );
    }
    site.kubectl_lists_nodes();
    // Agents choose their servers at random.
    if let Some((agent, server)) = site.remote_session() {
        site.machines[server].cut();
        eventually("the agent leaves its server before pings fail", SOON, || {
            let log = site.cluster.agents[agent].log();
            log.contains("the server's machine has stopped answering")
                .then_some(())
        });
        site.machines[server].reconnect();
    }
    for machine in &site.machines {
        machine.cut();
        site.kubectl_lists_nodes();
        machine.reconnect();
    }

    for (machine, number) in site.machines.iter().zip(1..) {
        let old = format!("192.168.99.{number}/24");
        let new = format!("192.168.99.1{number}/24");
        shell(
            machine,
            &format!("ip addr del {old} dev eth0; ip addr add {new} dev eth0"),
        );
    }
    eventually("servers and nodes have their new addresses", SOON, || {
        let listed = [&["member", "list"][..], &["get", "nodes", "-o", "wide"]]
            .map(|args| site.cluster.skep(args).stdout);
        let has_moved =
            |listed: &String| (1..=3).all(|number| listed.contains(&format!("192.168.99.1{number}")));
        listed.iter().all(has_moved).then_some(())
    });
    site.cluster.wait_for_voters(3);
    site.kubectl_lists_nodes();
    assert_eq!(site.cluster.ok(&["api-address", "none"]), "none\n");
    assert_eq!(site.cluster.ok(&["get", "addresspools", "-o", "name"]), "");
}

#[test]
fn two_machines_and_a_witness_outlast_the_loss_of_a_machine() {
    let mut site = Site::start(2, "");
    let line = site.cluster.ok(&["invite", "--role", "server", "--uses", "1"]);
    for (flag, own) in [
        ("--pod-cidr", "10.244.0.0/16"),
        ("--service-cidr", "10.96.0.0/12"),
    ] {
        assert_contains(
            &site.refusal(&format!("{line} {flag} 10.50.0.0/16")),
            &format!("has {flag} 10.50.0.0/16, but the cluster has {own}: start it with {flag} {own}"),
        );
    }
    site.join(1, &line);
    site.tolerance("none, as both servers are needed");
    let line = site.cluster.ok(&["invite", "--role", "witness"]);
    let witness = site
        .cluster
        .add_up(&site.lan, "", &format!("{line} --eviction-seconds 31"));
    let names = Vec::from_iter(site.cluster.agents.iter().map(|daemon| daemon.name.clone()));
    site.tolerance("1 server may fail");
    assert_contains(&site.cluster.member(&names[witness]), "witness");
    assert_eq!(
        site.cluster.ok(&["get", "nodes", "-o", "name"]).lines().count(),
        2
    );
    assert_contains(
        &site.cluster.skep(&["member", "transfer", &names[witness]]).stderr,
        "is a witness",
    );
    for command in [&["member", "list"][..], &["status"]] {
        let warning = format!(
            "differ in --eviction-seconds (30 on {}, {}; 31 on {})",
            names[0], names[1], names[witness]
        );
        assert_contains(&site.cluster.skep(command).stderr, &warning);
    }
    shell(&site.machines[1], "ip addr add 192.168.99.77/24 dev eth0");
    for (address, why) in [
        ("192.168.99.254", "is the address of server"),
        ("192.168.99.255", "broadcast address of 192.168.99.0/24"),
        ("192.168.99.77", "a machine answers at"),
        ("10.244.200.9", "is within --pod-cidr"),
        ("10.96.7.7", "is within --service-cidr"),
    ] {
        assert_contains(&site.cluster.skep(&["api-address", address]).stderr, why);
    }

    site.cluster.agents[0].kill();
    eventually("the other machine leads", SOON, || {
        site.cluster.member(&names[1]).contains("leader").then_some(())
    });
    assert_contains(
        &site.cluster.skep(&["member", "remove", &names[witness]]).stderr,
        &format!("skep member remove {}", names[0]),
    );
    site.cluster.ok(&["create", "configmap", "written"]);
    site.tolerance("none until");

    site.cluster.start_agent(0, &site.machines[0]);
    site.tolerance("1 server may fail");
    site.cluster.ok(&["member", "remove", &names[1]]);
    site.cluster.watch(
        &format!("node/{}", names[1]),
        "the machine goes on as a node",
        SOON,
        |node| {
            let annotations = &node["metadata"]["annotations"];
            (annotations.is_object() && annotations["skep.io/server-name"].is_null()).then_some(())
        },
    );
    assert!(site.cluster.agents[1].is_running());
}

#[test]
fn free_ranges_are_chosen_and_a_bad_line_changes_nothing() {
    let mut site = Site::start(2, "ip addr add 10.244.7.1/24 dev eth0");
    let line = site.cluster.ok(&["invite"]);
    assert_contains(&line, "--pod-cidr=10.200.0.0/16");

    assert_contains(&site.refusal(&line[..line.len() - 9]), "cut off");
    assert_contains(
        &site.refusal(line.split("--token").next().expect("a start")),
        "--join needs --token",
    );
    let short = site.cluster.ok(&["invite", "--lifetime", "1s"]);
    let id = short.rsplit('.').nth(1).expect("a token");
    eventually("the token expires", SOON, || {
        (!site.cluster.ok(&["token", "list"]).contains(id)).then_some(())
    });
    assert_contains(&site.refusal(&short), "has expired");
    assert_contains(
        &site.refusal(&line.replace("--token", "--role server --token")),
        "lets no server in",
    );
    shell(&site.machines[1], "ip addr add 10.200.3.1/24 dev eth0");
    assert_contains(
        &site.refusal(&line),
        "addresses of 10.200.3.0/24, which is this machine's network at eth0",
    );
    shell(&site.machines[1], "ip addr del 10.200.3.1/24 dev eth0");
    site.join(1, &line);

    let as_server = site.cluster.ok(&["invite", "--role", "server"]);
    let taken = &site.cluster.agents[1].name;
    assert_contains(
        &site.refusal(&format!("{as_server} --node-name {taken}")),
        &format!("skep node remove {taken}"),
    );
    site.tolerance("none with one server");

    // Nothing notifies the node of its server's new address.
    shell(
        &site.machines[0],
        "ip addr flush dev eth0; ip addr add 192.168.99.77/24 dev eth0",
    );
    site.cluster.agents[1].stop();
    site.cluster.start_agent(1, &site.machines[1]);
    eventually("the node finds its server", SOON, || {
        let known = std::fs::read_to_string(site.cluster.agents[1].data_dir().join("agent/identity/servers"));
        (known.ok()? == "192.168.99.77:7443\n").then_some(())
    });
}

#[test]
fn a_single_machine_gets_its_config_back_and_stays_as_it_is_without_wireguard() {
    let site = Site::start(1, "");
    let server = || {
        let kubectl = Tool::new("kubectl", &site.cluster.config());
        let mut view = kubectl.command(&["config", "view", "-o=jsonpath={.clusters[0].cluster.server}"]);
        Outcome::from(view.output().expect("kubectl is installed")).stdout
    };
    assert_eq!(server(), "https://127.0.0.1:7443");
    site.cluster.ok(&["api-address", "192.168.99.200"]);
    assert_eq!(server(), "https://192.168.99.200:443");
    site.cluster.ok(&["member", "list"]);
    assert!(!site.cluster.ok(&["status"]).contains("is outside"));
    site.cluster.ok(&["api-address", "none"]);
    assert_eq!(server(), "https://127.0.0.1:7443");

    let outside = site.cluster.skep(&["api-address", "192.0.2.10"]).stderr;
    assert_contains(&outside, "outside the nodes' network 192.168.99.0/24");
    assert_contains(&outside, "does not reach the address");
    let status = eventually("the verdict names the address", Duration::from_secs(60), || {
        let status = site.cluster.skep(&["status", "--check", "-o", "json"]);
        status
            .stdout
            .contains("address 192.0.2.10 is outside")
            .then_some(status)
    });
    assert_eq!(status.code, 2);
    assert_eq!(server(), "https://127.0.0.1:7443");

    let mut probe = site.machines[0].engine.command("ip");
    let probe = probe.args(["link", "add", "probe", "type", "wireguard"]).output();
    let on = site.cluster.skep(&["wireguard", "on"]);
    let expected = if probe.expect("iproute2 is installed").status.success() {
        "encrypted with WireGuard\n"
    } else {
        assert_contains(&on.stderr, "WireGuard stays off");
        assert_contains(&on.stderr, "this kernel has no WireGuard");
        "not encrypted\n"
    };
    assert_eq!(site.cluster.ok(&["wireguard"]), expected);
}
