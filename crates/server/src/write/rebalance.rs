//! Plans of the rebalancer, for `skep plan --rebalance`.

use skep_api::Kind;
use skep_controllers::{Held, Move, RebalancePlan, rebalance_plan};
use skep_proto::{HeldMove, PlanRebalanceResponse, PlannedMove};

use super::object_ref::reference;
use crate::{blocking, clock::now, failure::Failure, replica::Replica};

/// Which pods the rebalancer would move now, and what holds others back.
pub(crate) async fn plan_rebalance(replica: &Replica) -> Result<PlanRebalanceResponse, Failure> {
    let state = replica.read(false).await?;
    let settings = replica.settings.clone();
    // Planning for a large cluster takes a while, so it runs on a blocking thread.
    let plan = blocking::spawn(move || rebalance_plan(&state, &settings, now()));
    plan.await.map(response)
}

fn response(plan: RebalancePlan) -> PlanRebalanceResponse {
    let in_progress = plan
        .in_progress
        .into_iter()
        .map(|(pod, from, moving)| PlannedMove {
            pod: Some(reference(Kind::Pod, &pod)),
            owner: None,
            from,
            to: moving.to,
            why: moving.why,
            since: moving.since.to_string(),
            held_by: String::new(),
        });
    PlanRebalanceResponse {
        everywhere: plan.namespaces.is_none(),
        namespaces: plan.namespaces.unwrap_or_default(),
        moves: in_progress.chain(plan.moves.into_iter().map(planned)).collect(),
        held: plan.held.into_iter().map(held).collect(),
        omitted: 0,
    }
}

fn planned(one: Move) -> PlannedMove {
    PlannedMove {
        pod: Some(reference(Kind::Pod, &one.pod)),
        owner: Some(reference(one.owner.0, &one.owner.1)),
        from: one.from,
        to: one.to,
        why: one.why,
        since: String::new(),
        held_by: one.held_by,
    }
}

fn held(one: Held) -> HeldMove {
    HeldMove {
        pod: Some(reference(Kind::Pod, &one.pod)),
        node: one.node,
        why: one.why,
        held_by: one.by,
    }
}
