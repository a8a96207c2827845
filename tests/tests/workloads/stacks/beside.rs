//! One project under Docker Compose and under skep: what its programs and their user observe. Then skep adopts Compose's.

use std::{fs, os::unix::fs::PermissionsExt};

use skep_tests::{Cluster, Engine, Outcome, WEB_V1, assert_contains, assert_refused, eventually, words};

use super::{SOON, get, project::Project, rows};

const IMAGE: &str = r#"
FROM WEB
RUN mkdir -p /etc /state /data && echo app:x:1234:1234::/:/bin/sh >>/etc/passwd && echo seeded >/state/first && chown -R 1234 /state /data
VOLUME /state
HEALTHCHECK --interval=1s --retries=100 CMD test -e /data/ready
ENTRYPOINT ["sh", "-c"]
"#;

const FILE: &str = r#"
volumes: {data: {}}
services:
  db:
    image: state
    user: app
    restart: always
    init: true
    ulimits: {nofile: 200, fsize: {soft: 1024000, hard: 2048000}}
    pids_limit: 77
    stop_grace_period: 1s
    environment: [VERSION]
    labels: {backup: daily}
    ports: ['PORT:8080']
    extra_hosts: ['machine:host-gateway']
    volumes: ['data:/data', './key:/key:ro']
    command: ['echo >>/data/starts; httpd -p 8080 -h /data; sleep 1; echo ready >/data/ready; until rm /data/crash; do sleep 0.2; done 2>&-; exit 1']
  side:
    image: WEB
    network_mode: service:db
    restart: always
    stop_grace_period: 0s
    entrypoint: [sleep, '9999']
  seed:
    image: WEB
    depends_on: {db: {condition: service_healthy}}
    volumes: ['./out:/out', 'data:/data:ro']
    entrypoint: [sh, -c, 'cat /data/ready >>/out/seeded']
  lone:
    image: WEB
    stop_grace_period: 0s
    volumes: ['./out:/out']
    entrypoint: [sh, -c, 'echo start >>/out/lone; until rm /out/crash; do sleep 0.2; done 2>&-; exit 1']
"#;

impl Project<'_> {
    fn create(self) -> Self {
        let directory = self.cluster.path(self.name);
        fs::create_dir(&directory).unwrap();
        fs::write(
            directory.join("compose.yaml"),
            FILE.replace("WEB", WEB_V1).replace("PORT", self.port()),
        )
        .unwrap();
        fs::write(directory.join("key"), "private").unwrap();
        fs::set_permissions(directory.join("key"), fs::Permissions::from_mode(0o600)).unwrap();
        self
    }

    fn port(self) -> &'static str {
        if self.name == "ours" { "8001" } else { "8002" }
    }

    /// The response of the published port at 127.0.0.1.
    fn published(self) -> String {
        let url = format!("http://127.0.0.1:{}/ready", self.port());
        eventually(&url, SOON, || {
            Some(get(self.cluster, &url)).filter(|text| !text.is_empty())
        })
    }

    /// Deploys it, and waits until `seed` has run this often.
    fn up(self, version: &str, seeded: usize) {
        let outcome = self.run(if self.is_skeps { "up" } else { "up --detach" }, version);
        assert_eq!(outcome.code, 0, "{outcome:?}");
        eventually("the seed has run", SOON, || {
            (self.read("seeded").lines().count() >= seeded).then_some(())
        });
    }

    fn observe(self) -> Vec<(&'static str, String)> {
        self.up("1", 1);
        let mut seen = vec![
            ("order", self.read("seeded")),
            ("port", self.published()),
            ("user", self.shell("db", "id -u")),
            ("limits", self.shell("db", "ulimit -Hn; ulimit -Sf; ulimit -Hf; cd /sys/fs/cgroup; cat pids.max pids/pids.max 2>&-; true")),
            ("mode", self.shell("db", "stat -Lc %a /key")),
            ("init", self.shell("db", "grep -c init /proc/1/comm || true")),
            ("gateway", self.shell("db", "grep -c machine /etc/hosts")),
            (
                "Kubernetes",
                self.shell("db", "env | grep KUBERNETES; ls /var/run/secrets 2>&-; true"),
            ),
            (
                "shared network",
                self.shell("side", "wget -qO- http://127.0.0.1:8080/ready"),
            ),
            (
                "name",
                self.shell("lone", &format!("wget -qO- http://{}-db-1:8080/ready", self.name)),
            ),
        ];
        self.shell("lone", "touch /out/crash");
        eventually("lone has ended", SOON, || {
            self.try_shell("lone", "true").is_none().then_some(())
        });
        self.shell("db", "echo row | tee /state/rows >/data/rows; touch /data/crash");
        let state = "cat /state/first /state/rows /data/rows || true";
        seen.push((
            "crash",
            self.shell("db", &format!("[ $(wc -l </data/starts) = 2 ] && {{ {state}; }}")),
        ));
        seen.push(("runs", format!("{:?}", [self.read("seeded"), self.read("lone")])));
        self.up("2", 2);
        seen.push((
            "update",
            self.shell("db", &format!("[ $VERSION = 2 ] && {{ {state}; }}")),
        ));
        seen.push((
            "started again",
            self.shell("lone", "[ $(wc -l </out/lone) -gt 1 ] && cat /out/lone"),
        ));
        seen
    }
}

