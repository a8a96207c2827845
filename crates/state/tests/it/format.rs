//! The agreed format, and adapting entries to it.

use skep_api::{ObjectKey, ObjectMeta, Pod, ResourceQuota, ResourceQuotaSpec, format};
use skep_state::{Change, Entry, Format, Refusal, Restore, RestoreError, State, Verb};
use skep_test_kit::{config_map, namespace, pod, quantity};

use super::{Proposing, delete_in, entry, now, object, state};

fn raise(number: u32) -> Change {
    let program = "9.8.7".into();
    Change::new(Verb::Raise(Format { number, program }))
}

fn restored(state: &State) -> Result<State, RestoreError> {
    let mut restore = Restore::default();
    for record in state.records() {
        restore.push(&record)?;
    }
    restore.finish()
}

#[test]
fn the_format_goes_up_alone_and_is_part_of_the_state() {
    let mut state = state();
    let before = state.clone();
    assert_eq!(state.format(), 1);
    state.accepted(raise(2));
    assert_eq!((state.format(), state.revision()), (2, before.revision()));
    assert!(state != before, "the format counts");
    assert!(restored(&state).unwrap() == state);
    let refusal = state.refused(raise(1));
    assert_eq!(refusal, Refusal::Invalid("the format is 2 already".to_owned()));
}

#[test]
fn a_snapshot_omits_the_first_format_which_older_programs_read() {
    let mut state = state();
    let before = state.records().count();
    let mentions_format = |state: &State| {
        let mut records = state.records();
        records.any(|record| record.windows(6).any(|word| word == b"Format"))
    };
    assert!(!mentions_format(&state));
    state.accepted(raise(2));
    assert!(mentions_format(&state));
    assert_eq!(state.records().count(), before + 1);
}

#[test]
fn what_a_newer_program_went_on_to_is_not_touched() {
    let next = format::NEWEST + 1;
    let entry: Entry = entry([Change::create(config_map("a")), raise(next)]);
    let reported = entry.check().unwrap_err().to_string();
    assert!(
        reported.contains(&format!("at format {next}")) && reported.contains("skep 9.8.7"),
        "{reported}"
    );
    let mut newer = state();
    newer.accepted(raise(next));
    let error = restored(&newer).unwrap_err();
    assert!(matches!(&error, RestoreError::TooNew(_)), "{error}");
    assert_eq!(error.to_string(), reported);
}

#[test]
fn the_format_is_not_raised_as_a_side_effect() {
    let mut state = state();
    let all = Verb::All(vec![Change::create(config_map("a")), raise(2)]);
    state.refused(Change::new(all));
    assert_eq!(state.format(), 1);
}

#[test]
fn pods_that_a_lost_node_keeps_from_ending_block_nobody_from_format_2_on() {
    let mut state = state();
    let quota = ResourceQuota {
        metadata: ObjectMeta {
            name: "q".to_owned(),
            namespace: "default".to_owned(),
            uid: "q".to_owned(),
            ..ObjectMeta::default()
        },
        spec: ResourceQuotaSpec {
            hard: [("pods".to_owned(), quantity("1"))].into(),
            ..ResourceQuotaSpec::default()
        },
        ..ResourceQuota::default()
    };
    state.accepted(Change::create(quota));
    state.accepted(Change::create(pod("old").node("lost").running()));
    let used = |state: &State| state.quota_used(&ObjectKey::new("default", "q"))["pods"];
    let going = delete_in(&object(&state, skep_api::Kind::Pod, "old"), 30);
    state.accepted(going);
    assert_eq!(used(&state), quantity("1"));
    let mut overdue = now::<Pod>(&state, "old");
    let condition = skep_api::Condition::new(Pod::OVERDUE, skep_api::ConditionStatus::True, "", "");
    overdue.status.conditions.push(condition);
    state.accepted(Change::update_status(overdue));

    // Servers of the first release count the pod, and so do newer ones in a cluster with them.
    assert_eq!(used(&state), quantity("1"));
    assert!(matches!(
        state.refused(Change::create(pod("new"))),
        Refusal::Forbidden { .. }
    ));
    state.accepted(raise(2));
    assert_eq!(used(&state), quantity("0"));
    let other = restored(&state).unwrap();
    assert_eq!(used(&other), quantity("0"));
    state.accepted(Change::create(pod("new")));
    assert_eq!(used(&state), quantity("1"));
    state.refused(Change::create(pod("newer")));
    let gone = delete_in(&object(&state, skep_api::Kind::Pod, "old"), 0);
    state.accepted(gone);
    assert_eq!(used(&state), quantity("1"));
}

#[test]
fn pods_need_not_state_how_much_disk_they_take_from_format_2_on() {
    let mut state = state();
    let mut quota = ResourceQuota::default();
    quota.metadata.name = "q".to_owned();
    quota.metadata.namespace = "default".to_owned();
    quota.metadata.uid = "q".to_owned();
    quota.spec.hard = [("requests.ephemeral-storage".to_owned(), quantity("1Gi"))].into();
    state.accepted(Change::create(quota));
    let refusal = state.refused(Change::create(pod("a"))).to_string();
    assert!(
        refusal.contains("must specify requests.ephemeral-storage"),
        "{refusal}"
    );
    state.accepted(raise(2));
    state.accepted(Change::create(pod("a")));
}

#[test]
fn a_request_is_refused_whole_where_servers_do_not_know_all_of_it() {
    // Format 0 does not exist and has no members.
    let changes = [
        Change::create(namespace("a")),
        Change::create(config_map("b").namespace("a")),
    ];
    let agreed = entry(changes.clone()).agreed(0);
    assert!(agreed.entry.is_none());
    let outcomes = agreed.outcomes(Vec::new());
    assert_eq!(outcomes.len(), 2);
    let refusal = outcomes[1].as_ref().unwrap_err().to_string();
    assert!(refusal.contains("needs all servers at format 1"), "{refusal}");

    let agreed = entry(changes.clone()).agreed(1);
    assert_eq!(agreed.entry.as_ref().unwrap().changes, changes);
}
