//! The arbiter and two replicas with a model of DRBD, under power cuts, broken links, restarts, deleted Nodes, and delays of every message and command.
#![expect(clippy::unwrap_used, reason = "tests say what they expect by unwrapping it")]

mod drbd;
mod world;

use std::{
    collections::{HashSet, VecDeque},
    env,
    hash::{DefaultHasher, Hash, Hasher},
};

use skep_api::Handover;
use world::{Bug, Event, Fault, World};

/// `SKEP_MODEL_FAULTS` sets the number of faults.
#[test]
fn no_order_of_events_around_two_faults_loses_a_write() {
    let count = env::var("SKEP_MODEL_FAULTS").map_or(2, |count| count.parse().unwrap());
    let states =
        search(World::new(None), &World::faults(), count).unwrap_or_else(|violation| panic!("{violation}"));
    println!("{states} states");
    assert!(states > 1000, "{states}");
}

#[test]
fn long_runs_of_faults_lose_no_write_and_heal() {
    let round = Vec::from_iter(
        World::new(None)
            .progress()
            .into_iter()
            .chain([Event::Deliver(0); 4]),
    );
    for seed in 0..3000 {
        let mut world = World::new(None);
        let mut trace = Vec::new();
        for step in 0..400 {
            trace.extend(random_event(&world, seed, step).inspect(|event| world.apply(*event)));
            assert_eq!(world.violation(), None, "seed {seed}:{}", replay(&trace));
        }
        for event in [Event::Fault(Fault::Handover(Handover::None))]
            .iter()
            .chain(round.iter().cycle().take(30 * round.len()))
        {
            world.apply(*event);
            assert_eq!(world.violation(), None, "seed {seed}: {world}");
        }
        assert!(world.is_healthy(), "seed {seed}: {world}");
    }
}

#[test]
fn each_bug_in_the_rules_is_noticed() {
    let links = [Fault::BreakLink].map(Event::Fault);
    let power = [Fault::CutPower(1), Fault::Handover(Handover::Urgent)].map(Event::Fault);
    for (bug, faults) in [
        (Bug::LateRequestsCount, &links[..]),
        (Bug::OutdatedCopyMayClaim, &links),
        (Bug::PrimaryResumesIfPeerIsOutdated, &links),
        (Bug::SyncedBeforeResyncHasEnded, &links),
        (Bug::RestartedSecondaryTakesOver, &power),
        (Bug::UnflushedPrimaryLeads, &power),
    ] {
        assert!(search(World::new(Some(bug)), faults, 2).is_err(), "{bug:?}");
    }
}

#[test]
fn no_deletion_of_a_node_erases_the_last_copy() {
    let faults = [Fault::DeleteNode(0), Fault::DeleteNode(1), Fault::CutPower(1)].map(Event::Fault);
    let without_primary = |bug| search(World::with_nodes(bug, Some(0)), &faults, 2);
    without_primary(None).unwrap_or_else(|violation| panic!("{violation}"));
    for bug in [Bug::DeletedNodeIsForgotten, Bug::OldReportIsASource] {
        assert!(without_primary(Some(bug)).is_err(), "{bug:?}");
    }
}

#[test]
fn a_node_that_registers_again_gets_a_new_copy_from_a_live_primary() {
    let mut world = World::with_nodes(None, None);
    let round = [world.progress(), vec![Event::Deliver(0); 4]].concat();
    world.apply(Event::Fault(Fault::DeleteNode(1)));
    for is_back in [false, true] {
        for event in round.repeat(30) {
            if is_back || event != Event::Register(1) {
                world.apply(event);
            }
            assert_eq!(world.violation(), None, "{world}");
        }
        assert_eq!(world.is_healthy(), is_back, "{world}");
    }
}

/// Visits every state that up to `count` of the faults lead to; returns their number, or the first violation.
fn search(start: World, faults: &[Event], count: u32) -> Result<usize, String> {
    let mut visited = HashSet::new();
    let mut open = VecDeque::from([(start, count)]);
    while let Some((world, count)) = open.pop_front() {
        let progress = world.progress().into_iter().map(|event| (event, count));
        let failures = faults
            .iter()
            .filter_map(|event| Some((*event, count.checked_sub(1)?)));
        for (event, count) in progress.chain(failures) {
            let mut next = world.clone();
            next.apply(event);
            if !visited.insert(hash(&(&next, count))) {
                continue;
            }
            if let Some(violation) = next.violation() {
                return Err(format!("{violation}: {world}\n{event:?}: {next}"));
            }
            open.push_back((next, count));
        }
    }
    Ok(visited.len())
}

/// Each seed makes some kinds of events rare for a while, so that a message or a node is late for long.
fn random_event(world: &World, seed: u64, step: u64) -> Option<Event> {
    let roll = |purpose: u8, sides: usize| hash(&(seed, step, purpose)) as usize % sides;
    let events = match roll(0, 30) {
        0 => World::faults(),
        1 => vec![Event::Fault(Fault::BreakLink)],
        _ => world.progress(),
    };
    let event = events[roll(1, events.len())];
    let is_rare = hash(&(seed, step / 100, std::mem::discriminant(&event))).is_multiple_of(5);
    (!is_rare || roll(2, 8) == 0).then_some(event)
}

/// The events that have changed something, each with its result.
fn replay(trace: &[Event]) -> String {
    let mut world = World::new(None);
    let mut text = String::new();
    for event in trace {
        let before = world.clone();
        world.apply(*event);
        if world != before {
            text += &format!("\n{event:?}: {world}");
        }
    }
    text
}

fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
