//! `skep fleet enroll`, `serve` and `stick`: the ways between a channel's directory and its sites. None needs a cluster.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use clap::Args;
use skep_client::{Context, Meter, text::read_text};
use skep_deploy_fleet::{
    Channel,
    channel::{self, stick::Observer},
};
use skep_http::ServerTls;
use skep_sys::terminal;
use tokio::net::TcpListener;

use crate::output;

#[derive(Args, Debug)]
pub(super) struct EnrollArgs {
    /// The channel's directory; it is created if it is missing
    channel: PathBuf,
    /// The site's name
    site: String,
    /// Remove the site instead, which frees its place in a wave
    #[arg(long)]
    remove: bool,
}

#[derive(Args, Debug)]
pub(super) struct ServeArgs {
    /// The channels' directories; the name of each is the path of its URL
    #[arg(required = true, value_name = "CHANNEL")]
    channels: Vec<PathBuf>,
    /// The address to listen on
    #[arg(long, value_name = "IP:PORT", default_value = "0.0.0.0:7460")]
    listen: SocketAddr,
    /// The certificate chain in PEM
    #[arg(
        long,
        value_name = "FILE",
        requires = "tls_key",
        required_unless_present = "plain_http"
    )]
    tls_cert: Option<PathBuf>,
    /// Its private key in PEM
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,
    /// Serve without TLS, behind a proxy that has it
    #[arg(long, conflicts_with = "tls_cert")]
    plain_http: bool,
}

#[derive(Args, Debug)]
pub(super) struct StickArgs {
    /// The channel's directory
    channel: PathBuf,
    /// A directory on the stick
    directory: PathBuf,
    /// The sites that the stick is for; without any, only the reports are taken
    #[arg(value_name = "SITE")]
    sites: Vec<String>,
}

/// The token alone goes to standard output.
pub(super) fn enroll(
    EnrollArgs {
        channel,
        site,
        remove,
    }: &EnrollArgs,
) -> anyhow::Result<()> {
    if *remove {
        Channel::open(channel)?.remove(site)?;
        return output::write(&format!("site {site} removed\n"));
    }
    let channel = Channel::create(channel)?;
    let token = skep_sys::random_token();
    channel.enroll(site, &token)?;
    eprintln!(
        "This token replaces any earlier one of {site}. With it in the file `password`, run there:\n  \
         skep create namespace releases\n  \
         skep create secret generic channel -n releases --from-file=password\n  \
         skep app add NAME -n releases --channel https://HOST:7460/{} --site {site} --secret channel --key bundle.pub --cluster-admin --rollback-on-failure\n\
         A site without a link needs no token: `skep fleet stick` writes its releases to a directory, which it names with --folder.",
        terminal::escape(&channel.name())
    );
    output::write(&format!("{token}\n"))
}

pub(super) async fn serve(args: &ServeArgs) -> anyhow::Result<()> {
    let channels = args
        .channels
        .iter()
        .map(|directory| Channel::open(directory))
        .collect::<anyhow::Result<Vec<_>>>()?;
    let names = Vec::from_iter(channels.iter().map(Channel::name));
    for (index, name) in names.iter().enumerate() {
        let is_plain = name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        ensure!(
            is_plain,
            "the directory {name:?} names a URL's path: use only letters, digits, `-`, `_` and `.`"
        );
        ensure!(
            !names[..index].contains(name),
            "two channels are called {name}: rename one directory"
        );
    }
    let tls = match args.tls_cert.as_ref().zip(args.tls_key.as_ref()) {
        Some((chain, key)) => {
            Some(ServerTls::new(&read_text(chain)?, &read_text(key)?).context("--tls-cert and --tls-key")?)
        }
        None => None,
    };
    let listener = TcpListener::bind(args.listen)
        .await
        .with_context(|| format!("--listen {}", args.listen))?;
    let scheme = if tls.is_some() { "https" } else { "http" };
    let address = listener.local_addr()?;
    output::write(&String::from_iter(
        names
            .iter()
            .map(|name| format!("serving {scheme}://{address}/{name}\n")),
    ))?;
    match channel::serve(channels, listener, tls, |line| {
        eprintln!("{}", terminal::escape(line));
    })
    .await {}
}

pub(super) async fn stick(args: &StickArgs, ctx: &Context) -> anyhow::Result<()> {
    Channel::open(&args.channel)?
        .exchange(&args.directory, &args.sites, &Printer(ctx))
        .await
}

struct Printer<'a>(&'a Context);

impl Observer for Printer<'_> {
    fn done(&self, line: &str) {
        // The stick is complete also if nobody reads this.
        self.0.print(&format!("{line}\n")).ok();
    }

    fn refused(&self, file: &Path, error: &anyhow::Error) {
        self.0
            .warn(format_args!("{} was left there: {error:#}", file.display()));
    }

    fn meter(&self, label: &str) -> Box<dyn FnMut(u64, u64)> {
        let meter: Meter = self.0.meter(label);
        Box::new(meter)
    }
}
