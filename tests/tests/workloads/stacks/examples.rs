//! The stacks of `examples/compose` come up side by side, and answer at their published ports.

use skep_tests::{Cluster, Engine, eventually, stand_in};

use super::{SOON, WAIT, get, rows, shell};

const STACKS: [&str; 6] = ["monitoring", "shop", "voting", "blog", "queue", "proxy"];

fn deploy(cluster: &Cluster, stack: &str, flags: &[&str], greeting: &str) -> String {
    let mut command = cluster.command(&["stack", "deploy"]);
    command.current_dir(format!(
        "{}/../examples/compose/{stack}",
        env!("CARGO_MANIFEST_DIR")
    ));
    let output = command
        .args(flags)
        .env("DB_PASSWORD", "pa$$ $(word)")
        .env("GREETING", greeting)
        .output()
        .unwrap();
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(
        output.status.success(),
        "{stdout}{stderr}{}",
        cluster.skep(&["stack", "logs", stack]).stdout
    );
    let mut warnings = stderr.lines().filter(|line| line.contains("warning:"));
    assert!(warnings.all(|line| line.contains("gets a copy of")), "{stderr}");
    stdout
}

/// Polls the address that `skep stack services` shows, until the response contains a text.
fn answers(cluster: &Cluster, stack: &str, service: &str, path: &str, expected: &str) {
    let row = &rows(cluster, "services", stack, &format!("name={service}"))[0];
    let (address, _) = row["ports"].as_str().unwrap().split_once("->").unwrap();
    let url = format!("http://{address}{path}");
    eventually(&format!("{stack}: {url} returns {expected}"), SOON, || {
        get(cluster, &url).contains(expected).then_some(())
    });
}

#[test]
fn six_kinds_of_stacks_are_up_and_answer() {
    let engine = Engine::own("stacks", 48);
    stand_in::make(&engine);
    let cluster = &Cluster::start_on(engine);
    for stack in STACKS {
        deploy(cluster, stack, &[], "Welcome");
    }
    for stack in STACKS {
        let again = deploy(cluster, stack, &WAIT, "Welcome");
        assert!(
            [" created\n", " configured\n", " replaced\n"]
                .iter()
                .all(|word| !again.contains(word)),
            "{again}"
        );
    }
    answers(cluster, "shop", "web", "/cgi-bin/products", "honey,wax");
    answers(cluster, "voting", "vote", "/cgi-bin/vote?cats", "counted");
    answers(cluster, "voting", "result", "/", "cats: ");
    answers(
        cluster,
        "blog",
        "web",
        "/",
        "<h1>Notes from the hive</h1>\n<p>The first swarm",
    );
    answers(cluster, "queue", "api", "/cgi-bin/square?12", "144 by worker-");
    answers(cluster, "proxy", "proxy", "/", "Welcome");
    answers(cluster, "proxy", "proxy", "/api/", r#"{"status": "ok"}"#);
    answers(
        cluster,
        "monitoring",
        "prometheus",
        "/api/v1/query?query=node_load1",
        cluster.node(),
    );
    assert!(
        cluster
            .ok(&["stack", "logs", "queue", "worker"])
            .contains("worker-2 is ready")
    );

    let connects = |stack, service, to: &str, seconds: u32| {
        shell(
            cluster,
            stack,
            service,
            &format!("nc -w {seconds} {to} </dev/null"),
        )
    };
    assert_eq!(connects("voting", "worker", "voting_db 5432", 60).code, 0);
    for refused in [
        connects("voting", "vote", "db 5432", 1),
        connects("shop", "web", "voting_redis 6379", 1),
    ] {
        assert!(refused.stderr.contains("timed out"), "{refused:?}");
    }

    // A changed config replaces the backend behind an nginx that keeps running.
    assert!(deploy(cluster, "proxy", &WAIT, "Hello").contains("service proxy unchanged"));
    answers(cluster, "proxy", "proxy", "/", "Hello");
}
