//! The daily work on a stack: building, planning, and commands by the names of services. Expected values are Docker Compose's.

use std::fs;

use serde_json::{Value, json};
use skep_tests::{Cluster, Engine, Outcome, WEB_V1, assert_contains, assert_refused, eventually, words};

use super::{SOON, rows};

const FILE: &str = "
volumes: {data: {}}
services:
  my_db:
    image: WEB
    container_name: the-db
    volumes: ['data:/data']
    ports: ['127.0.0.1:8000:8080']
  web:
    build: {context: app, dockerfile: Recipe, args: {VERSION: one}}
    depends_on: [my_db]
  shipper: {image: WEB, deploy: {mode: global}}
  task: {image: WEB, entrypoint: [], command: [/start], deploy: {mode: replicated-job}}
";

const RECIPE: &str = "FROM WEB\nARG VERSION\nENV VERSION=$VERSION\n";

/// A project's directory, and a cluster on the engine that builds for it.
struct Project(Cluster);

impl Project {
    fn write(&self, name: &str, text: &str) {
        let path = self.0.path("shop").join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text.replace("WEB", WEB_V1)).unwrap();
    }

    /// Runs `skep stack` in the directory; `$` separates the last argument, which may have spaces.
    fn try_stack(&self, line: &str) -> Outcome {
        let (line, last) = line
            .split_once(" $ ")
            .map_or((line, None), |(line, last)| (line, Some(last)));
        let mut command = self.0.command(&["stack"]);
        command
            .args(words(line))
            .args(last)
            .current_dir(self.0.path("shop"));
        Outcome::from(command.env("DOCKER_HOST", self.0.engine.host()).output().unwrap())
    }

    fn stack(&self, line: &str) -> String {
        let outcome = self.try_stack(line);
        assert_eq!(outcome.code, 0, "{line}: {outcome:?}");
        outcome.stdout
    }

    /// As a user who has the role `edit` in the stack's namespace.
    fn edit(&self, line: &str) -> String {
        self.stack(&format!("--as=ann {line}"))
    }

    /// A column of `skep stack services`: my-db, shipper, task, web.
    fn column(&self, name: &str) -> Value {
        let rows = rows(&self.0, "services", "shop", "name=");
        rows.iter().map(|row| row[name].clone()).collect()
    }

    fn pods(&self, service: &str) -> String {
        self.stack(&format!("ps -q shop -f service={service}"))
    }
}

#[test]
fn a_project_is_built_planned_and_operated_by_the_names_of_its_services() {
    let project = Project(Cluster::start_on(Engine::own("verbs", 61)));
    builds_and_plans(&project);
    runs_commands(&project);
    stops_and_starts(&project);

    let kept = project.edit("run -d --no-deps shop my_db");
    let deleted = format!("container {} deleted", kept.trim());
    assert_contains(&project.edit("rm --dry-run shop"), &deleted);
    assert_contains(&project.edit("rm shop"), &deleted);
    assert!(project.0.object("namespace/shop").is_object());
    assert_refused(
        &project.0.skep(&["get", "pod", kept.trim(), "-n", "shop"]),
        "not found",
    );
}

