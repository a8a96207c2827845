//! Warns before an issuer's annotation overwrites a certificate that a person has stored.

use skep_api::{Object, ObjectKey, Secret};

use crate::{
    certificates::{Applicant, CERTIFICATE_NAME},
    review::{Outcome, Review},
};

pub(crate) fn check(review: &Review<'_>, object: &Object) -> Outcome {
    let Some(applicant) = Applicant::of(object) else {
        return Ok(Vec::new());
    };
    let is_stored_by_hand = |name: &String| {
        let secret = review
            .state
            .get::<Secret>(&ObjectKey::new(&applicant.meta.namespace, name));
        secret.is_some_and(|secret| {
            secret.data.contains_key("tls.crt") && !secret.metadata.annotations.contains_key(CERTIFICATE_NAME)
        })
    };
    let warning = |name| {
        format!(
            "the issuer in metadata.annotations overwrites the certificate and key in secret {name}: to serve your own, remove \
         that annotation, and store them again"
        )
    };
    Ok(applicant
        .wanted(&mut Vec::new())
        .into_keys()
        .filter(is_stored_by_hand)
        .map(warning)
        .collect())
}
