//! The plans of stacks, in the words that users read.

use std::collections::BTreeSet;

use expect_test::{Expect, expect};
use serde_json::json;
use skep_api::Kind;
use skep_deploy_plan::{
    Action, Options, Plan, Pruning, Record, Reuse,
    stack::{Scope, relocation::Relocation},
};

use crate::model::{Cluster, items, stack};

const SHOP: Record<'_> = Record::Stack("shop");
const REDIS: &str = "{services: {redis: {image: a, restart: always, ports: ['80:80'], volumes: ['store:/data']}}, volumes: {store: {}}}";

fn keeping_orphans() -> Options {
    Options {
        pruning: Pruning {
            is_off: true,
            ..Pruning::default()
        },
        ..Options::default()
    }
}

fn check(plan: &Plan, expected: &Expect) {
    let warnings = plan
        .report()
        .warnings
        .into_iter()
        .map(|line| format!("warning: {line}\n"));
    expected.assert_eq(&(plan.text().replace(" (dry run)", "") + &String::from_iter(warnings)));
}

#[test]
fn a_new_stack_is_planned_as_services_volumes_and_ports() {
    let plan = Cluster::default().plan(SHOP, &stack(REDIS), &Options::default());
    check(
        &plan.unwrap(),
        &expect![[r#"
        stack shop created
        volume store created
        port 80 of redis created
        service redis created; writes to volume store
    "#]],
    );
}

#[test]
fn a_renamed_service_starts_only_after_the_old_one_has_ended() {
    let renamed = stack(&REDIS.replace("redis", "cache"));
    let plan = Cluster::of(&stack(REDIS)).plan(SHOP, &renamed, &Options::default());
    check(
        &plan.unwrap(),
        &expect![[r#"
        service redis deleted; wrote to volume store
        volume store unchanged
        port 80 of cache created
        service cache created; writes to volume store
        port 80 of redis deleted
    "#]],
    );
}

#[test]
fn an_orphan_that_stays_is_named_as_a_second_writer() {
    let renamed = stack(&REDIS.replace("redis", "cache").replace("80:80", "81:80"));
    let plan = Cluster::of(&stack(REDIS)).plan(SHOP, &renamed, &keeping_orphans());
    check(
        &plan.unwrap(),
        &expect![[r#"
        volume store unchanged
        port 81 of cache created
        service cache created; writes to volume store
        warning: service redis is not in the files, and keeps running
        warning: redis keeps running, so both it and cache write to volume store: if cache takes its place, remove redis with this release
    "#]],
    );
}

#[test]
fn a_rollback_says_that_the_data_stays() {
    let options = Options {
        reuse: Reuse::RollBack,
        ..Options::default()
    };
    let plan =
        Cluster::of(&stack(&REDIS.replace("image: a", "image: b"))).plan(SHOP, &stack(REDIS), &options);
    check(
        &plan.unwrap(),
        &expect![[r#"
        volume store unchanged
        port 80 of redis unchanged
        service redis configured, restarts; writes to volume store
        The data stays as the later release has left it: volume store
    "#]],
    );
}

#[test]
fn immutable_objects_are_replaced_only_when_they_change() {
    let text = "services: {a: {image: a, restart: no}, b: {image: b}}";
    let replaced = |new: &str| {
        let plan = Cluster::of(&stack(text))
            .plan(SHOP, &stack(new), &Options::default())
            .unwrap();
        Vec::from_iter(
            plan.steps
                .iter()
                .filter_map(|step| Some(step.replaced()?.id.to_string())),
        )
    };
    assert!(replaced(text).is_empty());
    let changed = "services: {a: {image: c, restart: no}, b: {image: b, expose: [80], deploy: {mode: global, endpoint_mode: vip}}}";
    assert_eq!(
        replaced(changed),
        ["service/b", "job.batch/a", "deployment.apps/b"]
    );
}

#[test]
fn foreign_objects_and_volumes_are_never_overwritten() {
    let mut cluster = Cluster::of(&stack(REDIS));
    let refusal = |cluster: &Cluster, text: &str| {
        cluster
            .plan(SHOP, &stack(text), &Options::default())
            .unwrap_err()
            .to_string()
    };
    assert!(
        refusal(&cluster, &REDIS.replace("store: {}", "store: {external: true}")).contains("may hold data")
    );
    cluster.edit(Kind::StatefulSet, "redis", |object| {
        object["metadata"]["labels"] = json!({});
    });
    assert!(refusal(&cluster, REDIS).contains("not part of the stack"));
}

#[test]
fn an_orphan_keeps_its_name_and_policy_but_a_removed_port_closes() {
    let cluster = Cluster::of(&stack(
        "services: {a: {image: a, ports: ['80:80']}, b: {image: b}}",
    ));
    let deleted = |options: &Options| {
        let plan = cluster
            .plan(SHOP, &stack("services: {a: {image: a}}"), options)
            .unwrap();
        let deleted = plan.steps.iter().filter(|step| step.action == Action::Delete);
        Vec::from_iter(deleted.filter_map(|step| Some(step.old.as_ref()?.id.name.clone())))
    };
    assert_eq!(deleted(&keeping_orphans()), ["a-published"]);
    assert_eq!(deleted(&Options::default()), ["b-vip", "b", "a-published", "b"]);
}

#[test]
fn up_starts_a_completed_service_and_a_stored_release_does_not() {
    let wanted = stack("services: {seed: {image: a}}");
    let mut cluster = Cluster::of(&wanted);
    let template = &wanted.last().unwrap().object["spec"]["template"];
    let mut pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"], "spec": template["spec"]});
    pod["metadata"]["name"] = "seed-1".into();
    pod["status"] = json!({"phase": "Running", "containerStatuses": [{"name": "seed", "state": {"terminated": {"exitCode": 0, "reason": "Completed"}}}]});
    cluster.pods = items([pod]);
    for (reuse, starts) in [
        (Reuse::None, true),
        (Reuse::Restore, false),
        (Reuse::RollBack, false),
        (Reuse::Repeat, false),
    ] {
        let options = Options {
            reuse,
            ..Options::default()
        };
        let plan = cluster.plan(SHOP, &wanted, &options).unwrap();
        assert_eq!(
            plan.changes().any(|step| step.action == Action::Start),
            starts,
            "{reuse:?}"
        );
    }
}

#[test]
fn down_erases_only_the_volumes_that_no_other_profile_has() {
    let text = "services: {web: {image: a, volumes: ['cache:/c', 'both:/b']}, wiki: {image: a, volumes: ['pages:/p', 'both:/b']}}\n\
        volumes: {cache: {}, pages: {}, both: {}}";
    let names = |words: &str| BTreeSet::from_iter(words.split(' ').map(str::to_owned));
    let options = Options {
        removes: true,
        pruning: Pruning {
            delete_claims: true,
            ..Pruning::default()
        },
        scope: Scope {
            untouched: names("wiki"),
            volumes: Some(names("cache both")),
            ..Scope::default()
        },
        ..Options::default()
    };
    let plan = Cluster::of(&stack(text)).plan(SHOP, &[], &options).unwrap();
    check(
        &plan,
        &expect![[r#"
        service web deleted; wrote to volume both, volume cache
        service wiki kept: its profile is not enabled, or the files do not have it
        volume cache deleted with its data
        volume both kept: `skep stack down --volumes shop` erases it
        volume pages kept: `skep stack down --volumes shop` erases it
    "#]],
    );
    let classes = plan
        .changes()
        .filter_map(|step| step.old.as_ref())
        .filter(|old| old.id.kind == Kind::StorageClass);
    assert_eq!(Vec::from_iter(classes.map(|old| &old.id.name)), ["shop.cache"]);
}

#[test]
fn a_move_takes_the_outermost_own_paths_and_the_homes_last() {
    let text = "services: {db: {image: a, labels: {skep.io/shared-paths: /mnt/nfs}, \
        volumes: ['rows:/r', '/srv/db:/d', '/srv/db/wal:/w', '/mnt/nfs/x:/x', '/etc/localtime:/l:ro']}}\nvolumes: {rows: {}}";
    let mut cluster = Cluster::of(&stack(text));
    for name in ["db-home", "rows"] {
        cluster.edit(Kind::PersistentVolumeClaim, name, |claim| {
            claim["spec"]["volumeName"] = name.into();
        });
        let affinity = json!({"required": skep_api::NodeSelector::of_names(vec!["m1".to_owned()])});
        let metadata = json!({"name": name, "annotations": {skep_api::well_known::VOLUME_NODE: "m1"}});
        let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": {"nodeAffinity": affinity, "csi": {"driver": skep_api::StorageDriver::Local.name(), "volumeHandle": name}}});
        cluster.objects.extend(items([volume]));
    }
    let moved = Relocation::to("m2", &cluster.objects).unwrap();
    assert_eq!(moved.paths, [("m1".to_owned(), "/srv/db".to_owned())]);
    assert_eq!(
        Vec::from_iter(moved.claims.iter().map(|claim| &claim.name)),
        ["rows", "db-home"]
    );
    assert_eq!(
        Relocation::to("m1", &cluster.objects).unwrap(),
        Relocation::default()
    );
}
