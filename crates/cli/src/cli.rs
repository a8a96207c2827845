//! The command line: global flags and commands.

mod help;
#[cfg(test)]
mod reference;

use std::{path::PathBuf, time::Duration};

use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};

use crate::{commands, duration, flags};

/// skep runs containers on many machines.
#[derive(Debug, Parser)]
#[command(
    name = "skep",
    version,
    disable_help_subcommand = true,
    arg_required_else_help = true,
    // As with kubectl, the last value of a repeated flag counts: aliases and wrappers rely on that.
    args_override_self = true
)]
pub(crate) struct Cli {
    /// Global flags.
    #[command(flatten)]
    pub(crate) globals: Globals,
    /// The command.
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// Global flags.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Global options")]
pub(crate) struct Globals {
    /// The client's config file [default: ~/.skep/config]
    #[arg(
        long,
        global = true,
        env = "SKEP_CONFIG",
        hide_env_values = true,
        value_name = "FILE"
    )]
    pub(crate) config: Option<PathBuf>,
    /// Use this context of the config file
    #[arg(long, global = true, value_name = "NAME")]
    pub(crate) context: Option<String>,
    /// Use this namespace
    #[arg(short, long, global = true, value_name = "NAME")]
    pub(crate) namespace: Option<String>,
    /// Connect to this server: unix:///PATH, http://HOST:PORT or https://HOST:PORT
    #[arg(short, long, global = true, value_name = "ADDRESS")]
    pub(crate) server: Option<String>,
    /// Act as this user, such as system:serviceaccount:NAMESPACE:NAME
    #[arg(long = "as", global = true, value_name = "USER")]
    pub(crate) as_user: Option<String>,
    /// Act as a member of this group; may be repeated
    #[arg(long, global = true, value_name = "GROUP")]
    pub(crate) as_group: Vec<String>,
    /// Timeout for each request, such as 30s; 0 for none
    #[arg(long, global = true, value_name = "DURATION", value_parser = duration::parse, default_value = "0")]
    pub(crate) request_timeout: Duration,
    /// Log more to standard error; -v=2 even more
    #[arg(short, long = "verbose", global = true, value_name = "LEVEL", num_args = 0..=1, require_equals = true,
          default_missing_value = "1", default_value_t = 0, hide_default_value = true)]
    pub(crate) verbosity: u8,
    /// Print no colours, even on a terminal
    #[arg(long, global = true)]
    pub(crate) no_color: bool,
}

