//! Drawn sequences of daily commands, typed alike for Docker Compose and for `skep stack` on one engine. After each step, both
//! have to show the same output, the same running services, and the same history of starts. `SKEP_SEED` repeats a sequence.

use std::{
    fs,
    time::{Duration, Instant},
};

use skep_tests::{SeededRng, Site, eventually, kubernetes::in_repository};

use super::{publish, serve_registry};
use crate::site::founded;

/// Each start adds a line to `out/SERVICE`: its image, its setting, and the rows in the volume.
const FILE: &str = r"x-service: &service
  image: 127.0.0.1:5000/${COMPOSE_PROJECT_NAME}
  restart: unless-stopped
  stop_grace_period: 0s
  tmpfs: [/scratch]
  volumes: ['./out:/out', 'rows:/rows']
  entrypoint:
  - sh
  - -c
  - |
    trap 'echo hangup >>/out/$$0' HUP
    echo $$0 build $$BUILD setting $$SETTING rows $$(ls /rows) | tee -a /out/$$0; touch /scratch/up
    until [ -e /scratch/crash ]; do sleep 0.2; done; echo crashed; exit 1
volumes: {rows: {}}
services:
  db: {<<: *service, command: db, environment: {SETTING: '${db:-0}'}}
  web: {<<: *service, command: web, environment: {SETTING: '${web:-0}'}, depends_on: [db]}
  tool: {<<: *service, command: tool, environment: {SETTING: '${web:-0}'}, profiles: [tools]}
";

/// `c` is the program, `@` a service, and `%` the number of the step. Steps that need a running service start it first.
const STEPS: &[&str] = &[
    "c up --wait >&2",
    "c up --wait @ >&2",
    "echo @=% >>.env",
    "echo @=% >>.env; c up -d --wait >&2",
    "printf 'db=%\\nweb=%\\n' >>.env; c start db >&2; c up --wait --no-deps web >&2",
    "c up --wait --force-recreate @ >&2",
    "PUBLISH",
    "PUBLISH c pull -q",
    "PUBLISH docker pull -q 127.0.0.1:5000/$NAME >&2",
    "PUBLISH c up --wait --pull always >&2",
    "c stop @",
    "c stop",
    "c start @ >&2",
    "running db; c restart @ >&2",
    "running @; c kill @",
    "running @; grows @ c kill -s HUP @",
    "running @; grows @ c exec -d @ busybox touch /scratch/crash; running @; c logs --no-log-prefix -n 2 @",
    "c exec -T @ busybox touch /rows/%",
    "c exec -T -u 33:44 -e A=% -w /rows @ sh -c 'id -u; id -g; echo $A; pwd; exit 3'",
    "c run --rm -T --no-deps -u 33 --entrypoint sh @ -c 'id -u; echo $BUILD $SETTING; ls /rows'",
    "c run --rm -T --entrypoint busybox tool echo -d --rm -v",
    "running @; echo % >note; c cp note @:/rows/%; c cp @:/rows/% back; cat back",
    "c top @ | grep -o -m 1 'sh -c trap' || true",
    "c config -q; c config --services | sort; c config --profiles; c --profile tools config --services | sort",
    "c down >&2; c ps -q; c down >&2; c up --wait >&2",
    "c down -v >&2; c up --wait >&2",
    "echo @=% >>.env; c up -d >&2; c exec -T @ sh -c 'echo $SETTING'",
    "c --profile tools up --wait >&2; running tool; c stop >&2; c start >&2; c --profile tools stop tool >&2; c restart >&2",
];

const FUNCTIONS: &str = r#"
running() { c start $1 >&2; until c exec -T $1 busybox test -e /scratch/up; do sleep 0.2; done; }
grows() { file=out/$1; shift; lines=$(wc -l <$file); "$@"; until [ $(wc -l <$file) != $lines ]; do sleep 0.2; done; }
"#;

const OBSERVE: &str = "for service in $(c ps --services | sort); do c exec -T $service busybox test -e /scratch/up; echo $service runs; done; cat out/*";

/// How long the observations may differ after a step.
const SETTLING: Duration = Duration::from_secs(45);

#[test]
fn a_short_sequence_goes_as_under_compose() {
    compare(&mut SeededRng::new("daily commands", 1), 12);
}

#[test]
#[ignore = "a slice of the soak"]
fn a_long_sequence_goes_as_under_compose() {
    compare(&mut SeededRng::new("daily commands", 2), 2 * STEPS.len());
}

/// A database that loads its rows at the start and is slow to save them, a set-up service and a wiki under profiles.
const SECOND_MONTH: &str = r#"x-service: &service {image: $IMAGE, init: true}
volumes: {rows: {}, pages: {}}
services:
  redis:
    <<: *service
    entrypoint: [sh, -c, 'cat /rows/dump >/memory; trap "sleep 3; cp /memory /rows/dump; exit" TERM; touch /up; while :; do sleep 0.1; done']
    restart: always
    volumes: ['rows:/rows', './out:/out']
  seed: {<<: *service, entrypoint: [sh, -c, 'echo seeded >>/out/seed'], profiles: [setup], volumes: ['./out:/out']}
  wiki: {<<: *service, entrypoint: [sleep, 1d], profiles: [wiki], volumes: ['pages:/pages']}
"#;

