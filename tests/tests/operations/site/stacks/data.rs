//! The data of a stack through a move, a migration that is undone, and the way back to Compose; its host name; a failed hook.

use std::fs;

use skep_tests::{assert_contains, assert_fails, kubernetes::in_repository};

use crate::site::{founded, join};

#[test]
fn one_command_moves_a_stack_with_its_paths_and_volumes() {
    let mut site = founded();
    site.ok(1, r"mkdir shop; cd shop; echo size=1 >app.conf; echo WORD=hello >.env
docker commit $(docker create $IMAGE) localhost/db:1; docker volume create shop_adopted; docker run --rm --network none -v shop_adopted:/v --entrypoint sh $IMAGE -c 'echo three >/v/rows'
cat >compose.yaml <<END
services:
  db:
    {image: 'localhost/db:1', entrypoint: [sleep, 1d], init: true, restart: always, environment: [WORD],
     volumes: ['./data:/data', 'own:/own', 'adopted:/adopted', './app.conf:/app.conf']}
volumes: {own: {}, adopted: {}}
END
skep stack up -d; skep stack exec db sh -c 'echo one >/data/rows; echo two >/own/rows'");
    assert!(join(&mut site, 1, 2, "node"));
    assert_contains(
        &site.ok(1, "skep drain m1 --ignore-daemonsets --dry-run 2>&1"),
        "skep stack move shop --node",
    );

    site.ok(1, "skep drain m1 --ignore-daemonsets");
    let waiting = site.until(1, "skep stack ps shop | grep 'skep stack move shop'");
    assert!(
        !waiting.contains("affinity") && !waiting.contains("claim"),
        "{waiting}"
    );
    site.ok(1, "skep uncordon m1");

    site.ok(2, "mkdir -p shop/data; echo other >shop/data/rows");
    let refused = site.run(1, "skep stack move shop --node m2");
    assert!(
        refused.code != 0 && refused.stderr.contains("has files at /srv/shop/data"),
        "{refused:?}"
    );
    assert_contains(
        &site.ok(1, "skep stack move shop --node m2 --replace --dry-run"),
        "volume adopted copied to m2 (dry run)",
    );
    let refused = site.run(1, "skep stack move shop --node m2 --replace");
    assert_contains(&refused.stderr, "cannot get the image localhost/db:1");
    site.until(1, "skep stack exec shop db true");
    site.ok(
        1,
        "skep image push localhost/db:1; skep stack move shop --node m2 --replace",
    );

    let read = "skep stack exec shop db sh -c 'cat /data/rows /own/rows /adopted/rows /app.conf; echo $WORD'";
    let rows = "one\ntwo\nthree\nsize=1\nhello\n";
    assert_eq!(site.ok(1, read), rows);
    assert_contains(&site.ok(1, "skep stack ps shop"), " m2 ");
    assert_eq!(
        site.ok(2, "cd shop; cat data/rows .env; ls compose.yaml"),
        "one\nWORD=hello\ncompose.yaml\n"
    );
    assert_eq!(site.ok(1, "cat shop/data/rows"), "one\n");
    assert_contains(
        &site.ok(1, "skep stack move shop --node m2"),
        "no data on another node",
    );

    site.ok(1, "cd shop; WORD=later skep stack up -d; skep stack rollback");
    assert_eq!(site.ok(1, read), rows);
    assert_contains(&site.ok(1, "skep stack ps shop"), " m2 ");

    let refused = site.run(1, "cd shop; skep stack rm --hand-back shop");
    assert_contains(&refused.stderr, "on node m2, so run this there");
    assert_eq!(site.ok(1, read), rows);
}

#[test]
fn nightly_backups_go_on_when_servers_join() {
    let mut site = founded();
    site.ok(1, r"mkdir shop backup; cd shop; cat >compose.yaml <<END
services: {db: {image: $IMAGE, entrypoint: [sleep, 1d], init: true, restart: always, ports: ['8080:80'], volumes: ['./a:/a']},
  old: {image: $IMAGE, entrypoint: [sleep, 1d], init: true, volumes: ['./b:/b']}}
END
skep stack up -d; sed -i 's/^  old:.*/}/' compose.yaml; skep stack up -d --remove-orphans
echo $RESTIC_PASSWORD | skep stack backup --nightly ../backup");
    assert!(join(&mut site, 1, 2, "server"));
    // The home of the removed service is no data.
    assert_contains(&site.ok(1, "skep stack backup shop"), "0 volumes, 1 paths");
    for (change, command, complaint) in [
        (r#"{"suspend":true}"#, "--nightly backup", "is suspended"),
        (
            r#"{"suspend":false,"namespaces":["other"]}"#,
            "",
            "saves no data of shop",
        ),
    ] {
        site.ok(
            1,
            &format!(r#"skep patch backupschedule nightly --type merge -p '{{"spec":{change}}}'"#),
        );
        let refused = site.run(1, &format!("skep stack backup shop {command}"));
        assert!(
            refused.code == 1 && refused.stderr.contains(complaint),
            "{refused:?}"
        );
    }
    site.ok(1, "skep stack stop shop");
    site.until(1, "skep get service -n shop db-published -o yaml | grep Stopped");
    let status = site.run(1, "skep status").stdout;
    assert!(!status.contains("AddressMissing"), "{status}");
}

#[test]
fn up_fails_while_a_dependency_is_unhealthy() {
    let site = founded();
    site.ok(1, r"mkdir shop; cd shop; cat >compose.yaml <<'END'
services:
  db: {image: $IMAGE, entrypoint: [sleep, 1d], init: true, healthcheck: {test: $CHECK, interval: 1s, retries: 2}}
  web: {image: $IMAGE, entrypoint: [sleep, 1d], init: true, depends_on: {db: {condition: service_healthy}}}
END
CHECK='exit 0' skep stack up -d");
    let failed = site.run(1, "cd shop; CHECK='exit 1' skep stack up -d");
    assert!(
        failed.code == 1 && failed.stderr.contains("db is unhealthy"),
        "{failed:?}"
    );
}

#[test]
fn a_rollback_with_data_undoes_a_migration() {
    let site = founded();
    site.ok(
        1,
        r"mkdir shop; cd shop; cat >compose.yaml <<'END'
services:
  db:
    image: $IMAGE
    entrypoint: [sh, -c, 'echo $$SCHEMA >>/rows/schema; echo $$SCHEMA >>/files/schema; touch /up; sleep 1d']
    environment: [SCHEMA]
    healthcheck: {test: [CMD, busybox, test, -e, /up], interval: 1s}
    init: true
    restart: always
    volumes: ['rows:/rows', './files:/files']
volumes: {rows: {}}
END
SCHEMA=1 skep stack up --wait
mkdir -p /mnt/backup; echo $RESTIC_PASSWORD | skep stack backup --nightly /mnt/backup --before-changes
skep stack exec db sh -c 'echo order >>/rows/schema'
SCHEMA=2 skep stack up --wait",
    );
    let read = "skep stack exec shop db sh -c 'cat /rows/schema; echo; cat /files/schema' | xargs";
    assert_eq!(site.ok(1, read), "1 order 2 1 2\n");
    let plan = site.ok(1, "skep stack rollback shop --dry-run 2>&1");
    assert_contains(
        &plan,
        "The data stays as the later release has left it: volume rows, /srv/shop/files",
    );
    assert_contains(&plan, "--with-data");

    assert_contains(
        &site.ok(1, "skep stack history shop"),
        "its last data is in backup ",
    );
    for command in [
        "restore shop",
        "restore shop --replace --dry-run",
        "rollback shop --with-data",
    ] {
        let said = site.ok(1, &format!("skep stack {command} 2>&1"));
        let is_foreign =
            |word: &str| ["claim", "claims", "pod", "pods", "objects", "namespace"].contains(&word);
        assert!(
            !said.split(|c: char| !c.is_alphabetic()).any(is_foreign),
            "{said}"
        );
    }
    assert_eq!(
        site.until(1, &format!("{read} | grep 'order 1'")),
        "1 order 1 1 1\n"
    );

    // Without a backup, there is no release.
    site.ok(1, "mv /mnt/backup /mnt/unplugged");
    let refused = site.run(1, "cd shop; SCHEMA=3 skep stack up --wait");
    assert!(
        refused.code != 0 && refused.stderr.contains("nothing was changed"),
        "{refused:?}"
    );
    assert_eq!(site.ok(1, "skep stack exec shop db sh -c 'echo $SCHEMA'"), "1\n");

    site.ok(
        1,
        "mv /mnt/unplugged /mnt/backup; cd shop; skep stack down -v; skep stack restore",
    );
    site.until(1, &format!("{read} | grep '^1 order'"));
}

#[test]
fn a_volume_that_skep_has_created_goes_back_to_compose() {
    let site = founded();
    fs::copy(
        in_repository("target/compose/bin/docker-compose"),
        site.shared("compose"),
    )
    .expect("it is installed");
    site.ok(1, r"mkdir my_shop; cd my_shop; cat >compose.yaml <<END
services:
  db: {image: $IMAGE, entrypoint: [sleep, 1d], init: true, volumes: ['my_data:/data', './files:/files']}
volumes: {my_data: {}}
END
skep stack up -d; skep stack exec db sh -c 'echo orders >/data/rows; busybox chown -R 33:44 /data; busybox chmod 750 /data'");
    assert_contains(
        &site.ok(1, "cd my_shop; skep stack down"),
        "skep stack down --hand-back my-shop",
    );
    let seen = site.ok(1, "cd my_shop; skep stack down --hand-back my-shop >&2; /mnt/compose up -d >&2
        /mnt/compose exec -T db sh -c 'cat /data/rows; busybox stat -c %u:%g:%a /data /data/rows'; docker volume ls -q | grep shop");
    assert_eq!(seen, "orders\n33:44:750\n33:44:644\nmy_shop_my_data\n");
}

#[test]
fn one_label_serves_a_host_name_over_https() {
    let site = founded();
    site.ok(1, r"mkdir shop; cd shop; cat >compose.yaml <<END
services:
  web: {image: $IMAGE, entrypoint: [sh, -c, 'echo open >index.html; exec busybox httpd -f'], init: true, labels: {skep.io/host: 'shop.example.com:80'}}
END
skep stack up -d; skep ca services >../ca.crt");
    let request =
        "curl -fsS -m 2 --cacert ca.crt --resolve shop.example.com:443:127.0.0.1 https://shop.example.com";
    assert_eq!(site.until(1, request), "open\n");
    let plan = site.ok(
        1,
        "cd shop; sed -i s/shop.example/www.example/ compose.yaml; skep stack up --dry-run -o json",
    );
    let plan: serde_json::Value = serde_json::from_str(&plan).unwrap();
    let mut steps = plan["steps"].as_array().unwrap().iter();
    assert!(
        steps.any(|step| step["subject"] == "https://www.example.com of web" && step["action"] == "change"),
        "{plan}"
    );
    site.ok(1, "cd shop; skep stack down");
    assert_eq!(site.ok(1, "skep get ingresses -A -o name"), "");
}

#[test]
fn the_last_lines_of_a_failed_hook_outlast_the_rollback() {
    let site = founded();
    site.ok(
        1,
        r#"mkdir -p chart/templates; release() {
cat >chart/templates/all.yaml <<END
{apiVersion: v1, kind: ConfigMap, metadata: {name: prices}, data: {version: '$1'}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, annotations: {helm.sh/hook: 'pre-install,pre-upgrade'}}
spec:
  backoffLimit: 0
  template: {spec: {restartPolicy: Never, containers: [{name: main, image: $IMAGE, command: [sh, -c, '$2']}]}}
END
echo "{apiVersion: v2, name: shop, version: $1.0.0}" >chart/Chart.yaml
skep bundle create --chart chart --no-programs -o chart-$1.bundle
skep bundle create -f chart/templates/all.yaml --no-programs -o plain-$1.bundle
}
release 1 true; release 2 'echo column $((40 + 2)) exists; exit 1'"#,
    );
    for kind in ["chart", "plain"] {
        site.ok(
            1,
            &format!("skep create namespace {kind}; skep bundle install {kind}-1.bundle -n {kind}"),
        );
        let failed = site.run(
            1,
            &format!("skep bundle install {kind}-2.bundle -n {kind} --rollback-on-failure"),
        );
        assert_contains(&failed.stderr, "column 42 exists");
        assert_contains(
            &site.ok(1, &format!("skep app history {kind} -n {kind}")),
            "column 42 exists",
        );
        site.ok(1, &format!("skep app status {kind} -n {kind}"));
    }
}

#[test]
fn data_that_was_lost_before_the_last_backup_is_not_replaced_by_nothing() {
    let site = founded();
    site.ok(
        1,
        "mkdir notes; cd notes; cat >compose.yaml <<END
services:
  web: {image: $IMAGE, entrypoint: [sleep, 1d], init: true, volumes: ['pages:/pages'], labels: {skep.io/host: 'notes.example.com:80'}}
volumes: {pages: {}}
END
skep stack up --wait; skep stack exec web sh -c 'echo milk >/pages/list'
echo a long password | skep stack backup --nightly /mnt/backup
skep stack exec web rm /pages/list; skep stack backup",
    );
    let refused = site.run(1, "cd notes; skep stack restore --replace");
    assert_fails(&refused, "the data was already empty at the last backup");
    let mut words = refused.stderr.split_whitespace();
    let earlier = words.find(|word| *word == "--backup").and(words.next()).unwrap();

    let restored = site.ok(
        1,
        &format!("cd notes; skep stack down -v; skep stack up --wait; skep stack restore --replace --backup {earlier} 2>&1"),
    );
    assert!(!restored.contains("changed since the backup"), "{restored}");
    assert_eq!(
        site.until(1, "cd notes; skep stack exec web cat /pages/list"),
        "milk\n"
    );
}
