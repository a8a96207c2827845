//! The commands, one file each: `XArgs` has the arguments, `run` executes the command and returns the exit code.

pub(crate) mod advise;
pub(crate) mod agent;
pub(crate) mod annotate;
pub(crate) mod api_address;
pub(crate) mod api_resources;
pub(crate) mod app;
pub(crate) mod apply;
pub(crate) mod attach;
pub(crate) mod audit;
pub(crate) mod auth;
pub(crate) mod autoscale;
pub(crate) mod backup;
pub(crate) mod bundle;
pub(crate) mod ca;
pub(crate) mod can_reach;
pub(crate) mod changes;
pub(crate) mod chart;
pub(crate) mod cluster_info;
pub(crate) mod completion;
pub(crate) mod config;
pub(crate) mod convert;
pub(crate) mod cordon;
pub(crate) mod cp;
pub(crate) mod create;
pub(crate) mod dashboard;
pub(crate) mod debug;
pub(crate) mod delete;
pub(crate) mod describe;
pub(crate) mod diff;
pub(crate) mod drain;
pub(crate) mod edit;
pub(crate) mod events;
pub(crate) mod exec;
pub(crate) mod explain;
pub(crate) mod expose;
pub(crate) mod fleet;
pub(crate) mod get;
pub(crate) mod image;
pub(crate) mod ingress;
pub(crate) mod install;
pub(crate) mod invite;
pub(crate) mod ipv6;
pub(crate) mod label;
pub(crate) mod logs;
pub(crate) mod member;
pub(crate) mod netd;
mod new_container;
pub(crate) mod node;
mod node_network;
pub(crate) mod patch;
pub(crate) mod ping;
pub(crate) mod plan;
pub(crate) mod port_forward;
pub(crate) mod replace;
pub(crate) mod reset;
pub(crate) mod resolve;
pub(crate) mod rollout;
pub(crate) mod run;
pub(crate) mod scale;
pub(crate) mod seal;
pub(crate) mod sealing_key;
pub(crate) mod server;
pub(crate) mod set;
pub(crate) mod sim;
pub(crate) mod site;
pub(crate) mod snapshot;
pub(crate) mod stack;
pub(crate) mod status;
pub(crate) mod support_bundle;
pub(crate) mod taint;
mod targets;
pub(crate) mod token;
pub(crate) mod top;
pub(crate) mod tree;
pub(crate) mod up;
pub(crate) mod upgrade;
pub(crate) mod user;
pub(crate) mod version;
pub(crate) mod volume;
pub(crate) mod wait;
pub(crate) mod what_if;
pub(crate) mod wireguard;

use std::process::ExitCode;

use serde_json::Value;
use skep_client::Context;

use crate::{
    cli::Command,
    output::{self, OutputFormat},
};

