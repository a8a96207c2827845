//! `top`, `describe`, `ping`, `advise`, and every command of the troubleshooting page.

use skep_tests::{Cluster, assert_contains, eventually, words};

use super::{SOON, amount, shop};

const DENY_ALL: &str = "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}, spec: {podSelector: {}}}";

#[test]
fn a_running_workload_is_measured_pinged_and_advised() {
    let cluster = shop(&[]);
    let pod = cluster.ok(&words(
        "get pods -l app=web -o jsonpath={.items[0].metadata.name}",
    ));
    usage_is_shown(&cluster, &pod);
    bad_requests_are_refused(&cluster);
    pings_obey_policies(&cluster, &pod);
    let page = include_str!("../../../../docs/operate/troubleshooting.md")
        .replace('\'', "")
        .replace("POD", &pod)
        .replace("NODE", cluster.node());
    let commands = page
        .split("```")
        .skip(1)
        .step_by(2)
        .flat_map(str::lines)
        .filter_map(|line| line.strip_prefix("skep ")?.split('#').next());
    let (undo, others): (Vec<_>, Vec<_>) = commands.partition(|command| command.contains("undo"));
    assert!(others.len() > 30);
    cluster.ok(&words("autoscale deployment/web --min=1 --max=1"));
    for command in others {
        cluster.ok(&words(command));
    }
    advice_applies(&cluster);
    cluster.ok(&words(undo[0]));
}

fn usage_is_shown(cluster: &Cluster, pod: &str) {
    let top = words("top pods --containers -l app=web");
    let kubectl = cluster.tool("kubectl");
    let is_true = |table: &str| {
        let cpu = amount(table, "spin", "m")?;
        let memory = amount(table, "main", "Mi")?;
        ((10..=60).contains(&cpu) && (32..=56).contains(&memory)).then_some(())
    };
    eventually("skep shows the load", SOON, || is_true(&cluster.ok(&top)));
    eventually("kubectl shows the load", SOON, || {
        is_true(&kubectl.run(&top).stdout)
    });
    assert!(amount(&kubectl.ok(&["top", "nodes"]), cluster.node(), "Mi") > Some(32));
    assert!(
        cluster
            .ok(&words("top pods --sort-by memory --no-headers"))
            .starts_with(pod)
    );
    assert_contains(&cluster.ok(&["describe", "pod", pod]), "% of 50m requested)");
    assert_contains(
        &cluster.ok(&["describe", "node", cluster.node()]),
        "Mi allocatable)",
    );
    assert_contains(&cluster.ok(&["status"]), "% of cluster capacity");
}

fn bad_requests_are_refused(cluster: &Cluster) {
    for (command, message) in [
        ("top pod absent", "\"absent\" not found"),
        ("advise service/web", "name a Deployment"),
        ("advise -o patch", "needs one workload"),
        ("ping service/web pod/client", "starts at a pod"),
        ("ping pod/client service/web:0", "from 1 to 65535"),
        ("top pods --as stranger", "cannot list"),
        ("advise --as stranger", "cannot list"),
        ("status --as stranger", "cannot list"),
        ("ping pod/client service/web --as stranger", "pods/exec"),
    ] {
        let outcome = cluster.skep(&words(command));
        assert_ne!(outcome.code, 0, "{command}");
        assert_contains(&outcome.stderr, message);
    }
}

fn pings_obey_policies(cluster: &Cluster, pod: &str) {
    let until = |from: &str, to: &str, code| {
        eventually(&format!("a ping to {to} ends with {code}"), SOON, || {
            let outcome = cluster.skep(&["ping", "-c1", from, to]);
            (outcome.code == code).then_some(outcome.stdout)
        })
    };
    assert_contains(&until(pod, "client", 0), "ICMP echo");
    assert_contains(&until("client", pod, 0), "TCP port 8080");
    cluster.apply(DENY_ALL);
    assert_contains(&until("client", "service/web", 1), "Round trip: 0 of 1 answered");
    cluster.ok(&words("delete networkpolicy deny"));
    assert_contains(
        &until("client", "service/web", 0),
        "web.default.svc.cluster.local",
    );
}

fn advice_applies(cluster: &Cluster) {
    let patch = cluster.ok(&words("advise deployment/web -o patch"));
    cluster.ok(&["patch", "deployment/web", "-p", &patch]);
    let main = &cluster.object("deployment/web")["spec"]["template"]["spec"]["containers"][0];
    let request = main["resources"]["requests"]["memory"].as_str().unwrap();
    assert!(
        (36..=70).contains(&request.trim_end_matches("Mi").parse::<u32>().unwrap()),
        "{patch}"
    );
    eventually("the patch makes a revision", SOON, || {
        (cluster.ok(&words("get replicasets -o name")).lines().count() == 2).then_some(())
    });
}