fn builds_and_plans(project: &Project) {
    let cluster = &project.0;
    project.write("compose.yaml", FILE);
    project.write("app/Recipe", RECIPE);
    assert_contains(
        &project.stack("deploy --dry-run"),
        "service web created (dry run)",
    );
    assert!(cluster.object("namespace/shop").is_null());
    assert_refused(
        &project.try_stack("deploy --no-build"),
        "the image shop-web is missing",
    );

    assert_contains(&project.stack("deploy"), "image shop-web:");
    project.stack("start shop web shipper");
    let again = project.stack("deploy --build");
    assert!(again.lines().all(|line| line.ends_with(" unchanged")), "{again}");

    project.write("compose.yaml", &FILE.replace("VERSION: one", "VERSION: two"));
    assert_contains(&project.stack("deploy"), "service web unchanged");
    assert_contains(&project.stack("deploy --build"), "service web configured");
    project.stack("start shop web");
    assert_eq!(project.stack("exec shop web sh -c $ echo $VERSION"), "two\n");

    // From here on, the image is one that the file names: `edit` does not include pushing.
    let image = project.column("image")[3].to_string();
    let file = FILE.replace(
        "build: {context: app, dockerfile: Recipe, args: {VERSION: one}}",
        &format!("image: {image}"),
    );
    cluster.ok(&words(
        "create rolebinding ann -n shop --clusterrole edit --user ann",
    ));
    project.write(
        "compose.yaml",
        &file.replace("shipper:", "other:").replace("[my_db]", "[]"),
    );
    let plan = project.edit("deploy --dry-run --prune");
    for line in [
        "my-db unchanged",
        "other created",
        "web configured, restarts",
        "shipper deleted",
    ] {
        assert_contains(&plan, &format!("service {line} (dry run)"));
    }
    assert_eq!(project.column("name"), json!(["my-db", "shipper", "task", "web"]));
    project.write("compose.yaml", &file);
}

fn runs_commands(project: &Project) {
    assert_eq!(project.try_stack("exec shop web sh -c $ exit 3").code, 3);
    assert_refused(&project.try_stack("exec --index 2 shop web true"), "no replica 2");
    assert_refused(&project.try_stack("exec shop db true"), "it has my-db, shipper");

    // Beside the service's own pod, which has the node's port.
    let pods = project.pods("my-db");
    let ran = project.try_stack(
        "--as=ann run --rm -e A=$(B) shop my_db sh -c $ echo $A >/data/a; wget -qO- web:8080/version; exit 4",
    );
    assert_eq!((ran.code, ran.stdout.as_str()), (4, "v1"), "{ran:?}");
    assert_eq!(project.edit("exec shop my_db cat /data/a"), "$(B)\n");
    assert_eq!(project.pods("my-db"), pods);
    assert_eq!(project.edit("run --rm shop task echo other"), "other\n");
    assert_eq!(
        project.edit("run --rm shop task --entrypoint $ echo 'a  b'"),
        "a  b\n"
    );
    eventually("the one-off pods and their policies are gone", SOON, || {
        let left = project.0.ok(&words("get pods,networkpolicies -n shop -o name"));
        (!left.contains("-run-")).then_some(())
    });
}

fn stops_and_starts(project: &Project) {
    assert_refused(
        &project.try_stack("scale shop web=3 my_db=2"),
        "`container_name` the-db",
    );
    assert_refused(&project.try_stack("scale shop shipper=2"), "is global");
    project.edit("scale shop web=2");
    let host = |index| project.edit(&format!("exec --index {index} shop web cat /etc/hostname"));
    assert_ne!(host(1), host(2));

    let stopped = project.try_stack("--as=ann stop shop").stderr;
    assert!(stopped.ends_with("my-db stopped\n"), "{stopped}");
    assert_eq!(project.column("state"), json!(vec!["stopped"; 4]));
    assert_eq!(project.pods(""), "");
    assert_refused(&project.try_stack("exec shop web true"), "web is not running");

    project.edit("start shop web");
    assert_eq!(project.column("replicas"), json!(["1/1", "0/0", "0/1", "2/2"]));
    let pods = project.pods("my-db");
    project.edit("stop shop web");
    assert_contains(&project.edit("deploy"), "service shipper started");
    let task = eventually("the job runs again", SOON, || {
        Some(project.pods("task")).filter(|pods| !pods.is_empty())
    });
    project.edit("restart -d shop task");
    assert_ne!(project.pods("task"), task);
    let shipper = project.pods("shipper");
    project.edit("restart shop shipper");
    project.edit("start shop web");
    assert_ne!(project.pods("shipper"), shipper);
    assert_eq!(project.column("replicas"), json!(["1/1", "1/1", "0/1", "2/2"]));
    assert_eq!(project.pods("my-db"), pods);
}