/// Runs the command.
///
/// # Errors
/// The error that ended it; `exit_code` prints it.
pub(crate) async fn run(command: Command, ctx: &Context) -> anyhow::Result<ExitCode> {
    match command {
        Command::Advise(args) => advise::run(args, ctx).await,
        Command::Agent(args) => agent::run(*args, ctx).await,
        Command::Annotate(args) => annotate::run(args, ctx).await,
        Command::ApiResources(args) => api_resources::run(args, ctx).await,
        Command::Apply(args) => apply::run(args, ctx).await,
        Command::Attach(args) => attach::run(args, ctx).await,
        Command::App(args) => Box::pin(app::run(args, ctx)).await,
        Command::Bundle(args) => Box::pin(bundle::run(args, ctx)).await,
        Command::Chart(args) => Box::pin(chart::run(args, ctx)).await,
        Command::CanReach(args) => can_reach::run(args, ctx).await,
        Command::Ca(args) => ca::run(args, ctx).await,
        Command::Cert(args) => ca::status(args, ctx).await,
        Command::Changes(args) => changes::run(args, ctx).await,
        Command::ClusterInfo(args) => cluster_info::run(args, ctx).await,
        Command::Completion(args) => completion::run(args, ctx).await,
        Command::Config(args) => config::run(args, ctx).await,
        Command::Convert(args) => convert::run(args, ctx).await,
        Command::Cordon(args) => cordon::run(args, ctx).await,
        Command::Cp(args) => cp::run(args, ctx).await,
        Command::Create(args) => create::run(args, ctx).await,
        Command::Dashboard(args) => dashboard::run(args, ctx).await,
        Command::Debug(args) => debug::run(args, ctx).await,
        Command::Delete(args) => delete::run(args, ctx).await,
        Command::Describe(args) => describe::run(args, ctx).await,
        Command::Diff(args) => diff::run(args, ctx).await,
        Command::Drain(args) => drain::run(args, ctx).await,
        Command::Edit(args) => edit::run(args, ctx).await,
        Command::Events(args) => events::run(args, ctx).await,
        Command::Exec(args) => exec::run(args, ctx).await,
        Command::Explain(args) => explain::run(args, ctx).await,
        Command::Expose(args) => expose::run(*args, ctx).await,
        Command::Get(args) => get::run(*args, ctx).await,
        Command::Image(args) => Box::pin(image::run(*args, ctx)).await,
        Command::Ingress(args) => ingress::run(args).await,
        Command::Netd(args) => netd::run(args).await,
        Command::Ipv6(args) => ipv6::run(args, ctx).await,
        Command::Wireguard(args) => wireguard::run(args, ctx).await,
        Command::ApiAddress(args) => api_address::run(args, ctx).await,
        Command::Invite(args) => invite::run(args, ctx).await,
        Command::Install(args) => install::run(&args),
        Command::Label(args) => label::run(args, label::Field::Labels, ctx).await,
        Command::Logs(args) => logs::run(*args, ctx).await,
        Command::Member(args) => member::run(args, ctx).await,
        Command::Node(args) => node::run(args, ctx).await,
        Command::Patch(args) => patch::run(args, ctx).await,
        Command::Ping(args) => ping::run(args, ctx).await,
        Command::Plan(args) => plan::run(args, ctx).await,
        Command::Reset(args) => reset::run(*args, ctx).await,
        Command::PortForward(args) => port_forward::run(args, ctx).await,
        Command::Replace(args) => replace::run(args, ctx).await,
        Command::Resolve(args) => resolve::run(args, ctx).await,
        Command::Rollout(args) => rollout::run(args, ctx).await,
        Command::Run(args) => run::run(*args, ctx).await,
        Command::Autoscale(args) => autoscale::run(*args, ctx).await,
        Command::Scale(args) => scale::run(args, ctx).await,
        Command::Server(args) => server::run(*args, ctx).await,
        Command::Set(args) => set::run(args, ctx).await,
        Command::Sim(args) => sim::run(&args),
        Command::Snapshot(args) => snapshot::run(args, ctx).await,
        Command::Stack(args) => stack::run(args, ctx).await,
        Command::Auth(args) => auth::run(args, ctx).await,
        Command::User(args) => user::run(args, ctx).await,
        Command::Token(args) => token::run(args, ctx).await,
        Command::Status(args) => status::run(args, ctx).await,
        Command::Taint(args) => taint::run(args, ctx).await,
        Command::Top(args) => top::run(args, ctx).await,
        Command::Tree(args) => tree::run(args, ctx).await,
        Command::Uncordon(args) => cordon::run_uncordon(args, ctx).await,
        Command::Up(args) => up::run(*args, ctx).await,
        Command::Upgrade(args) => upgrade::run(args, ctx).await,
        Command::Site(args) => site::run(args, ctx).await,
        Command::Version(args) => version::run(args, ctx).await,
        Command::Backup(args) => backup::run(args, ctx).await,
        Command::Volume(args) => volume::run(args, ctx).await,
        Command::Audit(args) => audit::run(args, ctx).await,
        Command::SupportBundle(args) => support_bundle::run(args, ctx).await,
        Command::Fleet(args) => fleet::run(args, ctx).await,
        Command::Seal(args) => seal::run(args, ctx).await,
        Command::SealingKey(args) => sealing_key::run(args, ctx).await,
        Command::Wait(args) => wait::run(args, ctx).await,
        Command::WhatIf(args) => what_if::run(args, ctx).await,
    }
}

/// Prints written objects in the requested format: a single object as such, several as a list.
fn show_written(format: Option<&OutputFormat>, mut objects: Vec<Value>) -> anyhow::Result<()> {
    let Some(format) = format else { return Ok(()) };
    let text = match &objects[..] {
        [] => return Ok(()),
        [_] => format.document(&objects.remove(0))?,
        _ => format.documents(objects, true)?,
    };
    output::write_data(&text)
}
