//! `skep snapshot`: saves, inspects and restores the cluster's state.

mod restore;

use std::{
    io::Write,
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use restore::RestoreArgs;
use skep_cli::output;
use skep_client::Context;
use skep_grpc::members_client::MembersClient;
use skep_pki::{KeyFile, PassphraseKey};
use skep_proto::SaveSnapshotRequest;
use skep_server::{Opener, SnapshotSummary};
use skep_sys::file::{Draft, Durability, Mode};

use crate::passphrase::{self, PassphraseArgs};

/// Arguments of `skep snapshot`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep snapshot save monday.snapshot --seal        encrypt the file with a passphrase
  skep snapshot inspect monday.snapshot
  skep snapshot restore monday.snapshot --data-dir /var/lib/skep
  skep up                                          start the first server with the restored state

A server's periodic backups are encrypted with the key in DATA-DIR/server/seal.key.")]
pub(crate) struct SnapshotArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Save the whole state of the cluster to a file, including secrets, which are only encrypted with --seal
    Save {
        /// File to write
        file: PathBuf,
        /// Encrypt the file with a passphrase
        #[arg(long)]
        seal: bool,
        #[command(flatten)]
        passphrase: PassphraseArgs,
    },
    /// Verify a file and show what it contains, without a server
    Inspect {
        /// The file
        file: PathBuf,
        #[command(flatten)]
        opens: OpenArgs,
    },
    /// Create the first server of a cluster from a file, on this machine
    Restore(RestoreArgs),
}

/// How to decrypt a file.
#[derive(Args, Debug)]
struct OpenArgs {
    #[command(flatten)]
    passphrase: PassphraseArgs,
    /// Encryption key of the server that wrote the backup [default: the seal.key above the directory of backups]
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// File with the recovery key, if the server's key is sealed to a TPM that is not at hand; - for standard input
    #[arg(long, value_name = "FILE")]
    recovery_key_file: Option<PathBuf>,
}

/// Saves, inspects or restores a snapshot.
///
/// # Errors
/// If the server cannot be reached, or the file cannot be written, read or used.
pub(crate) async fn run(args: SnapshotArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        Action::Save {
            file,
            seal,
            passphrase,
        } => {
            let opener = sealing(seal, &passphrase).await?;
            let kept = save(&file, opener, ctx).await?;
            let how = if skep_server::label_of(&file)?.is_some() {
                "sealed with the passphrase"
            } else {
                "in the clear: it holds the secrets (--seal seals it)"
            };
            output::write(&format!(
                "Snapshot of revision {} saved to {}, {how}\n",
                kept.revision,
                file.display()
            ))?;
        }
        Action::Inspect { file, opens } => {
            let opener = opening(&file, &opens).await?;
            let kept = tokio::task::spawn_blocking(move || skep_server::inspect(&file, &opener)).await??;
            output::write(&shown(&kept))?;
        }
        Action::Restore(args) => restore::run(args, ctx.config_path()).await?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Writes the file atomically, readable only by its owner, and verifies it.
async fn save(file: &Path, opener: Opener, ctx: &Context) -> anyhow::Result<SnapshotSummary> {
    let mut client = MembersClient::new(ctx.connection().await?);
    let cannot_write = || format!("cannot write {}", file.display());
    let draft = Draft::unique(file, Mode::PRIVATE).with_context(cannot_write)?;
    let mut chunks = client.save_snapshot(SaveSnapshotRequest {}).await?.into_inner();
    let mut out = opener.sealing(draft).with_context(cannot_write)?;
    while let Some(chunk) = chunks.message().await? {
        out.write_all(&chunk.data).with_context(cannot_write)?;
    }
    let (mut draft, _) = out.finish().with_context(cannot_write)?;
    draft.file().sync_all().with_context(cannot_write)?;
    let path = draft.path().to_owned();
    let kept = tokio::task::spawn_blocking(move || skep_server::inspect(&path, &opener)).await?;
    let kept = kept.context("the snapshot did not arrive whole")?;
    draft
        .commit(file, Durability::Cached)
        .with_context(cannot_write)?;
    Ok(kept)
}

/// The encryption of a new file, if requested.
async fn sealing(seal: bool, passphrase: &PassphraseArgs) -> anyhow::Result<Opener> {
    if !seal && passphrase.passphrase_file.is_none() {
        return Ok(Opener::default());
    }
    let given = passphrase.read_new("Passphrase to seal the file with: ")?;
    let key = tokio::task::spawn_blocking(move || PassphraseKey::new(&given)).await??;
    Ok(Opener::from(&key))
}

/// The decryption of a file: with a passphrase, the key of the server that wrote it, or none.
async fn opening(file: &Path, opens: &OpenArgs) -> anyhow::Result<Opener> {
    let Some(label) = skep_server::label_of(file)? else {
        return Ok(Opener::default());
    };
    if PassphraseKey::is_label(&label) {
        let given = opens.passphrase.read("Passphrase of the file: ")?;
        let key = tokio::task::spawn_blocking(move || PassphraseKey::open(&label, &given)).await??;
        return Ok(Opener::from(&key));
    }
    let path = match &opens.key {
        Some(path) => path.clone(),
        None => skep_server::key_file(&server_of(file)?),
    };
    let missing = || {
        format!(
            "{} is sealed with {label} of the server that made it: name its file with --key, there is none at {}",
            file.display(),
            path.display()
        )
    };
    if let Some(file) = &opens.recovery_key_file {
        passphrase::recovery_key(file)?.remember();
    }
    let found = KeyFile::find(&path)?.with_context(missing)?;
    Ok(Opener::from(&passphrase::unlock(found, &opens.passphrase).await?))
}

/// The server's data directory that contains a backup or snapshot.
fn server_of(file: &Path) -> anyhow::Result<PathBuf> {
    let file = file
        .canonicalize()
        .with_context(|| format!("cannot read {}", file.display()))?;
    let above = file.parent().and_then(Path::parent);
    Ok(above.unwrap_or(Path::new("/")).to_owned())
}

fn shown(kept: &SnapshotSummary) -> String {
    let mut text = format!("Revision:  {}\nSize:      {} bytes\n", kept.revision, kept.bytes);
    if !kept.cluster_id.is_empty() {
        text.push_str(&format!("Cluster:   {}\n", kept.cluster_id));
    }
    let servers: Vec<_> = kept
        .servers
        .iter()
        .filter(|(name, _)| !name.is_empty())
        .map(|(name, address)| format!("{name} ({address})"))
        .collect();
    if !servers.is_empty() {
        text.push_str(&format!("Servers:   {}\n", servers.join(", ")));
    }
    let objects: Vec<_> = kept
        .objects
        .iter()
        .map(|(kind, count)| format!("{count} {kind}"))
        .collect();
    text.push_str(&format!("Objects:   {}\n", objects.join(", ")));
    text
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn the_contents_of_a_snapshot_are_listed() {
        let kept = SnapshotSummary {
            revision: 42,
            objects: vec![("namespaces", 4), ("pods", 12)],
            cluster_id: "c0ffee".to_owned(),
            servers: vec![("a".to_owned(), "10.0.0.1:7443".to_owned())],
            bytes: 4096,
        };
        expect![[r"
            Revision:  42
            Size:      4096 bytes
            Cluster:   c0ffee
            Servers:   a (10.0.0.1:7443)
            Objects:   4 namespaces, 12 pods
        "]]
        .assert_eq(&shown(&kept));
    }
}