/// Every command; the first line of each is its help text.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Recommend requests and limits from measured usage
    Advise(commands::advise::AdviseArgs),
    /// Run this machine as a node of a cluster, or show its pods
    Agent(Box<commands::agent::AgentArgs>),
    /// Add, change and remove annotations
    Annotate(commands::label::LabelArgs),
    /// List, compare, roll back and remove what is installed, and pull it from Git
    App(commands::app::AppArgs),
    /// Create and update objects from manifests
    Apply(commands::apply::ApplyArgs),
    /// List the kinds of objects
    #[command(name = "api-resources")]
    ApiResources(commands::api_resources::ApiResourcesArgs),
    /// Attach to a running container
    Attach(commands::attach::AttachArgs),
    /// List, make and restore the backups of a BackupSchedule
    Backup(commands::backup::BackupArgs),
    /// Pack an application with its images into one file, and install it without internet
    Bundle(commands::bundle::BundleArgs),
    /// Install, upgrade and roll back Helm charts
    Chart(commands::chart::ChartArgs),
    /// Tell whether a connection is allowed, and why
    CanReach(commands::can_reach::CanReachArgs),
    /// Rotate the cluster's CA
    Ca(commands::ca::CaArgs),
    /// Show CAs and certificates, and revoke certificates
    Cert(commands::ca::CertArgs),
    /// Show the cluster's address and status
    #[command(name = "cluster-info")]
    ClusterInfo(commands::cluster_info::ClusterInfoArgs),
    /// Print the completion script for a shell
    Completion(commands::completion::CompletionArgs),
    /// Show and change the client's config file
    Config(commands::config::ConfigArgs),
    /// Print the manifests for a Compose file, or the routes for Ingresses
    Convert(commands::convert::ConvertArgs),
    /// Exclude nodes from scheduling
    Cordon(commands::cordon::CordonArgs),
    /// Copy files to and from containers
    Cp(commands::cp::CpArgs),
    /// Create an object from a file or from flags
    Create(commands::create::CreateArgs),
    /// Add an ephemeral container to a pod
    Debug(commands::debug::DebugArgs),
    /// Delete objects by file, name or selector
    Delete(commands::delete::DeleteArgs),
    /// Show details of objects, what they wait for, and their events
    Describe(commands::describe::DescribeArgs),
    /// Show the changes that apply would make
    Diff(commands::diff::DiffArgs),
    /// Cordon nodes and evict their pods
    Drain(commands::drain::DrainArgs),
    /// Edit objects in an editor
    Edit(commands::edit::EditArgs),
    /// Show events
    Events(commands::events::EventsArgs),
    /// Show who changed what, and what followed from it
    Changes(commands::changes::ChangesArgs),
    /// Print a link that opens the dashboard
    Dashboard(commands::dashboard::DashboardArgs),
    /// Run a command in a container
    Exec(commands::exec::ExecArgs),
    /// Show the fields of a kind and their meaning
    Explain(commands::explain::ExplainArgs),
    /// Make a service for the pods of an object
    Expose(Box<commands::expose::ExposeArgs>),
    /// List objects
    Get(Box<commands::get::GetArgs>),
    /// Serve Ingresses; the agent starts it
    #[command(hide = true)]
    Ingress(commands::ingress::IngressArgs),
    /// Serve names, mutual TLS and announced addresses; the agent starts it
    #[command(hide = true)]
    Netd(commands::netd::NetdArgs),
    /// Run `up`, `server` or `agent` as a systemd service
    Install(commands::install::InstallArgs),
    /// Print the line that lets another machine join
    Invite(commands::invite::InviteArgs),
    /// Show or set one address that leads to any server
    ApiAddress(commands::api_address::ApiAddressArgs),
    /// Encrypt the traffic of pods between nodes
    Wireguard(commands::wireguard::WireguardArgs),
    /// Give pods and Services IPv6 addresses, beside or instead of IPv4
    Ipv6(commands::ipv6::Ipv6Args),
    /// Add, change and remove labels
    Label(commands::label::LabelArgs),
    /// Print the logs of containers
    Logs(Box<commands::logs::LogsArgs>),
    /// List, add and remove the cluster's servers
    Member(commands::member::MemberArgs),
    /// Remove nodes, and give up lost ones
    Node(commands::node::NodeArgs),
    /// Patch fields of objects
    Patch(commands::patch::PatchArgs),
    /// Time DNS and the network between pods
    Ping(commands::ping::PingArgs),
    /// Predict the effect of apply: changes, scheduling, preemptions, obstacles
    Plan(commands::plan::PlanArgs),
    /// Forward local ports to a pod
    PortForward(commands::port_forward::PortForwardArgs),
    /// Overwrite objects with their manifests
    Replace(commands::replace::ReplaceArgs),
    /// Show what a pod finds when it looks up a name, and why
    Resolve(commands::resolve::ResolveArgs),
    /// Remove skep from this machine
    Reset(Box<commands::reset::ResetArgs>),
    /// Show, undo, restart and pause rollouts
    Rollout(commands::rollout::RolloutArgs),
    /// Run an image as a single pod
    Run(Box<commands::run::RunArgs>),
    /// Change the number of replicas
    Scale(commands::scale::ScaleArgs),
    /// Scale a workload by its CPU and memory use
    Autoscale(Box<commands::autoscale::AutoscaleArgs>),
    /// Run this machine as a server of a cluster
    Server(Box<commands::server::ServerArgs>),
    /// Change images, variables and resources in pod templates
    Set(commands::set::SetArgs),
    /// Simulate a cluster from a scenario
    Sim(commands::sim::SimArgs),
    /// Save, inspect and restore the cluster's state
    Snapshot(commands::snapshot::SnapshotArgs),
    /// Upgrade skep on all servers and nodes from a bundle
    Upgrade(commands::upgrade::UpgradeArgs),
    /// Show when the nodes of each zone were heard of, and what waits for them
    Site(commands::site::SiteArgs),
    /// Deploy, list and remove stacks from Compose files
    Stack(commands::stack::StackArgs),
    /// Push, list, remove and verify the cluster's images
    Image(Box<commands::image::ImageArgs>),
    /// Create, list and revoke join tokens
    Token(commands::token::TokenArgs),
    /// Add, list and remove users
    User(commands::user::UserArgs),
    /// Show who you are and what you may do
    Auth(commands::auth::AuthArgs),
    /// Show the cluster at a glance
    Status(commands::status::StatusArgs),
    /// Add, change and remove taints of nodes
    Taint(commands::taint::TaintArgs),
    /// Show the resource usage of nodes or pods
    Top(commands::top::TopArgs),
    /// Show an object with everything that it owns
    Tree(commands::tree::TreeArgs),
    /// Include nodes in scheduling again
    Uncordon(commands::cordon::CordonArgs),
    /// Run a cluster on this machine, or join one
    Up(Box<commands::up::UpArgs>),
    /// Print the versions of client and server
    Version(commands::version::VersionArgs),
    /// List, measure, back up, restore and move persistent volumes
    Volume(commands::volume::VolumeArgs),
    /// Wait for a condition of objects
    Wait(commands::wait::WaitArgs),
    /// Predict who would be down after a lost node, a drain or a new size
    WhatIf(commands::what_if::WhatIfArgs),
    /// Encrypt secrets for this cluster, so that they can be kept in Git
    Seal(commands::seal::SealArgs),
    /// Show, rotate and back up the keys of sealed secrets
    SealingKey(commands::sealing_key::SealingKeyArgs),
    /// Watch and deploy to several clusters
    Fleet(commands::fleet::FleetArgs),
    /// List the pods that fail a Pod Security Standard, with patches that fix them
    Audit(commands::audit::AuditArgs),
    /// Write the cluster's state to one file without secrets, for somebody who helps
    SupportBundle(commands::support_bundle::SupportBundleArgs),
}

