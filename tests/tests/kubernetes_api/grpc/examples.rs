//! The examples in Go, Java and Python, as a user with `edit` in one namespace.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use skep_tests::{Host, LanCluster, WEB_V1, assert_contains, eventually, kubernetes::in_repository, words};
use tempfile::TempDir;

use super::{EDITOR, Running, SOON, add_user, output_of, start_site};

const LANGUAGES: [&str; 3] = ["go", "java", "python"];
const SERVER_LOST: &str = "server lost; going on from revision ";

/// The examples take up to 13 s, and the promise is 15. The rest is for a busy machine; the libraries' default timeout takes 30.
const NOTICED_WITHIN: Duration = Duration::from_secs(18);

struct Shop {
    site: LanCluster,
    examples: TempDir,
}

#[test]
fn all_definitions_generate_and_compile_in_each_language() {
    let examples = build(&["--internal"]);
    for internal in [
        "go/skep/v1/raft_grpc.pb.go",
        "java/target/classes/skep/v1/RaftGrpc.class",
        "python/skep/v1/internal/raft_pb2_grpc.py",
    ] {
        let file = examples.path().join("examples/grpc").join(internal);
        assert!(file.exists(), "{internal} is missing");
    }
}

#[test]
fn releases_are_followed_to_their_end_while_the_leader_is_cut_off() {
    let shop = Shop::start();
    let unpullable = shop.manifest(
        "unpullable",
        &json!({"image": "absent:1", "imagePullPolicy": "Never"}),
    );
    shop.skep(&format!("apply -f {}", unpullable.display()));
    shop.add_note("before");

    // The good releases can end only after the cut, when they get their Secret.
    let leader = shop.site.cluster.leader();
    shop.route_to_followers("add", leader);
    let mut good = LANGUAGES.map(|language| shop.release(language, "good", "late"));
    let mut bad = LANGUAGES.map(|language| shop.release(language, "bad", "absent"));
    let mut notes = shop.run("notes", &in_repository("tests/grpc/watch_notes.py"), &[]);
    for release in good.iter_mut().chain(&mut bad) {
        assert_contains(&release.line("plan: "), "WRITE_RESULT_CREATED");
        release.line("STATE_PROGRESSING: ");
    }
    notes.line("TYPE_ADDED before");
    shop.route_to_followers("delete", leader);
    shop.add_note("at-the-leader");
    notes.line("TYPE_ADDED at-the-leader");

    shop.cut_and_await_notice(leader, good.iter_mut().chain(&mut bad).chain([&mut notes]));
    shop.add_note("after");
    notes.line("TYPE_ADDED after");
    let output = notes.output();
    let events = Vec::from_iter(output.lines().filter(|line| !line.starts_with(SERVER_LOST)));
    let written = ["before", "at-the-leader", "unnoticed", "after"];
    assert_eq!(events, written.map(|name| format!("TYPE_ADDED {name}")));

    shop.skep("create secret generic late --from-literal=a=b");
    for release in &mut good {
        release.line("STATE_COMPLETE: ");
        assert_eq!(release.exit_code(), Some(0));
    }
    for (language, release) in LANGUAGES.iter().zip(&mut bad) {
        let patch = r#"{"spec":{"progressDeadlineSeconds":1}}"#;
        shop.skep(&format!("patch deployment bad-{language} -p {patch}"));
        release.line("STATE_FAILED: ");
        assert_contains(&release.line("REASON_CONFIGURATION: "), "absent");
        assert_eq!(release.exit_code(), Some(1));
    }
    shop.check_timeouts(&unpullable);
}

fn build(flags: &[&str]) -> TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    let mut command = Command::new(in_repository("tests/grpc/example"));
    output_of(command.arg("build").arg(directory.path()).args(flags));
    directory
}

impl Shop {
    fn start() -> Self {
        let examples = build(&[]);
        let site = start_site();
        let cluster = &site.cluster;
        add_user(|args| cluster.ok(args), &cluster.path("editor"), EDITOR);
        let engine = &site.machines[3].engine;
        engine.docker_lines(&["tag", WEB_V1, "busybox:1.36"]);
        Self { site, examples }
    }

    /// Runs a command of the administrator in the namespace.
    fn skep(&self, line: &str) -> String {
        self.site.cluster.ok(&words(&format!("-n shop {line}")))
    }

    fn add_note(&self, name: &str) {
        let metadata = json!({"name": name, "namespace": "shop", "labels": {"note": ""}});
        let note = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
        self.site.cluster.apply(&note.to_string());
    }

    /// Writes the examples' manifest with another name, and these fields in its container.
    fn manifest(&self, name: &str, fields: &Value) -> PathBuf {
        let text = fs::read_to_string(in_repository("examples/grpc/web.json")).expect("the manifest");
        let mut deployment: Value = serde_json::from_str(&text.replace("web", name)).expect("it is JSON");
        for (key, value) in fields.as_object().expect("an object") {
            deployment["spec"]["template"]["spec"]["containers"][0][key] = value.clone();
        }
        let file = self.site.cluster.path(&format!("{name}.json"));
        fs::write(&file, deployment.to_string()).expect("room for the manifest");
        file
    }

    fn run(&self, name: &str, program: &Path, args: &[&Path]) -> Running {
        let mut command = self.site.lan.command(&in_repository("tests/grpc/example"));
        let login = self.site.cluster.path("editor");
        command
            .arg("run")
            .args([self.examples.path(), program, &login])
            .args(args);
        Running::start(&mut command, self.site.cluster.path(&format!("{name}.log")))
    }

    /// Starts an example with a Deployment whose pods need a Secret.
    fn release(&self, language: &str, prefix: &str, secret: &str) -> Running {
        let name = format!("{prefix}-{language}");
        let manifest = self.manifest(&name, &json!({"envFrom": [{"secretRef": {"name": secret}}]}));
        self.run(&name, language.as_ref(), &[&manifest])
    }

    /// Adds or deletes routes that keep clients from the followers, so that each watch is opened at the leader.
    fn route_to_followers(&self, verb: &str, leader: usize) {
        for follower in (0..3).filter(|index| *index != leader) {
            let address = self.site.machines[follower].address();
            let mut ip = self.site.lan.command("ip".as_ref());
            output_of(ip.args(["route", verb, "unreachable", &address]));
        }
    }

    /// Cuts a server off, and writes the note `unnoticed` while the clients still wait for that server.
    fn cut_and_await_notice<'a>(&self, server: usize, clients: impl Iterator<Item = &'a mut Running>) {
        self.site.machines[server].cut();
        let cut_at = Instant::now();
        thread::scope(|scope| {
            scope.spawn(|| self.add_note("unnoticed"));
            for client in clients {
                client.line(SERVER_LOST);
            }
            let elapsed = cut_at.elapsed();
            eprintln!("all clients have noticed the loss after {elapsed:?}");
            assert!(elapsed < NOTICED_WITHIN);
        });
    }

    /// Each example starts while a server is away, and gives up on a rollout that has not failed yet.
    fn check_timeouts(&self, unpullable: &Path) {
        eventually("the image is missed", SOON, || {
            let pods = self.skep("get pods -l app=unpullable");
            pods.contains("ErrImageNeverPull").then_some(())
        });
        let args = [unpullable, "2".as_ref()];
        for mut release in LANGUAGES.map(|language| self.run(language, language.as_ref(), &args)) {
            assert_contains(&release.line("plan: "), "WRITE_RESULT_UNCHANGED");
            assert_contains(&release.line("REASON_IMAGE: "), "absent:1");
            assert_eq!(release.exit_code(), Some(1));
        }
    }
}
