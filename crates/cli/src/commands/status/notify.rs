//! `skep status notify`: sets up, tests, lists and removes the receivers of findings.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::{Context as _, bail};
use clap::Args;
use serde_json::json;
use skep_api::{FromValue, Kind, Secret};
use skep_client::{
    Context, ResourceId,
    format::Table,
    reads::{self, Listing},
    writes,
};
use skep_grpc::notifications_client::NotificationsClient;
use skep_observe_verdict::notify::{Channel, Receiver, ReceiverError};
use skep_proto::{TestReceiverRequest, Validation, patch_request};

use crate::output;

/// Arguments of `skep status notify`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep status notify phone --ntfy https://ntfy.example.com/shop --site shop-117
  skep status notify office --email ops@example.com --smtp @smtp-url.txt
  skep status notify alive --heartbeat https://example.com/ping/KEY
  skep status notify phone                 send another test
  skep status notify phone --remove
  skep status notify                       list the receivers

A URL with a credential is visible in the process list: write @FILE to read it from a file.")]
pub(super) struct NotifyArgs {
    /// A name for the receiver; one that exists is replaced
    name: Option<String>,
    /// Post each notice as JSON to this URL
    #[arg(long, value_name = "URL", group = "channel", requires = "name")]
    webhook: Option<String>,
    /// Raise alerts in the Alertmanager at this URL
    #[arg(long, value_name = "URL", group = "channel", requires = "name")]
    alertmanager: Option<String>,
    /// Publish to this topic of ntfy
    #[arg(long, value_name = "URL", group = "channel", requires = "name")]
    ntfy: Option<String>,
    /// Request this URL each minute, only while the verdict is OK
    #[arg(long, value_name = "URL", group = "channel", requires = "name")]
    heartbeat: Option<String>,
    /// Send e-mail to these addresses, separated by commas
    #[arg(long, value_name = "ADDRESSES", group = "channel", requires_all = ["name", "smtp"])]
    email: Option<String>,
    /// The mail server: smtps://USER:PASSWORD@HOST, smtp://USER:PASSWORD@HOST?tls=required or smtp://HOST
    #[arg(long, value_name = "URL", requires = "email")]
    smtp: Option<String>,
    /// The sender of the e-mail [default: the first recipient]
    #[arg(long, value_name = "ADDRESS", requires = "email")]
    from: Option<String>,
    /// File with the value of the header Authorization, such as `Bearer TOKEN`
    #[arg(long, value_name = "FILE", requires = "channel", conflicts_with = "email")]
    authorization_file: Option<PathBuf>,
    /// File with the CA of the receiver's certificate [default: the system's CAs]
    #[arg(long, value_name = "FILE", requires = "channel")]
    ca_file: Option<PathBuf>,
    /// The cluster's name in messages [default: the name of its oldest node]
    #[arg(long, value_name = "NAME", requires = "channel")]
    site: Option<String>,
    /// Remove the receiver
    #[arg(long, requires = "name", conflicts_with = "channel")]
    remove: bool,
}

/// The keys of a receiver's Secret.
type Keys = BTreeMap<&'static str, String>;

