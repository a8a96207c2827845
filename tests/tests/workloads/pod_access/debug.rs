//! Ephemeral containers and `skep debug`.

use skep_tests::{Cluster, Outcome, SLEEPER, assert_refused, words};

use super::{apply, process::Process, shell, status_with, wait_for};

fn debug(cluster: &Cluster, arguments: &str) -> Outcome {
    cluster.skep(&words(&format!("debug --image={SLEEPER} {arguments}")))
}

#[test]
fn a_debug_container_sees_its_targets_processes_and_network_and_leaves_the_pod_alone() {
    let cluster = Cluster::start();
    apply(
        &cluster,
        "web",
        "command: [httpd, -f, -p, '127.0.0.1:80', -h, /www]",
        "",
    );
    wait_for(&cluster, "web", "Ready");
    let before = cluster.object("pod/web");
    let line = format!("debug -i web --image={SLEEPER} -c look --target=main --env=CODE=4 -- sh");
    let outcome = cluster.skep_with_input(
        &words(&line),
        "cat /proc/1/comm; wget -qO- 127.0.0.1/health; exit $CODE",
    );
    assert_eq!(
        (outcome.code, &*outcome.stdout),
        (4, "httpd\nok\n"),
        "{outcome:?}"
    );
    assert_eq!(
        debug(&cluster, "web --attach -- cat /proc/1/comm").stdout,
        "cat\n"
    );

    let mut status = status_with(&cluster, "web", r#""exitCode":4"#);
    // Each debug container is a new generation of the pod.
    for condition in status["conditions"].as_array_mut().expect("a list") {
        condition["observedGeneration"] = 1.into();
    }
    for field in ["containerStatuses", "conditions"] {
        assert_eq!(status[field], before["status"][field]);
    }
    assert_eq!(cluster.ok(&words("logs web -c look")), "httpd\nok\n");
    assert!(
        cluster
            .ok(&words("describe pod web"))
            .contains("Ephemeral Containers:\n  look:")
    );

    assert_refused(&debug(&cluster, "web --target=mian"), "write one of main");
    assert_refused(
        &cluster.skep(&words(
            "debug web --attach --image=none:1 --image-pull-policy=Never",
        )),
        "ErrImageNeverPull",
    );
    let change = r#"patch pod web -p {"spec":{"ephemeralContainers":[{"name":"look","image":"other:1"}]}}"#;
    assert_refused(&cluster.skep(&words(change)), "may not change");
    assert_refused(
        &cluster.skep(&words(&format!("{change} --subresource=ephemeralcontainers"))),
        "may not be changed or removed",
    );
    cluster.ok(&words(
        "label namespace default pod-security.kubernetes.io/enforce=baseline",
    ));
    assert_refused(&debug(&cluster, "web --profile=sysadmin"), "privileged");
}

#[test]
fn a_debug_container_shares_the_pods_names_whoever_has_written_them() {
    let cluster = Cluster::start();
    let fields = "securityContext: {runAsUser: 1000, readOnlyRootFilesystem: true}";
    apply(
        &cluster,
        "web",
        fields,
        "hostAliases: [{ip: 192.0.2.7, hostnames: [db]}]",
    );
    wait_for(&cluster, "web", "Ready");
    let files = "cat /etc/hostname /etc/hosts /etc/resolv.conf";
    let text = shell(&cluster, "web", files);
    let address = cluster.object("pod/web")["status"]["podIP"].take();
    let own = format!("{}\tweb", address.as_str().unwrap());
    for line in [
        "web",
        "127.0.0.1\tlocalhost",
        &own,
        "192.0.2.7\tdb",
        "options ndots:5",
    ] {
        assert!(text.lines().any(|found| found == line), "{line}: {text}");
    }
    assert_eq!(debug(&cluster, &format!("web --attach -- {files}")).stdout, text);

    let docker = |line: &str| cluster.engine.docker_lines(&words(line)).concat();
    let id = cluster.object("pod/web")["status"]["containerStatuses"][0]["containerID"].take();
    let id = id.as_str().unwrap().trim_start_matches("docker://");
    let is_disabled = docker(&format!("inspect --format={{{{.Config.NetworkDisabled}}}} {id}"));
    assert_eq!(is_disabled, "true");
}

#[test]
fn a_pod_that_keeps_crashing_gets_a_shell_with_its_address() {
    let cluster = Cluster::start();
    apply(&cluster, "crash", "command: ['false']", "");
    let status = status_with(&cluster, "crash", "CrashLoopBackOff");
    let mut client =
        Process::start(cluster.command(&words(&format!("debug -it crash --image={SLEEPER} -- sh"))));
    client.read_until("Attached.");
    client.type_in("busybox ip address\n");
    client.read_until(status["podIP"].as_str().unwrap());
    cluster.ok(&words("delete pod crash"));
    assert_ne!(client.exit_code(), Some(0));
    assert_eq!(cluster.running_containers(), Vec::<String>::new());
}
