//! The flags that name the signers of Notation.

use std::path::PathBuf;

use anyhow::anyhow;
use skep_api::NotationTrust;
use skep_client::text::read_text;

/// `--notation-ca` and `--notation-identity`.
#[derive(clap::Args, Debug)]
pub(crate) struct NotationArgs {
    /// Accept Notation's signatures under the CAs in this PEM file
    #[arg(long, value_name = "FILE", requires = "notation_identity")]
    notation_ca: Option<PathBuf>,
    /// A trusted signer, such as 'x509.subject: C=DE, ST=Bavaria, O=Example', or '*'; can be repeated
    #[arg(long, value_name = "SUBJECT", requires = "notation_ca")]
    notation_identity: Vec<String>,
}

impl NotationArgs {
    /// `None` without the flags.
    pub(crate) fn trust(&self) -> anyhow::Result<Option<NotationTrust>> {
        let Some(path) = &self.notation_ca else {
            return Ok(None);
        };
        let trust = NotationTrust {
            ca_bundle: read_text(path)?,
            trusted_identities: self.notation_identity.clone(),
        };
        trust
            .certificates()
            .map_err(|problem| anyhow!("--notation-ca: {} {problem}", path.display()))?;
        for identity in &trust.trusted_identities {
            NotationTrust::required_subject(identity)
                .map_err(|problem| anyhow!("--notation-identity: {identity:?} {problem}"))?;
        }
        Ok(Some(trust))
    }
}
