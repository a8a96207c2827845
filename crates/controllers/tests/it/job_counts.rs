//! Property test: a job counts each of its pods exactly once, whoever ends or deletes them and whenever.

use std::{cell::RefCell, rc::Rc};

use proptest::prelude::*;
use skep_api::{Job, Object, Pod, PodPhase, Resource, well_known};
use skep_state::{Change, DeleteOptions, State};
use skep_test_kit::job;

use crate::sim::Sim;

/// An action of another client on one of the pods.
#[derive(Clone, Copy, Debug)]
enum Interference {
    Succeed,
    Fail,
    Delete,
    DeleteByForce,
    ChangeLeader,
}

/// The pods that the job has let go, by how they had ended at that moment.
#[derive(Default)]
struct Truth {
    seen: u64,
    succeeded: i32,
    failed: i32,
}

fn is_held(object: &Object) -> bool {
    object
        .meta()
        .finalizers
        .iter()
        .any(|name| name == well_known::JOB_TRACKING)
}

impl Truth {
    fn check(&mut self, state: &State) {
        for event in state.changes_since(self.seen).unwrap() {
            self.seen = event.revision;
            let (Some(Object::Pod(pod)), after) = (event.before.as_deref(), event.after.as_deref()) else {
                continue;
            };
            if is_held(event.before.as_deref().unwrap()) && !after.is_some_and(is_held) {
                match pod.status.phase {
                    PodPhase::Succeeded => self.succeeded += 1,
                    _ => self.failed += 1,
                }
            }
        }
        let Some(job) = state.list::<Job>(None).next() else {
            return;
        };
        assert_eq!(
            (job.status.succeeded, job.status.failed),
            (self.succeeded, self.failed)
        );
    }
}

fn act(sim: &mut Sim, interference: Interference, choice: usize) {
    let pods: Vec<Pod> = sim.pods().into_iter().cloned().collect();
    if pods.is_empty() {
        return;
    }
    let pod = &pods[choice % pods.len()];
    let end = |sim: &mut Sim, phase| {
        if !pod.is_terminal() {
            sim.status::<Pod>(&pod.metadata.name, |pod| pod.status.phase = phase);
        }
    };
    let delete = |sim: &mut Sim, grace_seconds| {
        let options = DeleteOptions {
            grace_seconds,
            ..DeleteOptions::default()
        };
        sim.propose(Change::delete(&pod.clone().into_object(), options))
            .unwrap();
    };
    match interference {
        Interference::Succeed => end(sim, PodPhase::Succeeded),
        Interference::Fail => end(sim, PodPhase::Failed),
        Interference::Delete => delete(sim, None),
        Interference::DeleteByForce => delete(sim, Some(0)),
        Interference::ChangeLeader => sim.new_leader(),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, ..ProptestConfig::default() })]

    #[test]
    fn each_pod_is_counted_exactly_once(
        interferences in prop::collection::vec(
            (
                prop::sample::select(vec![
                    Interference::Succeed, Interference::Fail, Interference::Delete, Interference::DeleteByForce, Interference::ChangeLeader,
                ]),
                0..9_usize,
                0..15_u64,
            ),
            1..40,
        ),
        lag in any::<u64>(),
    ) {
        let mut sim = Sim::new();
        let truth = Rc::new(RefCell::new(Truth::default()));
        let checked = truth.clone();
        sim.invariant = Some(Box::new(move |state| checked.borrow_mut().check(state)));
        sim.create(job("sum").size(9, 4).with(|spec| spec.backoff_limit = Some(1000)));
        sim.lag = lag;
        for (interference, choice, secs) in interferences {
            act(&mut sim, interference, choice);
            sim.advance(secs);
        }
        sim.lag = 0;
        // Those that are left succeed.
        for _ in 0..10 {
            sim.advance(400);
            for choice in 0..sim.pods().len() {
                act(&mut sim, Interference::Succeed, choice);
            }
        }
        sim.advance(400);
        let job = sim.get::<Job>("sum");
        prop_assert_eq!(job.end().map(|end| end.r#type.as_str()), Some(Job::COMPLETE));
        prop_assert_eq!(job.status.succeeded, 9);
        prop_assert!(sim.pods().iter().all(|pod| pod.metadata.finalizers.is_empty()));
    }
}