impl Command {
    /// True for commands that run a server or agent.
    pub(crate) fn is_daemon(&self) -> bool {
        match self {
            Self::Up(_) => true,
            Self::Server(args) => args.is_daemon(),
            Self::Agent(args) => args.is_daemon(),
            _ => false,
        }
    }
}

impl Cli {
    /// Parses the command line of this process.
    ///
    /// # Errors
    /// The errors of clap, which include help and version.
    pub(crate) fn from_args() -> Result<Self, clap::Error> {
        // A server starts this for every look at a source, and building the parser would be a third of its work.
        if std::env::args_os().skip(1).eq(["app", "pull"]) {
            return Ok(Self {
                globals: Globals::default(),
                command: Command::App(commands::app::AppArgs::pull()),
            });
        }
        let command = Self::grouped();
        let words = flags::plain(&command, std::env::args_os());
        let matches = command.try_get_matches_from(words)?;
        Self::from_arg_matches(&matches)
    }

    /// The clap command with grouped help.
    pub(crate) fn grouped() -> clap::Command {
        let command = Self::command();
        let text = help::by_group(&command);
        command
            .help_template(
                "{about-with-newline}\n{usage-heading} {usage}\n\n{before-help}Options:\n{options}{after-help}",
            )
            .before_help(text)
            .after_help("Use `skep COMMAND --help` for more about a command.")
    }
}

impl From<Globals> for skep_client::Options {
    fn from(globals: Globals) -> Self {
        Self {
            config: globals.config,
            context: globals.context,
            namespace: globals.namespace,
            server: globals.server,
            as_user: globals.as_user,
            as_group: globals.as_group,
            request_timeout: globals.request_timeout,
        }
    }
}

