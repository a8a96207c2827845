//! The keys that sign and verify bundles, by default beside the client's config.

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, anyhow, ensure};
use clap::Args;
use skep_client::{Context, config::Config, text::read_text};
use skep_deploy_bundle::{Bundle, SigningKey, Trust};
use skep_image_policy::PublicKey;
use skep_image_registry::Error;
use tempfile::NamedTempFile;

const PRIVATE: &str = "bundle.key";
const PUBLIC: &str = "bundle.pub";

/// `--key` and `--skip-signature`; to be flattened into a command's arguments.
#[derive(Args, Clone, Debug)]
pub(crate) struct TrustArgs {
    /// The public key of the bundle's signer; can be repeated [default: ~/.skep/bundle.pub]
    #[arg(long = "key", value_name = "FILE")]
    keys: Vec<PathBuf>,
    /// Trust the bundle, and run its programs, whoever made it
    #[arg(long, conflicts_with = "keys")]
    pub(super) skip_signature: bool,
}

impl TrustArgs {
    /// Opens a bundle and checks its signature.
    ///
    /// # Errors
    /// If the bundle is damaged, or no key fits.
    pub(crate) fn open(&self, ctx: &Context, path: &Path) -> anyhow::Result<Bundle> {
        ensure!(
            skep_deploy_bundle::exists(path),
            "there is no bundle at {0}, and no first part {0}.001",
            path.display()
        );
        if self.skip_signature {
            return Ok(Bundle::open(path, Trust::Anyone)?);
        }
        let default = [default_public_key(ctx)];
        ensure!(
            !self.keys.is_empty() || default[0].exists(),
            "the signature of {} needs the {PUBLIC} of the machine that made it: pass --key FILE, or copy it to {}",
            path.display(),
            default[0].display()
        );
        let files = if self.keys.is_empty() {
            &default[..]
        } else {
            &self.keys
        };
        let read = |file: &PathBuf| {
            read_text(file)?
                .parse()
                .with_context(|| format!("the key {}", file.display()))
        };
        let keys: Vec<PublicKey> = files.iter().map(read).collect::<anyhow::Result<_>>()?;
        Bundle::open(path, Trust::Keys(&keys)).map_err(|error| match error {
            Error::Denied(why) => {
                let files = Vec::from_iter(files.iter().map(|file| file.display().to_string()));
                anyhow!(
                    "{why}: it was checked with {}; name its signer's key with --key",
                    files.join(", ")
                )
            }
            other => other.into(),
        })
    }
}

/// As [`signing_key`], for a signature that only a key which sites trust already can make.
pub(crate) fn existing_signing_key(ctx: &Context, given: Option<&Path>) -> anyhow::Result<SigningKey> {
    let default = default_public_key(ctx).with_file_name(PRIVATE);
    ensure!(
        given.is_some() || default.exists(),
        "there is no {}: name the key that signs the releases with --key",
        default.display()
    );
    signing_key(ctx, Some(given.unwrap_or(&default)))
}

/// Reads the given key, or else the default one, which its first use creates.
pub(super) fn signing_key(ctx: &Context, given: Option<&Path>) -> anyhow::Result<SigningKey> {
    let default = std::path::absolute(ctx.config_path().with_file_name(PRIVATE))?;
    if given.is_none() && !default.exists() {
        generate(&default).with_context(|| format!("cannot create {}", default.display()))?;
        let usual = Config::default_path().with_file_name(PRIVATE);
        if usual != default && usual.exists() {
            ctx.warn(format_args!(
                "this config has its own key now: for sites that trust the other one, pass --key {}",
                usual.display()
            ));
        }
    }
    let path = given.unwrap_or(&default);
    read_text(path)?
        .parse()
        .with_context(|| format!("the key {}", path.display()))
}

/// The file beside the config in use, unless only the one beside the default config exists.
fn default_public_key(ctx: &Context) -> PathBuf {
    let own = ctx.config_path().with_file_name(PUBLIC);
    let usual = Config::default_path().with_file_name(PUBLIC);
    if !own.exists() && usual.exists() {
        usual
    } else {
        own
    }
}

fn generate(private: &Path) -> anyhow::Result<()> {
    let key = SigningKey::generate()?;
    let public = private.with_file_name(PUBLIC);
    ensure!(
        !public.exists(),
        "{} belongs to another key: name a private key with --key; \
         `openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256` makes one",
        public.display()
    );
    let directory = private.parent().context("the config has no directory")?;
    fs::create_dir_all(directory)?;
    let mut file = NamedTempFile::new_in(directory)?;
    file.write_all(key.private_pem().as_bytes())?;
    file.persist_noclobber(private)?.sync_all()?;
    fs::write(&public, key.public_pem())?;
    eprintln!(
        "Created the signing key {}. Whoever installs your bundles needs {}.",
        private.display(),
        public.display()
    );
    Ok(())
}
