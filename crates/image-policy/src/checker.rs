//! [`Checker`]: applies policies to an image, with stored evidence where there is some, and a registry otherwise.

use skep_api::{ImagePolicy, ImagePolicySpec, PublicKey, ScanReport, SignatureRule, Time};
use skep_image_registry::{Digest, Error, Reference, Source, fetch_manifest};
use tokio::time::{Instant, timeout_at};

use crate::{Signature, Signers, VerifyError, rules, verify};

/// The facts about images that are available without a registry.
pub trait Evidence: Sync {
    /// Candidates, not yet verified.
    fn signatures(&self, digest: Digest) -> Vec<Signature>;

    /// The latest scan.
    fn report(&self, digest: Digest) -> Option<&ScanReport>;

    /// The digest that a tag had earlier; used only while its registry is unavailable.
    fn last_digest(&self, _image: &Reference) -> Option<Digest> {
        None
    }
}

/// Where tags and missing signatures are looked up, and until when.
#[derive(Clone, Copy)]
pub struct Lookup<'a> {
    /// Not trusted.
    pub source: &'a dyn Source,
    /// The source counts as unavailable from then on.
    pub deadline: Instant,
}

/// The context of a check.
pub struct Checker<'a> {
    /// The policies that select the namespace.
    pub policies: &'a [&'a ImagePolicy],
    /// Consulted before any lookup of signatures.
    pub evidence: &'a dyn Evidence,
    /// The time at which the age of scan reports and the expiry of signatures are taken.
    pub at: Time,
    /// The present time; later than `at` for a pod that exists already.
    pub now: Time,
}

/// The result of a check.
#[derive(Debug, Default)]
pub struct PolicyDecision {
    /// The digest that has to run, if an enforced policy depends on it.
    pub pin: Option<Digest>,
    /// The signatures that satisfy enforced policies.
    pub signatures: Vec<Signature>,
    /// At most one for each policy.
    pub violations: Vec<Violation>,
}

/// An image that fails a policy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("image {image:?} {reason} (ImagePolicy {policy})")]
pub struct Violation {
    /// False if the policy only warns.
    pub is_enforced: bool,
    image: String,
    reason: String,
    policy: String,
}

impl Checker<'_> {
    /// Checks an image as a pod names it. A tag is resolved at most once, and never in a registry that a policy refuses.
    /// Without a lookup, the check never waits, and missing evidence is a violation.
    pub async fn check(&self, image: &str, lookup: Option<Lookup<'_>>) -> PolicyDecision {
        let mut decision = PolicyDecision::default();
        let mut remaining = Vec::new();
        for policy in self
            .policies
            .iter()
            .filter(|policy| policy.spec.applies_to(image))
        {
            match rules::check_name(&policy.spec, image) {
                Ok(reference) => remaining.extend(policy.spec.needs_digest().then_some((*policy, reference))),
                Err(reason) => decision.violate(policy, image, reason),
            }
        }
        let (Some((_, reference)), None) = (remaining.first(), decision.refusal()) else {
            return decision;
        };
        let resolved = self.resolve(reference, lookup).await;
        for (policy, _) in &remaining {
            let checked = match &resolved {
                Ok(digest) => {
                    self.check_content(&policy.spec, reference, *digest, lookup, &mut decision)
                        .await
                }
                Err(reason) => Err(reason.clone()),
            };
            if let Err(reason) = checked {
                decision.violate(policy, image, reason);
            }
        }
        decision
    }

    async fn resolve(&self, image: &Reference, lookup: Option<Lookup<'_>>) -> Result<Digest, String> {
        if let Some(digest) = image.digest() {
            return Ok(digest);
        }
        let lookup = lookup.ok_or("is not pinned to a digest")?;
        let fetched = timeout_at(lookup.deadline, fetch_manifest(lookup.source, image)).await;
        match fetched.unwrap_or_else(|_| Err(timed_out(image))) {
            Ok(manifest) => Ok(manifest.digest),
            Err(error @ Error::Unavailable(_)) => self.evidence.last_digest(image).ok_or(error),
            Err(error) => Err(error),
        }
        .map_err(|error| format!("cannot be resolved to a digest: {error}"))
    }

    async fn check_content(
        &self,
        policy: &ImagePolicySpec,
        image: &Reference,
        digest: Digest,
        lookup: Option<Lookup<'_>>,
        decision: &mut PolicyDecision,
    ) -> Result<(), String> {
        let signature = match &policy.signatures {
            Some(rule) => Some(self.signature(rule, image, digest, lookup).await?),
            None => None,
        };
        if let Some(rule) = &policy.scan {
            rules::check_scan(
                rule,
                self.evidence.report(digest).map(|report| &report.spec),
                self.at,
            )?;
        }
        if policy.is_enforced() {
            decision.pin = Some(digest);
            decision.signatures.extend(signature);
        }
        Ok(())
    }

    async fn signature(
        &self,
        rule: &SignatureRule,
        image: &Reference,
        digest: Digest,
        lookup: Option<Lookup<'_>>,
    ) -> Result<Signature, String> {
        let keys: Vec<PublicKey> = rule
            .public_keys
            .iter()
            .filter_map(|pem| pem.parse().ok())
            .collect();
        let signers = Signers {
            keys: &keys,
            notation: rule.notation.as_ref(),
            at: self.at,
            now: self.now,
        };
        let mut known = self.evidence.signatures(digest).into_iter();
        if let Some(signature) = known.find(|signature| signature.proves(digest, &signers)) {
            return Ok(signature);
        }
        let lookup = lookup.ok_or(match rule.notation {
            Some(_) => {
                "was not admitted with a signature by an accepted signer, or that signature has expired"
            }
            None => "was not admitted with a signature by an accepted key",
        })?;
        timeout_at(lookup.deadline, verify(lookup.source, image, &digest, &signers))
            .await
            .unwrap_or_else(|_| Err(VerifyError::Unreadable(timed_out(image))))
            .map_err(|error| error.to_string())
    }
}

impl PolicyDecision {
    /// The first violation of an enforced policy.
    pub fn refusal(&self) -> Option<&Violation> {
        self.violations.iter().find(|violation| violation.is_enforced)
    }

    /// The checked image as written, with the digest appended if it has to be pinned.
    pub fn pinned(&self, image: &str) -> String {
        match self.pin {
            Some(digest) if !image.contains('@') => format!("{image}@{digest}"),
            _ => image.to_owned(),
        }
    }

    fn violate(&mut self, policy: &ImagePolicy, image: &str, reason: String) {
        self.violations.push(Violation {
            is_enforced: policy.spec.is_enforced(),
            image: image.to_owned(),
            reason,
            policy: policy.metadata.name.clone(),
        });
    }
}

fn timed_out(image: &Reference) -> Error {
    Error::Unavailable(format!("{} did not answer in time", image.registry()))
}
