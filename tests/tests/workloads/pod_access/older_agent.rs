//! An agent of an earlier release beside today's server.

use skep_tests::{
    ControlPlane, Engine, Loopback, SLEEPER, assert_refused, eventually, manifest, released, words,
};

use super::{
    SOON,
    port_forward::{port_of, round_trip},
    process::Process,
};

#[test]
fn unsupported_features_are_refused_or_wait_for_the_agents_upgrade() {
    let engine = Engine::shared();
    let mut cluster = ControlPlane::on_loopback(1);
    cluster.set_program(Some(&released::program(1)));
    cluster.add_agent(&Loopback, &engine.host(), &[]);
    cluster.set_program(None);
    for (pod, field) in [
        ("old", "subPath"),
        ("new", "subPathExpr"),
        ("unwanted", "subPathExpr"),
    ] {
        let container = format!(
            "{{name: main, image: '{SLEEPER}', volumeMounts: [{{name: data, mountPath: /data, {field}: a}}]}}"
        );
        cluster.apply(&manifest::pod(
            pod,
            &container,
            "volumes: [{name: data, emptyDir: {}}]",
        ));
    }
    cluster.ok(&words("wait --for=condition=Ready pod/old --timeout=120s"));
    cluster.ok(&words("exec old -- true"));
    let copy = format!("cp old:/start {}", cluster.path("start").display());
    for line in ["attach old", "debug old --image=tools:1", &copy] {
        assert_refused(&cluster.skep(&words(line)), "upgrade skep on that node");
    }
    let mut forward = Process::start(cluster.command(&words("port-forward old :80")));
    assert_eq!(round_trip(port_of(&mut forward), b""), None);
    forward.read_until("upgrade skep on that node");
    eventually("the pod reports why it waits", SOON, || {
        cluster
            .ok(&words("describe pod new"))
            .contains("subPathExpr needs a newer agent")
            .then_some(())
    });
    assert_eq!(cluster.object("pod/new")["status"]["phase"], "Pending");
    cluster.ok(&words("delete pod unwanted"));

    cluster.agents[0].stop();
    cluster.start_agent(0, &Loopback);
    cluster.ok(&words("wait --for=condition=Ready pod/new --timeout=120s"));
}