/// # Errors
/// If a flag is wrong, the test does not arrive, or the server cannot be reached or refuses.
pub(super) async fn run(args: &NotifyArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let Some(name) = &args.name else {
        output::write(&list(ctx).await?)?;
        return Ok(ExitCode::SUCCESS);
    };
    let id = ResourceId::new(
        Kind::Secret,
        Receiver::NAMESPACE,
        format!("{}{name}", Receiver::SECRET_PREFIX),
    );
    if args.remove {
        if !exists(ctx, &id).await? {
            bail!("there is no receiver {name:?}: `skep status notify` lists them");
        }
        writes::delete_if_present(ctx, writes::deletion(&id)).await?;
        output::write(&format!("receiver {name} removed\n"))?;
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(keys) = args.keys()? {
        save(ctx, &id, &keys).await?;
        output::write(&format!("receiver {name} saved\n"))?;
    }
    let request = TestReceiverRequest { name: name.clone() };
    match NotificationsClient::new(ctx.connection().await?)
        .test(request)
        .await
    {
        Err(status) if status.code() == tonic::Code::Unimplemented => {
            bail!("the server is too old for notifications: upgrade it")
        }
        sent => sent?,
    };
    output::write(&format!("a test has arrived at {name}\n"))?;
    Ok(ExitCode::SUCCESS)
}

impl NotifyArgs {
    /// `None` without a flag for a channel.
    fn keys(&self) -> anyhow::Result<Option<Keys>> {
        let channels = [
            (Channel::Webhook, &self.webhook),
            (Channel::Alertmanager, &self.alertmanager),
            (Channel::Ntfy, &self.ntfy),
            (Channel::Heartbeat, &self.heartbeat),
            (Channel::Email, &self.smtp),
        ];
        let Some((channel, url)) = channels
            .into_iter()
            .find_map(|(channel, url)| Some((channel, url.as_ref()?)))
        else {
            return Ok(None);
        };
        let url = url
            .strip_prefix('@')
            .map_or_else(|| Ok(url.clone()), |file| read(Path::new(file)))?;
        let content = |file: &Option<PathBuf>| file.as_deref().map_or_else(|| Ok(String::new()), read);
        let keys = Keys::from([
            ("kind", channel.to_string()),
            ("url", url),
            ("authorization", content(&self.authorization_file)?),
            ("ca.crt", content(&self.ca_file)?),
            ("to", self.email.clone().unwrap_or_default()),
            ("from", self.from.clone().unwrap_or_default()),
            ("site", self.site.clone().unwrap_or_default()),
        ]);
        if let Err(ReceiverError { key, problem }) = Receiver::parse(&|key| keys.get(key).cloned(), "") {
            bail!("--{}: {problem}", flag(key, channel));
        }
        Ok(Some(keys))
    }
}

fn flag(key: &str, channel: Channel) -> String {
    match key {
        "url" if channel == Channel::Email => "smtp".to_owned(),
        "url" => channel.to_string(),
        "authorization" => "authorization-file".to_owned(),
        "ca.crt" => "ca-file".to_owned(),
        "to" => "email".to_owned(),
        key => key.to_owned(),
    }
}

fn read(file: &Path) -> anyhow::Result<String> {
    std::fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))
}

/// Fails if another Secret has the receiver's name.
async fn exists(ctx: &Context, id: &ResourceId) -> anyhow::Result<bool> {
    match reads::find(ctx, id).await? {
        Some(secret) if secret["type"] != Receiver::SECRET_TYPE => {
            bail!(
                "the Secret {}/{} is no receiver: choose another name",
                id.namespace,
                id.name
            )
        }
        found => Ok(found.is_some()),
    }
}

async fn save(ctx: &Context, id: &ResourceId, keys: &Keys) -> anyhow::Result<()> {
    let secret = json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": { "namespace": id.namespace, "name": id.name },
        "type": Receiver::SECRET_TYPE,
        "stringData": keys,
    });
    if exists(ctx, id).await? {
        writes::patch(ctx, id, patch_request::Type::Merge, secret, false).await?;
    } else {
        writes::create(ctx, secret, writes::write_options(Validation::Strict, false)).await?;
    }
    Ok(())
}

async fn list(ctx: &Context) -> anyhow::Result<String> {
    let listing = Listing {
        field_selector: format!("type={}", Receiver::SECRET_TYPE),
        ..Listing::new(Kind::Secret, Receiver::NAMESPACE)
    };
    let secrets = listing.objects(ctx).await?;
    if secrets.is_empty() {
        return Ok("nobody is told of findings: see `skep status notify --help`\n".to_owned());
    }
    let mut table = Table::new(["NAME", "KIND", "ADDRESS"]);
    for secret in secrets {
        match Receiver::of_secret(&Secret::from_value(secret)?, "") {
            Some((name, Ok(receiver))) => table.push([name, receiver.channel.to_string(), receiver.origin()]),
            Some((name, Err(error))) => table.push([name, "<invalid>".to_owned(), error.to_string()]),
            None => {}
        }
    }
    Ok(table.render())
}
