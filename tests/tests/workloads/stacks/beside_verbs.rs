//! The daily verbs under Docker Compose and under skep. Then skep's messages before it adopts a project.

use std::fs;

use serde_json::json;
use skep_tests::{Cluster, Engine, WEB_V1, assert_contains, assert_refused, eventually};

use super::{SOON, project::Project};

const FILE: &str = "
volumes: {data: {}}
services:
  db:
    image: WEB
    restart: always
    stop_grace_period: 0s
    tmpfs: [/scratch]
    volumes: ['./out:/out', 'data:/data']
    entrypoint: [sh, -c, 'echo start >>/out/starts; exec sleep 9999']
  web:
    build: {context: app, args: [VERSION]}
    links: ['db:store']
    restart: always
    stop_grace_period: 0s
    entrypoint: [sleep, '9999']
";

const UNHEALTHY: &str = "
  sick:
    image: WEB
    stop_grace_period: 0s
    healthcheck: {test: 'false', interval: 1s, timeout: 1s, retries: 2}
";

const RECIPE: &str = "FROM WEB\nARG VERSION\nENV BUILT=$VERSION\n";

fn write(project: Project<'_>, name: &str, text: &str) {
    let path = project.cluster.path(project.name).join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text.replace("WEB", WEB_V1)).unwrap();
}

/// The exit code of a deployment that waits.
fn up(project: Project<'_>, flags: &str, version: &str) -> i32 {
    let wait = if project.is_skeps {
        "--detach=false --timeout=10m"
    } else {
        "--wait"
    };
    project.run(&format!("up {wait} {flags}"), version).code
}

fn observe(project: Project<'_>) -> Vec<(&'static str, String)> {
    let verb = |verb: &str, arguments: &[&str]| {
        let outcome = project.verb(verb, arguments);
        format!(
            "{} {}",
            outcome.code,
            if verb.contains("-T") {
                outcome.stdout.as_str()
            } else {
                ""
            }
        )
    };
    let built = |flags, version| {
        format!(
            "{} {}",
            up(project, flags, version),
            project.shell("web", "echo $BUILT")
        )
    };
    let running = || {
        format!(
            "{:?}",
            ["db", "web"].map(|name| project.try_shell(name, "true").is_some())
        )
    };
    let started = |count: usize| {
        let starts = || project.read("starts").lines().count();
        eventually("db has started", SOON, || {
            Some(starts()).filter(|starts| *starts >= count)
        })
        .to_string()
    };
    write(project, "compose.yaml", FILE);
    write(project, "app/Dockerfile", RECIPE);
    let script = "echo $A $BUILT; pwd; exit 4";
    let host = |index| {
        project
            .verb(&format!("exec -T --index {index}"), &["web", "hostname"])
            .stdout
    };
    let mut seen = vec![
        ("first build", built("", "1")),
        ("writes into the directory", started(1)),
        ("no new build", built("", "2")),
        ("new build", built("--build", "2")),
        ("tmpfs", project.shell("db", "stat -c %a /scratch")),
        ("exec", verb("exec -T", &["web", "sh", "-c", "echo a; exit 3"])),
        ("restart", verb("restart", &["db"]) + &started(2)),
        ("stop one", verb("stop", &["web"]) + &running()),
        ("stop all", verb("stop", &[]) + &running()),
        (
            "run alone",
            verb("run -T --rm --no-deps --entrypoint=true", &["web"]) + &running(),
        ),
        (
            "run",
            verb(
                "run -T --rm -e A=b -w /tmp --entrypoint=sh",
                &["web", "-c", script],
            ) + &started(3),
        ),
        ("after run", running()),
        ("stop again", verb("stop", &[]) + &running()),
        (
            "start with a link",
            verb("start", &["web"]) + &started(4) + &running(),
        ),
        (
            "scale",
            verb("scale", &["web=2"]) + &(host(1) != host(2)).to_string(),
        ),
        ("no such service", verb("stop", &["cache"])),
    ];
    write(project, "compose.yaml", &format!("{FILE}{UNHEALTHY}"));
    let code = up(project, "", "2");
    seen.push((
        "unhealthy",
        format!("{code} {}", project.shell("sick", "echo runs")),
    ));
    seen
}

#[test]
fn the_daily_verbs_do_what_those_of_compose_do() {
    let cluster = &Cluster::start_on(Engine::own("daily", 62));
    let project = |name, is_skeps| Project {
        cluster,
        name,
        is_skeps,
    };
    let ours = project("ours", true);
    let theirs = project("theirs", false);
    let (seen, expected) = std::thread::scope(|scope| {
        let expected = scope.spawn(|| observe(theirs));
        (observe(ours), expected.join().unwrap())
    });
    assert_eq!(seen, expected);
    for (name, value) in [("run", "4 b 2\n/tmp\n3"), ("unhealthy", "1 runs\n")] {
        assert!(expected.contains(&(name, value.to_owned())), "{expected:?}");
    }
    assert_refused(&ours.run("up --detach=false", "2"), "sick is unhealthy");
    assert_contains(
        &ours.ok("deploy --dry-run --copy-files").stderr,
        "--copy-files copies only small read-only files",
    );

    // Compose runs the project again, on other volumes than those that the stack has left.
    ours.ok("rm ours");
    let conflicting = project("ours", false);
    conflicting.ok("up --detach db");
    assert_refused(
        &ours.run("deploy --adopt", "2"),
        "but the stack has data of its own",
    );
    assert!(conflicting.try_shell("db", "true").is_some());

    let other = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "other"}});
    assert_eq!(
        cluster
            .skep_with_input(&["apply", "-f", "-"], &other.to_string())
            .code,
        0
    );
    assert_contains(
        &project("theirs", true).ok("deploy --dry-run").stderr,
        &format!("the image {WEB_V1} is from no registry"),
    );
}
