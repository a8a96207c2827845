//! Streams and schemas with each kubectl: the oldest speaks SPDY and OpenAPI v2, the newest WebSocket and v3.

use std::fs;

use skep_tests::{
    Cluster, assert_refused,
    kubernetes::{KUBECTLS, Tool},
    manifest, words,
};

use super::{
    apply,
    port_forward::{answer, port_of, round_trip, server},
    process::Process,
    shell, wait_for,
};

#[test]
fn exec_attach_cp_and_port_forward_work_with_each_version() {
    let cluster = Cluster::start_listening(&[]);
    cluster.apply(&manifest::pod("web", &server(), ""));
    for name in KUBECTLS {
        apply(
            &cluster,
            name,
            "stdin: true, stdinOnce: true, command: [cat]",
            "restartPolicy: Never",
        );
    }
    wait_for(&cluster, "web", "Ready");
    shell(
        &cluster,
        "web",
        "for name in tar test; do busybox ln -s busybox /bin/$name; done",
    );
    for name in KUBECTLS {
        println!("{name}");
        let kubectl = cluster.tool(name);
        exec(&kubectl);
        copy(&cluster, &kubectl, name);
        forward(&kubectl);
        wait_for(&cluster, name, "Ready");
        assert_eq!(
            kubectl.ok_with_input(&["attach", "-iq", name], "hello\n"),
            "hello\n"
        );
    }
}

fn exec(kubectl: &Tool) {
    let outcome = kubectl.run_with_input(
        &["exec", "-i", "web", "--", "sh", "-c", "cat; echo err >&2; exit 3"],
        "in\n",
    );
    assert_eq!(
        (outcome.code, &*outcome.stdout, &*outcome.stderr),
        (3, "in\n", "err\ncommand terminated with exit code 3\n")
    );
    assert_refused(
        &kubectl.run(&words("exec web -c other -- true")),
        "container other is not valid for pod web",
    );
    let mut terminal = Process::start(kubectl.command(&words("exec -it web -- sh")));
    terminal.read_until("# ");
    terminal.type_in("until busybox stty size | grep 97; do :; done; exit 7\n");
    terminal.read_until("31 97");
    assert_eq!(terminal.exit_code(), Some(7));
}

fn copy(cluster: &Cluster, kubectl: &Tool, name: &str) {
    let content: Vec<u8> = (0..1_000_000_u32).flat_map(u32::to_le_bytes).collect();
    let local = cluster.path("copied").display().to_string();
    let remote = format!("web:/tmp/{name}");
    fs::write(&local, &content).expect("room for the file");
    kubectl.ok(&["cp", &local, &remote]);
    fs::remove_file(&local).expect("the file is there");
    kubectl.ok(&["cp", &remote, &local]);
    assert!(fs::read(&local).expect("the copy") == content);
}

fn forward(kubectl: &Tool) {
    let mut forward =
        Process::start(kubectl.command(&words("port-forward --address=127.0.0.1 web :7000 :8080 :9")));
    let [count, web, closed] = std::array::from_fn(|_| port_of(&mut forward));
    std::thread::scope(|scope| {
        for size in [0, 1, 2_000_000] {
            scope.spawn(move || assert_eq!(round_trip(count, &vec![0; size]), Some(format!("web {size}\n"))));
        }
    });
    assert!(answer(web, b"GET /health HTTP/1.0\r\n\r\n").ends_with("ok\n"));
    assert_eq!(round_trip(closed, b""), None);
    forward.read_until("Connection refused");
}

const COMBS: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: combs.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {kind: Comb, plural: combs}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          cells: {x-kubernetes-int-or-string: true, description: Hexagons.}
          notes: {type: array, items: {x-kubernetes-preserve-unknown-fields: true}}
";

#[test]
fn each_version_explains_fields_and_computes_patches_from_the_schemas() {
    let cluster = Cluster::start_listening(&[]);
    cluster.apply(COMBS);
    for name in KUBECTLS {
        let kubectl = cluster.tool(name);
        for (field, text) in [
            (
                "deployment.spec.template.spec.volumes.name",
                "Name within the pod.",
            ),
            ("pod --recursive", "containerPort"),
            ("nodepool.metadata", "labels"),
            (
                "hpa.spec --api-version=autoscaling/v1",
                "targetCPUUtilizationPercentage",
            ),
            ("combs.cells", "Hexagons."),
        ] {
            let explained = kubectl.ok(&words(&format!("explain {field}")));
            assert!(explained.contains(text), "{name}: {explained}");
        }
        for (variable, result) in [("A", "created\n"), ("B", "configured\n"), ("B", "unchanged\n")] {
            let container = format!(
                "{{name: main, image: 'web:1', env: [{{name: {variable}}}], resources: {{limits: {{cpu: 500m}}}}}}"
            );
            let outcome = kubectl.run_with_input(
                &words("apply -f -"),
                &manifest::deployment(name, 0, &container, ""),
            );
            assert!(
                outcome.stdout.ends_with(result) && outcome.stderr.is_empty(),
                "{name}: {outcome:?}"
            );
        }
        assert_eq!(
            kubectl.ok(&["get", "deployment", name, "-o=jsonpath={..env[*].name}"]),
            "B"
        );
    }
}
