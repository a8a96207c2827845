//! What holds for any two releases of a stack or an application, also if the step from one to the other is cut off.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use serde_json::json;
use skep_api::Kind;
use skep_deploy_plan::{Action, Data, Item, Options, Plan, Record, Reuse, stack::WORKLOADS};

use crate::model::{Cluster, items, object, stack, workload};

const NAMES: [&str; 4] = ["a", "b", "c", "d"];
const VOLUMES: [&str; 3] = ["", "x", "y"];

/// For each service: its image, its volume, and whether it runs to completion.
type Release = BTreeMap<&'static str, (u8, &'static str, bool)>;

fn release() -> impl Strategy<Value = Release> {
    let service = (
        0..2u8,
        prop::sample::select(&VOLUMES[..]),
        prop::bool::weighted(0.3),
    );
    prop::collection::btree_map(prop::sample::select(&NAMES[..]), service, 1..4)
}

fn objects(release: &Release, is_stack: bool) -> Vec<Item> {
    let volumes = BTreeSet::from_iter(
        release
            .values()
            .map(|(_, volume, _)| *volume)
            .filter(|volume| !volume.is_empty()),
    );
    if is_stack {
        let service = |&(image, volume, is_job): &(u8, &str, bool)| {
            let mounts = Vec::from_iter((!volume.is_empty()).then(|| format!("{volume}:/v")));
            json!({"image": format!("i{image}"), "volumes": mounts, "restart": if is_job { "no" } else { "always" }})
        };
        let services = BTreeMap::from_iter(release.iter().map(|(name, settings)| (name, service(settings))));
        let volumes = BTreeMap::from_iter(volumes.iter().map(|name| (name, json!({}))));
        return stack(&json!({"services": services, "volumes": volumes}).to_string());
    }
    let claims = volumes
        .into_iter()
        .map(|name| object(Kind::PersistentVolumeClaim, name, json!({})));
    let workloads = release.iter().map(|(name, &(image, volume, is_job))| {
        workload(
            if is_job { Kind::Job } else { Kind::Deployment },
            name,
            &format!("i{image}"),
            volume,
        )
    });
    items(claims.chain(workloads))
}

fn plan(cluster: &Cluster, wanted: &[Item], is_stack: bool, reuse: Reuse) -> Plan {
    let record = if is_stack {
        Record::Stack("shop")
    } else {
        Record::Application("shop")
    };
    let options = Options {
        reuse,
        is_new: true,
        waits: true,
        ..Options::default()
    };
    cluster.plan(record, wanted, &options).unwrap()
}

/// Takes the steps, and checks that no workload is written while one that the release drops still has its data.
fn carry_out(cluster: &mut Cluster, plan: &Plan, wanted: &[Item], count: usize) {
    for step in plan.steps.iter().take(count) {
        cluster.take(step);
        let dropped = cluster
            .objects
            .iter()
            .filter(|old| wanted.iter().all(|new| new.id != old.id));
        // A workload that changes its kind is replaced in its own step.
        let dropped = dropped.filter(|old| {
            plan.steps
                .iter()
                .all(|step| step.replaced().is_none_or(|it| it.id != old.id))
        });
        let held = Vec::from_iter(dropped.flat_map(Data::of));
        assert!(
            step.written().is_none() || !step.data.iter().any(|data| held.contains(data)),
            "two writers at {step:?}"
        );
    }
}

fn names(objects: &[Item], kinds: &[Kind]) -> BTreeSet<String> {
    objects
        .iter()
        .filter(|item| item.is_any(kinds))
        .map(|item| item.id.to_string())
        .collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_plan_that_is_cut_off_can_be_finished_or_rolled_back(
        before in release(), after in release(), is_stack: bool, cut in 0..16usize, goes_back: bool,
    ) {
        let (before, after) = (objects(&before, is_stack), objects(&after, is_stack));
        let mut cluster = Cluster::of(&before);
        let first = plan(&cluster, &after, is_stack, Reuse::None);
        carry_out(&mut cluster, &first, &after, cut);
        let claims = names(&cluster.objects, &[Kind::PersistentVolumeClaim]);

        let (wanted, reuse) = if goes_back { (&before, Reuse::RollBack) } else { (&after, Reuse::None) };
        let rest = plan(&cluster, wanted, is_stack, reuse);
        carry_out(&mut cluster, &rest, wanted, usize::MAX);
        prop_assert_eq!(names(&cluster.objects, &WORKLOADS), names(wanted, &WORKLOADS));

        // No data is deleted without consent.
        prop_assert!(claims.is_subset(&names(&cluster.objects, &[Kind::PersistentVolumeClaim])));
        prop_assert!(first.steps.iter().chain(&rest.steps).all(|step| step.erases.is_empty()));

        // A second plan is empty.
        let again = plan(&cluster, wanted, is_stack, reuse);
        prop_assert_eq!(again.changes().count(), 0, "{}", again.text());
    }

    #[test]
    fn a_finished_job_runs_again_only_if_the_release_changes_it(before in release(), after in release(), is_stack: bool) {
        let cluster = Cluster::of(&objects(&before, is_stack));
        let plan = plan(&cluster, &objects(&after, is_stack), is_stack, Reuse::None);
        for step in plan.steps.iter().filter(|step| step.action == Action::Run) {
            let name = step.new.as_ref().unwrap().id.name.as_str();
            // Under Compose, a service that begins to share a volume gets another template too.
            let has_volume = is_stack && !after[name].1.is_empty();
            prop_assert!(has_volume || before.get(name) != after.get(name), "{}", plan.text());
        }
    }
}
