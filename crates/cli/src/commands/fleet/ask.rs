//! `skep fleet ask`: signs a request for sites of a channel.

use std::{path::PathBuf, process::ExitCode, time::Duration};

use anyhow::{Context as _, ensure};
use clap::{Args, Subcommand};
use skep_api::PublicKey;
use skep_client::{Context, text::read_text};
use skep_deploy_fleet::{Channel, channel::Asking};
use skep_deploy_pull_plan::site::Errand;

use super::{author, steer::days_or_less};
use crate::{commands::bundle::existing_signing_key, failures::Failures, output};

#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep fleet ask shop/ --site store-12 logs releases/till
  skep fleet ask shop/ --all trust old.pub new.pub
  skep fleet status --channel shop/ --site store-12")]
pub(super) struct AskArgs {
    /// The channel's directory
    channel: PathBuf,
    /// The sites
    #[arg(long, value_name = "NAMES", value_delimiter = ',', global = true)]
    site: Vec<String>,
    /// All sites of the channel
    #[arg(long, conflicts_with = "site", global = true)]
    all: bool,
    /// A private key that the sites trust for releases [default: ~/.skep/bundle.key]
    #[arg(long, value_name = "FILE", global = true)]
    key: Option<PathBuf>,
    /// How long a site may begin it [default: 1d; 30d for trust, and for a site by stick]
    #[arg(long, value_name = "DURATION", value_parser = days_or_less, global = true)]
    expires: Option<Duration>,
    #[command(subcommand)]
    request: Wish,
}

#[derive(Debug, Subcommand)]
enum Wish {
    /// Get the logs of the pods of a namespace, or of those whose names begin with NAME
    Logs {
        /// The pods
        #[arg(value_name = "NAMESPACE[/NAME]")]
        pods: String,
        /// Of each container
        #[arg(long, value_name = "COUNT", default_value_t = 2000, value_parser = clap::value_parser!(i64).range(1..=10_000))]
        lines: i64,
    },
    /// Get a support bundle with logs, without the machine's journal
    SupportBundle,
    /// Replace the pods of a Deployment, StatefulSet or DaemonSet
    Restart {
        /// The workload
        #[arg(value_name = "NAMESPACE/NAME")]
        workload: String,
    },
    /// Have a backup made at the site
    Backup {
        /// The BackupSchedule [default: the only one]
        schedule: Option<String>,
    },
    /// Replace the keys that may sign releases and requests
    Trust {
        /// All public keys that the sites are to trust
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
    },
}

pub(super) fn run(args: &AskArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    ensure!(
        args.all || !args.site.is_empty(),
        "name the sites with --site, or pass --all"
    );
    let channel = Channel::open(&args.channel)?;
    let errand = args.request.errand()?;
    let key = &existing_signing_key(ctx, args.key.as_deref())?;
    let names = if args.all {
        channel.view(|_, sites| sites.keys().cloned().collect())?
    } else {
        args.site.clone()
    };
    let mut failures = Failures::default();
    for name in &names {
        let asked = channel.site(name).and_then(|site| {
            let days = if site.is_dark || matches!(errand, Errand::Trust { .. }) {
                30
            } else {
                1
            };
            let lifetime = args.expires.unwrap_or(Duration::from_hours(days * 24));
            channel.ask(
                name,
                &Asking {
                    errand: errand.clone(),
                    key,
                    author: author(),
                    lifetime,
                },
            )
        });
        if let Some(request) = failures.keep(asked.with_context(|| format!("site {name} is not asked"))) {
            output::write(&format!(
                "{name}: request {} waits for the site until {}\n",
                request.id, request.expires
            ))?;
        }
    }
    ctx.note(format_args!(
        "`skep fleet status --channel {} --site NAME` shows what has come of it.",
        args.channel.display()
    ));
    Ok(failures.exit_code())
}

impl Wish {
    fn errand(&self) -> anyhow::Result<Errand> {
        let parts = |text: &str| {
            let (namespace, name) = text.split_once('/').unwrap_or((text, ""));
            if let Some(problem) = skep_api::names::dns_label(namespace) {
                anyhow::bail!("the namespace `{namespace}` {problem}");
            }
            Ok((namespace.to_owned(), name.to_owned()))
        };
        Ok(match self {
            Self::Logs { pods, lines } => {
                let (namespace, prefix) = parts(pods)?;
                Errand::Logs {
                    namespace,
                    prefix,
                    lines: *lines,
                }
            }
            Self::SupportBundle => Errand::SupportBundle,
            Self::Restart { workload } => {
                let (namespace, name) = parts(workload)?;
                ensure!(
                    !name.is_empty(),
                    "write the workload as NAMESPACE/NAME, such as releases/till"
                );
                Errand::Restart { namespace, name }
            }
            Self::Backup { schedule } => Errand::Backup {
                schedule: schedule.clone().unwrap_or_default(),
            },
            Self::Trust { files } => {
                let read = |file: &PathBuf| {
                    let text = read_text(file)?;
                    text.parse::<PublicKey>()
                        .with_context(|| format!("the key {}", file.display()))?;
                    anyhow::Ok(text)
                };
                Errand::Trust {
                    keys: files.iter().map(read).collect::<anyhow::Result<_>>()?,
                }
            }
        })
    }
}
