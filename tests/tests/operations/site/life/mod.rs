//! The life of a site: a random sequence of operations on up to four machines, checked after each against the results that commands reported.
//!
//! `SKEP_SEED` repeats a life, `SKEP_BIN` runs it on another program, and `SKEP_SHRINK_MINUTES` bounds the search for a shorter one.
//! `SKEP_RELEASED` names the released program on which half of the soak's lives begin.

mod checks;
mod machines;
mod model;
mod operations;
mod stacks;
mod versions;

use std::{
    env,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use skep_tests::{SeededRng, released};

use self::{
    model::{Life, Violation},
    operations::{Operation, Step},
    versions::{BY_COMMAND, BY_PACKAGE},
};
use super::apps::Flavour;

#[test]
fn a_short_life_keeps_its_promises() {
    let (violations, script) = live(&draw(&mut SeededRng::new("life", 1), 12));
    assert!(violations.is_empty(), "{script}\n{violations:#?}");
}

#[test]
#[ignore = "a slice of the soak"]
fn drawn_lives_keep_their_promises() {
    let number = |name, default: u64| env::var(name).map_or(default, |text| text.parse().expect("a number"));
    let mut rng = SeededRng::new("lives", 2);
    let program = released::last_program();
    for index in 0..number("SKEP_LIVES", 4) {
        let released = index.is_multiple_of(2).then_some(program.as_path());
        let mut steps = draw(&mut rng, 24);
        insert_upgrade(&mut rng, &mut steps);
        let (violations, mut script) = live_from(released, &steps);
        let Some(first) = violations.first() else { continue };
        let deadline = Instant::now() + Duration::from_mins(number("SKEP_SHRINK_MINUTES", 10));
        shrink(steps, |fewer| {
            let found = (Instant::now() < deadline).then(|| live_from(released, fewer));
            let same =
                found.filter(|(violations, _)| violations.iter().any(|one| one.promise == first.promise));
            same.map(|(_, shorter)| script = shorter).is_some()
        });
        panic!("{script}\n{violations:#?}");
    }
}

#[test]
#[ignore = "a slice of the soak"]
fn stacks_keep_their_rows_through_each_daily_command() {
    let step = |operation, choices| Step {
        operation,
        choices,
        killed_after: None,
    };
    let flavours = (0..Flavour::ALL.len()).filter(|index| Flavour::ALL[*index].is_stack());
    let mut steps = Vec::from_iter(flavours.map(|flavour| step(Operation::Install, [flavour, 0])));
    steps
        .extend((0..stacks::COMMANDS.len()).map(|command| step(Operation::OperateStack, [command, command])));
    steps.extend(
        [Operation::UpdateImage, Operation::Reboot, Operation::BackUp].map(|last| step(last, [2, 0])),
    );
    let (violations, script) = live(&steps);
    assert!(violations.is_empty(), "{script}\n{violations:#?}");
}

#[test]
#[ignore = "a slice of the soak"]
fn a_root_keeps_its_rows_through_renames_failures_and_restores() {
    use Operation as Op;
    let git = Flavour::ALL.iter().position(|flavour| *flavour == Flavour::Git);
    let operations = [
        Op::Install,
        Op::BackUp,
        Op::Rename,
        Op::Restore,
        Op::BreakAndRollBack,
        Op::CutPower,
        Op::Update,
        Op::RemoveAndRestore,
    ];
    let (violations, script) = live(&operations.map(|operation| Step {
        operation,
        choices: [git.unwrap(), 1],
        killed_after: None,
    }));
    assert!(violations.is_empty(), "{script}\n{violations:#?}");
}

#[test]
#[ignore = "a slice of the soak"]
fn rows_have_one_history_although_a_node_starts_from_an_old_image() {
    use Operation as Op;
    let steps = [
        (Op::AddNode, 0),
        (Op::Install, 0),
        (Op::Revert, 0),
        (Op::Move, 1),
        (Op::Revert, 0),
        (Op::BackUp, 0),
    ];
    let (violations, script) = live(&steps.map(|(operation, choice)| Step {
        operation,
        choices: [0, choice],
        killed_after: None,
    }));
    assert!(
        violations.is_empty() && script.contains("mv image"),
        "{script}\n{violations:#?}"
    );
}

/// Begins with the program that `SKEP_RELEASED` names, if any.
#[test]
fn recent_kinds_and_fields_outlast_upgrades_drains_and_restores() {
    use Operation as Op;
    let released = env::var_os("SKEP_RELEASED").map(PathBuf::from);
    let mut steps = vec![(Op::AddNode, [0, 0])];
    if released.is_some() {
        steps.extend([
            (Op::Install, [0, 0]),
            (Op::Upgrade, [BY_COMMAND, 0]),
            (Op::Remove, [0, 0]),
        ]);
    }
    steps.extend([
        (Op::InstallRecentApi, [0, 0]),
        (Op::Upgrade, [BY_PACKAGE, 0]),
        (Op::Move, [0, 1]),
        (Op::Drain, [1, 0]),
        (Op::BackUp, [0, 0]),
        (Op::RemoveAndRestore, [0, 0]),
    ]);
    let steps = steps.into_iter().map(|(operation, choices)| Step {
        operation,
        choices,
        killed_after: None,
    });
    let (violations, script) = live_from(released.as_deref(), &Vec::from_iter(steps));
    assert!(violations.is_empty(), "{script}\n{violations:#?}");
}

#[test]
fn a_failing_sequence_is_shrunk_to_its_cause() {
    assert_eq!(
        shrink(Vec::from_iter(0..20), |steps| steps.contains(&3)
            && steps.contains(&11)),
        [3, 11]
    );
}

/// A life begins with applications and a backup, so that the rest has something to lose, and ends with a backup.
fn draw(rng: &mut SeededRng, count: usize) -> Vec<Step> {
    let pool = Vec::from_iter(
        Operation::WEIGHTS
            .into_iter()
            .flat_map(|(operation, weight)| [operation].repeat(weight)),
    );
    let mut operations = [Operation::AddServer].repeat(2 * usize::from(rng.one_in(2)));
    operations.extend([
        Operation::Install,
        Operation::Install,
        Operation::Install,
        Operation::BackUp,
    ]);
    operations.extend((0..count).map(|_| pool[rng.index(pool.len())]));
    operations.push(Operation::BackUp);
    let step = |operation| Step {
        operation,
        choices: [rng.index(420), rng.index(420)],
        killed_after: rng
            .one_in(4)
            .then(|| Duration::from_millis(rng.between(200, 4000))),
    };
    operations.into_iter().map(step).collect()
}

/// Puts a `skep upgrade` soon after the first backup, so that most of the life runs on the upgraded program.
fn insert_upgrade(rng: &mut SeededRng, steps: &mut Vec<Step>) {
    let first_backup = steps.iter().position(|step| step.operation == Operation::BackUp);
    let place = first_backup.expect("a life has one") + 1 + rng.index(4);
    let upgrade = Step {
        operation: Operation::Upgrade,
        choices: [BY_COMMAND, 0],
        killed_after: steps[place].killed_after,
    };
    steps.insert(place, upgrade);
}

fn live(steps: &[Step]) -> (Vec<Violation>, String) {
    live_from(None, steps)
}

fn live_from(released: Option<&Path>, steps: &[Step]) -> (Vec<Violation>, String) {
    let mut life = Life::begin(released);
    let mut takes_writes = true;
    for step in steps {
        life.site.note(&format!("{step:?}"));
        let before = life.site.script();
        life.perform(*step);
        if life.site.script() == before {
            // The operation has found no target.
            continue;
        }
        takes_writes = life.check();
        if !takes_writes {
            break;
        }
    }
    if takes_writes {
        life.check_backups();
    }
    (std::mem::take(&mut life.violations), life.site.script())
}

/// Leaves out ever smaller runs of steps for as long as the rest still fails.
fn shrink<T: Clone>(mut steps: Vec<T>, mut fails: impl FnMut(&[T]) -> bool) -> Vec<T> {
    let mut length = steps.len() / 2;
    while length > 0 {
        let mut end = steps.len();
        while end > 0 {
            let start = end.saturating_sub(length);
            let fewer = [&steps[..start], &steps[end..]].concat();
            if fails(&fewer) {
                steps = fewer;
            }
            end = start;
        }
        length /= 2;
    }
    steps
}
