//! The plan of a release or a removal: [`plan`] turns the wanted and the live objects into ordered [`Step`]s. Pure.
//!
//! Manifests, charts, bundles, pulls, stacks and rollbacks differ only in their inputs. A plan holds no progress: after an
//! interruption, the next plan has the steps that are left.

pub mod account;
mod application;
pub mod cascade;
pub mod dropped;
mod inputs;
mod item;
pub mod marks;
mod report;
pub mod stack;
mod step;
pub mod sync_order;
pub mod untyped;
mod uses;

pub use self::{
    application::{has_run_as, predecessors, writes},
    dropped::Pruning,
    inputs::{ChartChange, FileCopy, Live, Options, Record, Reuse, Trial, Unresolved, Wanted},
    item::{Item, Parts, Undecodable, entry},
    report::{Report, ReportedStep},
    step::{Action, Consent, Detail, Note, Plan, Refusal, Stage, Step, Target, Vocabulary},
    uses::{Data, Needs},
};

/// The steps that bring the cluster from `live` to `wanted`.
///
/// Without a [`Trial`] of an object, the plan assumes that writing it changes it. [`Plan::untried`] lists those objects.
///
/// # Errors
/// If a step would overwrite an object of somebody else, or a volume that may hold data.
pub fn plan(wanted: &Wanted, live: &Live, record: Record<'_>, options: &Options) -> Result<Plan, Refusal> {
    let mut plan = match record {
        Record::Application(_) => application::plan(wanted, live, options),
        Record::Stack(name) if options.removes => stack::removal::plan(name, live, options),
        Record::Stack(name) => stack::release::plan(name, wanted, live, options)?,
    };
    let (Record::Application(owner) | Record::Stack(owner)) = record;
    owner.clone_into(&mut plan.owner);
    if options.reuse == Reuse::RollBack && !options.restores_data {
        plan.note_that_data_stays();
    }
    Ok(plan)
}
