//! The commands, one file each: `XArgs` has the arguments, `run` executes the command and returns the exit code.

pub(crate) mod advise;
pub(crate) mod annotate;
pub(crate) mod api_address;
pub(crate) mod api_resources;
pub(crate) mod app;
pub(crate) mod apply;
pub(crate) mod attach;
pub(crate) mod audit;
pub(crate) mod auth;
pub(crate) mod autoscale;
pub(crate) mod bundle;
pub(crate) mod ca;
pub(crate) mod can_reach;
pub(crate) mod changes;
pub(crate) mod chart;
pub(crate) mod cluster_info;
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
pub(crate) mod ipv6;
pub(crate) mod label;
pub(crate) mod logs;
pub(crate) mod member;
mod new_container;
pub(crate) mod node;
pub(crate) mod patch;
pub(crate) mod ping;
pub(crate) mod plan;
pub(crate) mod port_forward;
pub(crate) mod replace;
pub(crate) mod resolve;
pub(crate) mod rollout;
pub(crate) mod run;
pub(crate) mod scale;
pub(crate) mod seal;
pub(crate) mod sealing_key;
pub(crate) mod set;
pub(crate) mod sim;
pub(crate) mod site;
pub(crate) mod stack;
pub(crate) mod status;
pub(crate) mod support_bundle;
pub(crate) mod taint;
mod targets;
pub(crate) mod token;
pub(crate) mod top;
pub(crate) mod tree;
pub(crate) mod upgrade;
pub(crate) mod user;
pub(crate) mod version;
pub(crate) mod volume;
pub(crate) mod wait;
pub(crate) mod what_if;
pub(crate) mod wireguard;

use std::process::ExitCode;

use clap::Subcommand;
use serde_json::Value;
use skep_client::Context;

use crate::output::{self, OutputFormat};

/// Every client command; the first line of each is its help text.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Recommend requests and limits from measured usage
    Advise(advise::AdviseArgs),
    /// Add, change and remove annotations
    Annotate(label::LabelArgs),
    /// List, compare, roll back and remove what is installed, and pull it from Git
    App(app::AppArgs),
    /// Create and update objects from manifests
    Apply(apply::ApplyArgs),
    /// List the kinds of objects
    #[command(name = "api-resources")]
    ApiResources(api_resources::ApiResourcesArgs),
    /// Attach to a running container
    Attach(attach::AttachArgs),
    /// Pack an application with its images into one file, and install it without internet
    Bundle(bundle::BundleArgs),
    /// Run Helm once on a chart; usually, use `app add --chart` or a bundle
    Chart(chart::ChartArgs),
    /// Check whether a connection is allowed, and why
    CanReach(can_reach::CanReachArgs),
    /// Rotate the cluster's CA
    Ca(ca::CaArgs),
    /// Show CAs and certificates, and revoke certificates
    Cert(ca::CertArgs),
    /// Show the cluster's address and format; for its health, use `status`
    #[command(name = "cluster-info")]
    ClusterInfo(cluster_info::ClusterInfoArgs),
    /// Show and change the client's config file
    Config(config::ConfigArgs),
    /// Convert a Compose file, Ingresses, or the objects of Flux and Argo CD
    Convert(convert::ConvertArgs),
    /// Exclude nodes from scheduling
    Cordon(cordon::CordonArgs),
    /// Copy files to and from containers
    Cp(cp::CpArgs),
    /// Create an object from a file or from flags
    Create(create::CreateArgs),
    /// Add an ephemeral container to a pod
    Debug(debug::DebugArgs),
    /// Delete objects by file, name or selector
    Delete(delete::DeleteArgs),
    /// Show details of objects, what they wait for, and their events
    Describe(describe::DescribeArgs),
    /// Compare manifests with the live objects; for a full preview, use `plan`
    Diff(diff::DiffArgs),
    /// Cordon nodes and evict their pods
    Drain(drain::DrainArgs),
    /// Edit objects in an editor
    Edit(edit::EditArgs),
    /// Show events
    Events(events::EventsArgs),
    /// Show who changed what, and what followed from it
    Changes(changes::ChangesArgs),
    /// Print a link that opens the dashboard
    Dashboard(dashboard::DashboardArgs),
    /// Run a command in a container
    Exec(exec::ExecArgs),
    /// Show the fields of a kind and their meaning
    Explain(explain::ExplainArgs),
    /// Make a service for the pods of an object
    Expose(Box<expose::ExposeArgs>),
    /// List objects
    Get(Box<get::GetArgs>),
    /// Show or set one address that leads to any server
    ApiAddress(api_address::ApiAddressArgs),
    /// Encrypt the traffic of pods between nodes
    Wireguard(wireguard::WireguardArgs),
    /// Give pods and Services IPv6 addresses, beside or instead of IPv4
    Ipv6(ipv6::Ipv6Args),
    /// Add, change and remove labels
    Label(label::LabelArgs),
    /// Print the logs of containers
    Logs(Box<logs::LogsArgs>),
    /// List, add and remove the cluster's servers
    Member(member::MemberArgs),
    /// List and remove nodes, and force-delete the pods of lost ones
    Node(node::NodeArgs),
    /// Patch fields of objects
    Patch(patch::PatchArgs),
    /// Time DNS and the network between pods
    Ping(ping::PingArgs),
    /// Predict the effect of apply: changes, scheduling, preemptions, obstacles
    Plan(plan::PlanArgs),
    /// Forward local ports to a pod
    PortForward(port_forward::PortForwardArgs),
    /// Overwrite objects with their manifests
    Replace(replace::ReplaceArgs),
    /// Show what a pod finds when it looks up a name, and why
    Resolve(resolve::ResolveArgs),
    /// Show, undo, restart and pause rollouts
    Rollout(rollout::RolloutArgs),
    /// Run an image as a single pod
    Run(Box<run::RunArgs>),
    /// Change the number of replicas
    Scale(scale::ScaleArgs),
    /// Scale a workload by its CPU and memory use
    Autoscale(Box<autoscale::AutoscaleArgs>),
    /// Change images, variables and resources in pod templates
    Set(set::SetArgs),
    Sim(sim::SimArgs),
    /// Upgrade skep on all servers and nodes from a bundle
    Upgrade(upgrade::UpgradeArgs),
    /// Show the nodes of each zone: when they were last seen, and their pending work
    #[command(name = "zone", alias = "site")]
    Site(site::SiteArgs),
    /// Deploy, list and remove stacks from Compose files
    Stack(stack::StackArgs),
    /// Push, list, remove and verify the cluster's images
    Image(Box<image::ImageArgs>),
    /// Create, list and revoke join tokens; to add a machine, use `invite`
    Token(token::TokenArgs),
    /// Add, list and remove users
    User(user::UserArgs),
    /// Show who you are and what you may do
    Auth(auth::AuthArgs),
    /// Show the cluster at a glance
    Status(status::StatusArgs),
    /// Add, change and remove taints of nodes
    Taint(taint::TaintArgs),
    /// Show the resource usage of nodes or pods
    Top(top::TopArgs),
    /// Show an object with everything that it owns
    Tree(tree::TreeArgs),
    /// Include nodes in scheduling again
    Uncordon(cordon::CordonArgs),
    /// Print the versions of client and server
    Version(version::VersionArgs),
    /// List, measure, back up, restore and move persistent volumes
    Volume(volume::VolumeArgs),
    /// Wait for a condition of objects
    Wait(wait::WaitArgs),
    /// Predict who would be down after a lost node, a drain or a new size
    WhatIf(what_if::WhatIfArgs),
    /// Encrypt secrets for this cluster, so that they can be kept in Git
    Seal(seal::SealArgs),
    /// Show, rotate and back up the keys of sealed secrets
    SealingKey(sealing_key::SealingKeyArgs),
    /// Watch and deploy to several clusters
    Fleet(fleet::FleetArgs),
    /// List the pods that fail a Pod Security Standard, with patches that fix them
    Audit(audit::AuditArgs),
    /// Write the cluster's state to one file without secrets, for somebody who helps
    SupportBundle(support_bundle::SupportBundleArgs),
}

