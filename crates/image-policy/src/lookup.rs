//! Finds an image's signatures: cosign's layers at the tag `sha256-HEX.sig`, and Sigstore bundles and Notation's envelopes among
//! the image's referrers. No transparency log is consulted: the key or the CA is the root of trust.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::Value;
use skep_image_registry::{
    Descriptor, Digest, Error, Manifest, Reference, Source, attachment, fetch_manifest, read_blob,
};

use crate::{
    NotationError, Signature, Signers,
    notation::{self, ENVELOPE_BYTES_MAX, ENVELOPE_TYPES},
    signature::PAYLOAD_BYTES_MAX,
};

const SIGNATURE_ANNOTATION: &str = "dev.cosignproject.cosign/signature";
const BUNDLE_TYPE_PREFIX: &str = "application/vnd.dev.sigstore.bundle";

/// The most signatures that are read in each form.
const CANDIDATES_MAX: usize = 100;
/// Larger bundles are attestations.
const BUNDLE_BYTES_MAX: usize = 128 << 10;
const ENVELOPE_SIGNATURES_MAX: usize = 4;

/// Why an image does not count as signed. The message continues a sentence that begins with the image.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VerifyError {
    /// No form is present. Has the command that signs.
    #[error("has no signature: sign it with `{0}`")]
    Unsigned(&'static str),
    /// The best of its Notation signatures does not count.
    #[error("has a Notation signature that {0}")]
    Notation(NotationError),
    /// Signed by other keys, or altered after signing.
    #[error("has no valid signature by an accepted key ({0} checked)")]
    OtherKeys(usize),
    /// An accepted key has signed something, but not this image.
    #[error(
        "has no signature of its own: the one by an accepted key is for another image, or is an attestation"
    )]
    OtherSubject,
    /// A valid signature may be among those that could not be read.
    #[error("cannot be checked for signatures: {0}")]
    Unreadable(Error),
}

/// Returns a signature of `digest`, in the repository of `image`, by one of the signers. Foreign and damaged signatures
/// beside it do no harm.
pub async fn verify(
    source: &dyn Source,
    image: &Reference,
    digest: &Digest,
    signers: &Signers<'_>,
) -> Result<Signature, VerifyError> {
    let mut search = Search {
        source,
        image,
        digest: *digest,
        signers,
        notation_error: None,
        rejected: 0,
        has_other_subject: false,
        error: None,
    };
    if let Some(signature) = search.in_tag().await {
        return Ok(signature);
    }
    search.in_referrers().await.ok_or_else(|| search.failure())
}

struct Search<'a> {
    source: &'a dyn Source,
    image: &'a Reference,
    digest: Digest,
    signers: &'a Signers<'a>,
    notation_error: Option<NotationError>,
    rejected: usize,
    has_other_subject: bool,
    error: Option<Error>,
}

impl Search<'_> {
    async fn in_tag(&mut self) -> Option<Signature> {
        let name = attachment(self.image, self.digest, ".sig");
        let manifest = self.keep(fetch_manifest(self.source, &name).await)?;
        // cosign appends, so the newest are last.
        for layer in manifest.layers.iter().rev().take(CANDIDATES_MAX) {
            if let Some(signature) = layer.annotations.get(SIGNATURE_ANNOTATION)
                && let Some(payload) =
                    self.keep(read_blob(self.source, &name, layer, PAYLOAD_BYTES_MAX).await)
                && let Some(valid) = self.accept(Signature::new(&payload, signature))
            {
                return Some(valid);
            }
        }
        None
    }

    /// The list is not filtered by artifact type: without the referrers API, cosign records its config's type there.
    async fn in_referrers(&mut self) -> Option<Signature> {
        let referrers = self.keep(self.source.referrers(self.image, self.digest).await)?;
        for referrer in referrers.iter().take(CANDIDATES_MAX) {
            let name = self.image.at(referrer.digest);
            let Some(manifest) = self.keep(fetch_manifest(self.source, &name).await) else {
                continue;
            };
            if let Some(valid) = self.in_envelope(&name, &manifest).await {
                return Some(valid);
            }
            let read = self.read_bundle(&name, &manifest).await;
            let mut signatures = self.keep(read).into_iter().flatten();
            if let Some(valid) = signatures.find_map(|signature| self.accept(signature)) {
                return Some(valid);
            }
        }
        None
    }

    async fn in_envelope(&mut self, name: &Reference, manifest: &Manifest) -> Option<Signature> {
        let layer = manifest
            .layers
            .iter()
            .find(|layer| ENVELOPE_TYPES.contains(&layer.media_type.as_str()))?;
        let envelope = self.keep(read_blob(self.source, name, layer, ENVELOPE_BYTES_MAX).await)?;
        let Err(error) = notation::verify(&envelope, self.digest, self.signers) else {
            return Some(Signature::of_envelope(&envelope));
        };
        self.notation_error = self.notation_error.take().max(Some(error));
        None
    }

    async fn read_bundle(&self, name: &Reference, manifest: &Manifest) -> Result<Vec<Signature>, Error> {
        let Some(layer) = manifest.layers.iter().find(|layer| is_small_bundle(layer)) else {
            return Ok(Vec::new());
        };
        let bytes = read_blob(self.source, name, layer, BUNDLE_BYTES_MAX).await?;
        let bundle: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        let Some(signature) = bundle["messageSignature"]["signature"].as_str() else {
            return Ok(envelope_signatures(&bundle["dsseEnvelope"]).unwrap_or_default());
        };
        let signed = fetch_manifest(self.source, &self.image.at(self.digest)).await?;
        Ok(vec![Signature::new(&signed.bytes, signature)])
    }

    fn accept(&mut self, signature: Signature) -> Option<Signature> {
        if signature.proves(self.digest, self.signers) {
            return Some(signature);
        }
        self.rejected += 1;
        self.has_other_subject |= signature.is_by(self.signers.keys);
        None
    }

    /// Records the first error, and lets the search go on.
    fn keep<T>(&mut self, result: Result<T, Error>) -> Option<T> {
        Error::optional(result).unwrap_or_else(|error| {
            self.error.get_or_insert(error);
            None
        })
    }

    fn failure(self) -> VerifyError {
        if let Some(error) = self.error {
            return VerifyError::Unreadable(error);
        }
        match self.notation_error {
            Some(error) if self.signers.notation.is_some() || self.rejected == 0 => {
                VerifyError::Notation(error)
            }
            _ if self.has_other_subject => VerifyError::OtherSubject,
            _ if self.rejected > 0 => VerifyError::OtherKeys(self.rejected),
            _ if self.signers.keys.is_empty() => VerifyError::Unsigned("notation sign"),
            _ => VerifyError::Unsigned("cosign sign --key"),
        }
    }
}

fn is_small_bundle(layer: &Descriptor) -> bool {
    layer.media_type.starts_with(BUNDLE_TYPE_PREFIX) && layer.size <= BUNDLE_BYTES_MAX as u64
}

fn envelope_signatures(envelope: &Value) -> Option<Vec<Signature>> {
    let statement = STANDARD.decode(envelope["payload"].as_str()?).ok()?;
    let entries = envelope["signatures"]
        .as_array()?
        .iter()
        .take(ENVELOPE_SIGNATURES_MAX);
    entries
        .map(|entry| Some(Signature::of_statement(&statement, entry["sig"].as_str()?)))
        .collect()
}