/// The service has a dependency and a claim, for which its pod would wait first.
fn a_service_without_a_node_or_an_image_stops_nothing(adopted: Project<'_>, theirs: Project<'_>) {
    let path = theirs.cluster.path(theirs.name).join("compose.yaml");
    let file = fs::read_to_string(&path).unwrap();
    let seed = "  seed:\n    deploy: {placement: {constraints: [node.labels.rack == none]}}\n";
    fs::write(&path, file.replace("  seed:\n", seed)).unwrap();
    assert_refused(
        &adopted.run("deploy --adopt", "2"),
        "no node can run service seed",
    );
    fs::write(&path, file.replace("image: state", "image: 127.0.0.1:1/typo")).unwrap();
    assert_refused(&adopted.run("deploy --adopt", "2"), "nothing was deployed");
    assert!(theirs.try_shell("db", "true").is_some());
    fs::write(path, file).unwrap();
}

#[test]
fn a_project_behaves_as_under_compose_and_moves_both_ways_with_its_data() {
    let cluster = &Cluster::start_on(Engine::own("beside", 52));
    let engine = &cluster.engine;
    let recipe = cluster.path("image");
    fs::create_dir(&recipe).unwrap();
    fs::write(recipe.join("Dockerfile"), IMAGE.replace("WEB", WEB_V1)).unwrap();
    engine.docker_lines(&[
        "build",
        "--quiet",
        "--network=none",
        "--tag=state",
        recipe.to_str().unwrap(),
    ]);
    let project = |name, is_skeps| Project {
        cluster,
        name,
        is_skeps,
    };
    let ours = project("ours", true).create();
    let theirs = project("theirs", false).create();

    let (seen, expected) = std::thread::scope(|scope| {
        let expected = scope.spawn(|| theirs.observe());
        (ours.observe(), expected.join().unwrap())
    });
    assert_eq!(seen, expected);
    assert!(
        expected.contains(&("update", "seeded\nrow\nrow\n".to_owned())),
        "{expected:?}"
    );
    assert_eq!(
        engine
            .docker_lines(&["ps", "--quiet", "--filter=label=backup=daily"])
            .len(),
        2
    );
    assert_eq!(
        rows(cluster, "ps", "ours", "service=db")[0]["data"],
        format!(
            "volume data, {}, the image's volume /state",
            cluster.path("ours/key").display()
        )
    );
    ours.ok("up --detach=false");
    eventually("the seed is shown as completed", SOON, || {
        (rows(cluster, "services", "ours", "name=seed")[0]["state"] == "completed").then_some(())
    });

    ours.ok("rm --volumes ours");
    let volumes = || engine.docker_lines(&["volume", "ls", "--quiet"]);
    eventually("only Compose's volumes are left", SOON, || {
        (volumes().len() == 2).then_some(())
    });

    let adopted = project("theirs", true);
    assert_refused(&adopted.run("deploy", "2"), "pass --adopt");
    assert_contains(
        &adopted.ok("deploy --dry-run second").stderr,
        "port 8002 of this machine is in use",
    );
    a_service_without_a_node_or_an_image_stops_nothing(adopted, theirs);
    assert!(cluster.object("namespace/theirs").is_null());
    assert_contains(
        &adopted.ok("deploy --adopt --detach=false").stderr,
        "Docker volume theirs_data becomes volume data",
    );
    assert!(theirs.try_shell("db", "true").is_none());
    let append = "echo later | tee -a /state/rows >>/data/rows; cat /state/rows /data/rows";
    assert_eq!(adopted.shell("db", append), "row\nlater\nrow\nlater\n");
    assert_eq!(adopted.published(), "ready\n");

    adopted.ok("rm --hand-back theirs");
    assert_contains(
        &adopted.ok("rm --volumes theirs").stdout,
        "Docker volume theirs_data kept",
    );
    assert_eq!(
        theirs.shell("db", "cat /state/rows /data/rows"),
        "row\nlater\nrow\nlater\n"
    );
    assert_eq!(theirs.published(), "ready\n");
    let policy = [
        "inspect",
        "--format={{.HostConfig.RestartPolicy.Name}}",
        "theirs-db-1",
    ];
    assert_eq!(engine.docker_lines(&policy), ["always"]);
    theirs.ok("down --timeout=0");

    files_are_copied_from_another_machine(ours);
}

fn files_are_copied_from_another_machine(ours: Project<'_>) {
    let cluster = ours.cluster;
    // Outside the node's network namespace, the client is on another machine.
    let from_afar = |line: &str| {
        let mut command = cluster.command(&words(line));
        Outcome::from(command.current_dir(cluster.path("ours")).output().unwrap())
    };
    assert_refused(&from_afar("stack deploy"), "pass --copy-files");
    let before = ours.read("seeded");
    let copied = from_afar("stack deploy --copy-files --detach=false");
    assert_eq!(copied.code, 0, "{copied:?}");
    assert_eq!(ours.shell("lone", "cat /out/seeded"), format!("{before}ready\n"));
    assert_eq!(ours.read("seeded"), before);
}