impl Globals {
    /// Logs to standard error, as far as `-v` requests.
    pub(crate) fn log_to_stderr(&self) {
        let level = match self.verbosity {
            0 => return,
            1 => tracing::Level::INFO,
            2..=5 => tracing::Level::DEBUG,
            _ => tracing::Level::TRACE,
        };
        tracing_subscriber::fmt()
            .with_max_level(level)
            .with_writer(std::io::stderr)
            .init();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usage_is_understood_as_by_kubectl() {
        for line in [
            "get po,svc -n shop -o wide",
            "get pods -A -l app=web -w --no-headers",
            "get pod web-0 -ojsonpath={.metadata.name}",
            "get deploy/web -o=yaml",
            "-n shop get all",
            "get pods --sort-by=.metadata.name --show-labels",
            "apply -f a.yaml -f b.yaml --dry-run=server --validate=warn",
            "apply -Rf manifests -n shop",
            "apply -f -",
            "apply -f a.yaml,b.yaml --dry-run",
            "delete pod a b --now",
            "delete -f a.yaml --wait=false --ignore-not-found",
            "delete pods --all --force --grace-period=0",
            "delete pods -l app=web --grace-period=-1 --cascade=orphan --timeout=30s",
            "label pods --all tier=front old- --overwrite",
            "annotate deploy/web note=x --resource-version=7",
            "create ns shop",
            "create -f a.yaml -o name",
            "create cm app --from-literal=a=b --from-literal c=d --from-file=x -n shop",
            "create secret generic db --from-literal=password=x",
            "create secret docker-registry pull --docker-username=a --docker-password=b",
            "create deployment web --image=web:1 --replicas=3 --port 80 --dry-run=client -o yaml -- serve --fast",
            "edit deploy/web -o json",
            "expose deploy/web --port=80,443 --target-port=http --type=NodePort -l a=b --dry-run=client -o yaml",
            "expose pod web-0 --name front --cluster-ip=None",
            "patch deploy web -p {} --type=merge",
            "patch deploy web --type json --patch-file p.json --subresource=scale",
            "diff -f a.yaml",
            "plan -f a.yaml --validate=warn",
            "plan --rebalance",
            "up --scoring bin-pack --rebalance --rebalance-at-once 3",
            "apply -f a.yaml --check-revision 5f2c",
            "drain n1 n2 --timeout 5m --ignore-daemonsets --delete-emptydir-data --force --grace-period=0",
            "drain -l rack=7 --pod-selector app=web --disable-eviction --start-first=false --dry-run=server",
            "explain pods.spec --recursive",
            "api-resources --namespaced=true -o wide",
            "config set-context --current --namespace=shop",
            "config use-context far",
            "get nodes -v=6 --request-timeout=5s",
            "server --init --advertise 10.0.0.1 --name a --listen 0.0.0.0:7443",
            "server --join a:7443,b:7443 --token t --learner",
            "server leave --data-dir d",
            "server recover --the-others-are-lost",
            "agent --join a:7443 --token t --pool edge --label disk=fast --taint gpu=yes:NoSchedule",
            "agent pods",
            "reset --data-dir d --yes",
            "agent logs web-0 -c main -f --tail 10",
            "member remove b",
            "token create --role server --uses 2 --lifetime 1h",
            "ca rotate --retire-after 24h",
            "cert status",
            "snapshot restore file --data-dir d",
        ] {
            let words = std::iter::once("skep").chain(line.split_whitespace());
            if let Err(error) = Cli::grouped().try_get_matches_from(words) {
                panic!("{line}: {error}");
            }
        }
    }

    #[test]
    fn contradictions_are_refused() {
        for line in [
            "create secret docker-registry p",
            "server --init --join a --token t",
            "server --init --witness",
            "up --role server",
            "agent --taint gpu",
            "create deployment web",
            "patch pod a",
            "delete pod a --now --grace-period=3",
            "get -o go-template={{.a}} pods",
        ] {
            let words = std::iter::once("skep").chain(line.split_whitespace());
            assert!(Cli::grouped().try_get_matches_from(words).is_err(), "{line}");
        }
    }

    #[test]
    fn the_command_line_is_consistent() {
        Cli::grouped().debug_assert();
    }
}
