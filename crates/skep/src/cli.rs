//! The command line: global flags and commands.

#[cfg(test)]
mod conventions;
mod flags;
mod help;
pub(crate) mod missing;
#[cfg(test)]
mod reference;

use std::{path::PathBuf, time::Duration};

use clap::{Args, CommandFactory, FromArgMatches, Parser};
use skep_api::duration;
use skep_cli::ClientCommand;

use crate::commands::Command;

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

impl Cli {
    /// Parses the command line of this process.
    ///
    /// # Errors
    /// The errors of clap, which include help and version.
    pub(crate) fn from_args() -> Result<Self, clap::Error> {
        // A server starts this for every poll of a source, and building the parser would be a third of its work.
        if std::env::args_os().skip(1).eq(["app", "pull"]) {
            return Ok(Self {
                globals: Globals::default(),
                command: Command::Client(ClientCommand::app_pull()),
            });
        }
        let command = Self::grouped();
        let words = skep_cli::translate_compose_line(&command, std::env::args_os().collect())?;
        let words = help::without_install(flags::plain(&command, words));
        let matches = help::for_line(command, &words).try_get_matches_from(words)?;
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
            "up --heartbeat-interval 500ms",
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