/// Runs the command.
///
/// # Errors
/// The error that ended it; `exit_code` prints it.
pub(crate) async fn run(command: Command, ctx: &Context) -> anyhow::Result<ExitCode> {
    match command {
        Command::Advise(args) => advise::run(args, ctx).await,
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
        Command::Config(args) => config::run(args, ctx).await,
        Command::Convert(args) => convert::run(args, ctx).await,
        Command::Cordon(args) => cordon::run(args, ctx).await,
        Command::Cp(args) => cp::run(args, ctx).await.map(|()| ExitCode::SUCCESS),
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
        Command::Ipv6(args) => ipv6::run(args, ctx).await,
        Command::Wireguard(args) => wireguard::run(args, ctx).await,
        Command::ApiAddress(args) => api_address::run(args, ctx).await,
        Command::Label(args) => label::run(args, label::Field::Labels, ctx).await,
        Command::Logs(args) => logs::run(*args, ctx).await,
        Command::Member(args) => member::run(args, ctx).await,
        Command::Node(args) => node::run(args, ctx).await,
        Command::Patch(args) => patch::run(args, ctx).await,
        Command::Ping(args) => ping::run(args, ctx).await,
        Command::Plan(args) => plan::run(args, ctx).await,
        Command::PortForward(args) => port_forward::run(args, ctx).await,
        Command::Replace(args) => replace::run(args, ctx).await,
        Command::Resolve(args) => resolve::run(args, ctx).await,
        Command::Rollout(args) => rollout::run(args, ctx).await,
        Command::Run(args) => run::run(*args, ctx).await,
        Command::Autoscale(args) => autoscale::run(*args, ctx).await,
        Command::Scale(args) => scale::run(args, ctx).await,
        Command::Set(args) => set::run(args, ctx).await,
        Command::Sim(args) => sim::run(&args),
        Command::Stack(args) => stack::run(args, ctx).await,
        Command::Auth(args) => auth::run(args, ctx).await,
        Command::User(args) => user::run(args, ctx).await,
        Command::Token(args) => token::run(args, ctx).await,
        Command::Status(args) => status::run(args, ctx).await,
        Command::Taint(args) => taint::run(args, ctx).await,
        Command::Top(args) => top::run(args, ctx).await,
        Command::Tree(args) => tree::run(args, ctx).await,
        Command::Uncordon(args) => cordon::run_uncordon(args, ctx).await,
        Command::Upgrade(args) => upgrade::run(args, ctx).await,
        Command::Site(args) => site::run(args, ctx).await,
        Command::Version(args) => version::run(args, ctx).await,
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
