//! The age of a Secret is that of its data.

use super::*;

#[test]
fn only_new_data_makes_a_secret_young() {
    let mut state = state();
    create(&mut state, &secret(""));
    let forged = edit_secret(&mut state, day(10), |secret| {
        secret
            .metadata
            .annotations
            .insert(Secret::CHANGED_AT.into(), day(10).to_string());
    });
    assert!(forged.is_overdue(day(90)) && !forged.is_overdue(day(89)));
    let rotated = edit_secret(&mut state, day(20), |secret| secret.data.clear());
    assert_eq!(rotated.rotation_due(), Some(day(110)));
    assert_eq!(
        edit_secret(&mut state, day(30), |secret| secret.metadata.annotations.clear()),
        rotated
    );
}

#[test]
fn nothing_is_recorded_while_older_servers_apply_the_same_log() {
    let mut state = state_at(5);
    create(&mut state, &secret(""));
    assert!(
        edit_secret(&mut state, day(1), |secret| secret.data.clear())
            .metadata
            .annotations
            .is_empty()
    );
}

#[test]
fn an_annotation_sets_the_period() {
    let with = |period: &str| secret(&format!("skep.io/rotate-after: '{period}'"));
    for (period, due) in [("30d", Some(day(30))), ("48h", Some(day(2))), ("never", None)] {
        let mut state = state();
        create(&mut state, &with(period));
        assert_eq!(state.get::<Secret>(&db()).unwrap().rotation_due(), due);
    }
    for period in ["90", "", "-1d", "4294967295d", "soon"] {
        assert_fails(decode(&with(period)), "write 30d, 12h or never");
    }
}
