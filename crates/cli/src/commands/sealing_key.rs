//! `skep sealing-key`: shows, rotates, exports and imports the keys of SealedSecrets.

use std::{
    io::Write,
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::{Context as _, ensure};
use clap::{Args, Subcommand};
use skep_api::{FromValue as _, Secret, yaml};
use skep_client::{Connection, Context, text::read_text};
use skep_grpc::sealing_keys_client::SealingKeysClient;
use skep_proto::{
    CurrentSealingKeyRequest, ExportSealingKeysRequest, PrivateSealingKeys, PublicSealingKey,
    RotateSealingKeyRequest,
};
use skep_server_secrets::PublicKey;
use tempfile::NamedTempFile;

use crate::output;

/// Arguments of `skep sealing-key`.
#[derive(Args, Debug)]
pub(crate) struct SealingKeyArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Print the public key, for skep seal --public-key
    Show,
    /// Seal with a new key from now on; the old ones still open their secrets
    Rotate,
    /// Write all private keys to a file that only you can read
    Export {
        /// A file that does not exist yet
        file: PathBuf,
    },
    /// Add exported keys, or those of Sealed Secrets, so that this cluster opens their secrets too
    Import {
        /// The file of skep sealing-key export; or the controller's key Secrets in YAML, or their tls.key
        file: PathBuf,
    },
}

/// Runs a subcommand.
///
/// # Errors
/// If the server refuses, or the file cannot be read or written.
pub(crate) async fn run(args: SealingKeyArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let text = match args.action {
        Action::Show => current(ctx).await?.to_pem(),
        Action::Rotate => {
            let key = received(
                client(ctx)
                    .await?
                    .rotate(RotateSealingKeyRequest {})
                    .await?
                    .get_ref(),
            )?;
            format!("New secrets are sealed with key {}.\n", key.id())
        }
        Action::Export { file } => {
            let keys = client(ctx)
                .await?
                .export(ExportSealingKeysRequest {})
                .await?
                .into_inner();
            ensure!(
                !keys.pem.is_empty(),
                "the cluster has no sealing key yet: `skep sealing-key show` creates one"
            );
            write_private(&file, &keys.pem).with_context(|| format!("cannot create {}", file.display()))?;
            format!(
                "Wrote the keys to {}. The file opens all sealed secrets: keep it out of Git.\n",
                file.display()
            )
        }
        Action::Import { file } => {
            let pem = keys_in(read_text(&file)?);
            let key = received(
                client(ctx)
                    .await?
                    .import(PrivateSealingKeys { pem })
                    .await?
                    .get_ref(),
            )?;
            format!("Imported. New secrets are sealed with key {}.\n", key.id())
        }
    };
    output::write(&text).map(|()| ExitCode::SUCCESS)
}

/// The keys in a backup of Sealed Secrets, which is Secrets or a list of them; any other text as it is.
fn keys_in(text: String) -> String {
    let documents = yaml::documents(&text).unwrap_or_default().into_iter();
    let secrets = documents.flat_map(|document| {
        document["items"]
            .as_array()
            .cloned()
            .unwrap_or_else(|| vec![document])
    });
    let keys = Vec::from_iter(secrets.filter_map(|document| {
        let mut secret = Secret::from_value(document).ok()?;
        secret
            .string_data
            .remove("tls.key")
            .or_else(|| secret.text("tls.key"))
    }));
    if keys.is_empty() { text } else { keys.join("\n") }
}

/// The key to seal with.
pub(super) async fn current(ctx: &Context) -> anyhow::Result<PublicKey> {
    received(
        client(ctx)
            .await?
            .current(CurrentSealingKeyRequest {})
            .await?
            .get_ref(),
    )
}

async fn client(ctx: &Context) -> anyhow::Result<SealingKeysClient<Connection>> {
    Ok(SealingKeysClient::new(ctx.connection().await?))
}

fn received(key: &PublicSealingKey) -> anyhow::Result<PublicKey> {
    if key.created {
        eprintln!("The cluster has a new sealing key. Back it up: skep sealing-key export FILE");
    }
    Ok(PublicKey::from_pem(&key.pem)?)
}

/// Atomically, with mode 0600, and never over another backup.
fn write_private(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file = NamedTempFile::new_in(path.parent().unwrap_or(path))?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist_noclobber(path)?;
    Ok(())
}