/// Each with its output under Compose.
const SECOND_MONTH_STEPS: &[(&str, &str)] = &[
    ("cp /mnt/compose.yaml .; c --profile setup --profile wiki up -d >&2; loaded redis; until [ -s out/seed ]; do sleep 0.1; done
      c exec -T redis sh -c 'echo orders >/memory'; c exec -T wiki sh -c 'echo text >/pages/one'", ""),
    ("sed -i s/redis:/cache:/ compose.yaml; c up -d --remove-orphans >&2; loaded cache; c exec -T cache cat /memory", "orders\n"),
    ("c restart >&2; c stop >&2; c start >&2; loaded cache; cat out/seed; c exec -T wiki cat /pages/one", "seeded\ntext\n"),
    ("c down -v >&2; c exec -T wiki cat /pages/one; c up -d >&2; loaded cache; c exec -T cache cat /memory", "text\n"),
    ("sed -i s/cache:/store:/ compose.yaml; c down >&2; c ps --services | grep cache; c down --remove-orphans >&2; c ps --services | grep -v seed", "cache\nwiki\n"),
    ("echo \"services: {typo: {image: $IMAGE, entrypoint: [slep]}}\" >typo.yaml; c -p $NAME-typo -f typo.yaml up -d >&2 || echo failed", "failed\n"),
    ("port=$((8000 + ${#NAME})); for name in old new; do
        echo \"services: {web: {image: $IMAGE, init: true, ports: ['$port:80'], entrypoint: [sh, -c, 'echo $name >index.html; exec busybox httpd -f']}}\" >$name.yaml
      done
      of() { name=$1; shift; c -p $NAME-$name -f $name.yaml \"$@\" >&2; }
      of old up -d; of new up -d || echo taken; of old stop; of new up -d --force-recreate
      until curl -sf -m 2 127.0.0.1:$port; do sleep 0.2; done; of old start || echo taken", "taken\nnew\ntaken\n"),
];

#[test]
fn renames_profiles_and_shared_ports_go_as_under_compose() {
    let site = with_compose(SECOND_MONTH);
    let loaded = "loaded() { until c exec -T $1 busybox test -e /up; do sleep 0.1; done; }\n";
    for (commands, output) in SECOND_MONTH_STEPS {
        let (ours, theirs) = both(&site, &format!("{loaded}{commands}"));
        let errors = || site.query(1, "tail -n 20 *.errors").stdout;
        assert_eq!(
            theirs,
            format!("{output}exit 0\n"),
            "Compose: {commands}\n{}",
            errors()
        );
        assert_eq!(ours, theirs, "{commands}\n{}", errors());
    }
}

fn with_compose(file: &str) -> Site {
    let site = founded();
    let program = in_repository("target/compose/bin/docker-compose");
    fs::copy(program, site.shared("compose")).expect("it is installed");
    fs::write(site.shared("compose.yaml"), file).expect("a writable directory");
    site
}

/// No step is repeated before all have been drawn.
fn compare(rng: &mut SeededRng, count: usize) {
    let site = with_compose(FILE);
    serve_registry(&site, 1);
    let first = step(&site, "cp /mnt/compose.yaml .; PUBLISH c up --wait >&2", 0);
    assert!(first.contains("web runs\ndb build 0 setting 0"), "{first}");
    let mut left = Vec::new();
    for number in (1..).take(count) {
        if left.is_empty() {
            left.extend_from_slice(STEPS);
        }
        let drawn = left.swap_remove(rng.index(left.len()));
        step(&site, &drawn.replace('@', ["db", "web"][rng.index(2)]), number);
    }
}

/// Returns the observation after it.
fn step(site: &Site, commands: &str, number: u32) -> String {
    let commands = commands.replace('%', &number.to_string());
    site.note(&commands);
    let (ours, theirs) = both(site, &commands.replace("PUBLISH", &publish("$NAME", number)));
    assert_eq!(ours, theirs, "{}", site.query(1, "tail -n 20 *.errors").stdout);
    let deadline = Instant::now() + SETTLING;
    let (ours, theirs) = eventually("the projects have settled", 4 * SETTLING, || {
        let (ours, theirs) = both(site, OBSERVE);
        (ours == theirs && theirs.ends_with("exit 0\n") || Instant::now() > deadline)
            .then_some((ours, theirs))
    });
    assert_eq!(ours, theirs, "after {commands}");
    assert!(theirs.ends_with("exit 0\n"), "{theirs}");
    theirs
}

/// Runs commands for both projects at once; returns the output and the exit code under skep, and under Compose.
fn both(site: &Site, commands: &str) -> (String, String) {
    let script = format!("mkdir -p $NAME; cd $NAME; c() {{ $PROGRAM \"$@\"; }}{FUNCTIONS}{commands}");
    fs::write(site.shared("step"), script).expect("a writable directory");
    let outcome = site.query(
        1,
        "set +e; one() { NAME=$1 PROGRAM=$2 timeout 150 bash -e /mnt/step 2>$1.errors; echo exit $?; }
        one ours 'skep stack' >ours.out & one theirs /mnt/compose >theirs.out; wait; cat ours.out; echo ====; cat theirs.out",
    );
    let (ours, theirs) = outcome.stdout.split_once("====\n").expect("both have ended");
    (ours.to_owned(), theirs.to_owned())
}
