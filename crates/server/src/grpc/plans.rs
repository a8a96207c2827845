//! The calls `Plan` and `ApplyPlan`. Their answers to requests in JSON are kept within the size that any client reads.

use std::sync::Arc;

use prost::Message;
use skep_access::{Caller, Reach};
use skep_grpc::status::shorten;
use skep_proto::{
    ApplyPlanRequest, ApplyPlanResponse, Encoding, ErrorDetail, PlanRequest, PlanResponse, PlannedObject,
    request::Written,
};

use super::{sent, writes};
use crate::{
    failure::Failure,
    read::{ANSWER_BYTES_MAX, Budget, Document},
    write::{self, Writer},
};

/// Leaves room for 1,000 objects without their details.
const DETAILS_BYTES_MAX: usize = 2 << 20;

/// The longest text of an object without details.
const TEXT_BYTES_MAX: usize = 256;

pub(super) async fn plan(
    writer: &Arc<Writer>,
    caller: &Caller,
    request: PlanRequest,
) -> Result<PlanResponse, Failure> {
    screen(writer, caller)?;
    let validation = request.validation();
    let manifests = sent::objects(request.objects, &request.objects_json)?;
    let mut plan = write::plan(writer, caller, &manifests, validation).await?;
    if !request.objects_json.is_empty() {
        fit(&mut plan);
    }
    Ok(plan)
}

pub(super) async fn apply(
    writer: &Arc<Writer>,
    caller: &Caller,
    request: ApplyPlanRequest,
) -> Result<ApplyPlanResponse, Failure> {
    screen(writer, caller)?;
    let encoding = writes::encoding(request.options.as_ref(), !request.objects_json.is_empty());
    let manifests = sent::objects(request.objects, &request.objects_json)?;
    let written = write::apply_plan(writer, caller, &manifests, request.options, &request.revision).await?;
    let mut budget = Budget::new(ANSWER_BYTES_MAX);
    let answer = |Written {
                      object,
                      result,
                      warnings,
                  }| {
        let count = warnings.len();
        let whole = writes::response(Document::of(&object, encoding), result, warnings);
        if encoding == Encoding::Unspecified || budget.take(whole.encoded_len()) {
            return whole;
        }
        let warnings = Vec::from_iter((count > 0).then(|| writes::more_warnings(count)));
        writes::response(Document::identity(&object, encoding), result, warnings)
    };
    Ok(ApplyPlanResponse {
        written: written.into_iter().map(answer).collect(),
    })
}

/// A plan authorizes each object by itself, and forecasts the whole cluster even if all of them are refused.
fn screen(writer: &Writer, caller: &Caller) -> Result<(), Failure> {
    writer.authorizer.require_reach(&caller.user, Reach::Reads)
}

/// The effects on the cluster come first: they are what a plan is for.
fn fit(plan: &mut PlanResponse) {
    if plan.encoded_len() <= ANSWER_BYTES_MAX {
        return;
    }
    plan.is_shortened = true;
    let mut budget = Budget::new(DETAILS_BYTES_MAX);
    budget.keep(&mut plan.obstacles);
    plan.has_more_cuts |= budget.keep(&mut plan.cuts) > 0;
    budget.keep(&mut plan.preemptions);
    budget.keep(&mut plan.placements);
    for object in &mut plan.objects {
        if !budget.take(object.encoded_len()) {
            drop_details(object);
        }
    }
}

fn drop_details(object: &mut PlannedObject) {
    object.changes.clear();
    object.warnings.clear();
    object.error_detail = object.error_detail.take().map(|detail| ErrorDetail {
        reason: detail.reason,
        ..ErrorDetail::default()
    });
    shorten(&mut object.error, TEXT_BYTES_MAX);
    if let Some(named) = &mut object.r#ref {
        for text in [&mut named.kind, &mut named.namespace, &mut named.name] {
            shorten(text, TEXT_BYTES_MAX);
        }
    }
}
