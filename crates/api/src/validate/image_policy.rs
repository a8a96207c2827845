//! Image policies.

use super::selector;
use crate::{
    ImagePolicy, NotationTrust, PublicKey, SignatureRule, errors::Errors, image::Reference, path::Path,
};

const KEYS_MAX: usize = 16;
const IDENTITIES_MAX: usize = 64;
const CA_BUNDLE_BYTES_MAX: usize = 64 << 10;
const PREFIXES_MAX: usize = 256;
const IGNORED_MAX: usize = 1000;

pub(crate) fn check(policy: &ImagePolicy, root: &Path<'_>, errors: &mut Errors) {
    let spec = &policy.spec;
    let path = root.field("spec");
    if spec.registries.is_empty() && !spec.deny_latest && !spec.needs_digest() {
        errors.required(
            &path,
            "has no rule; set registries, denyLatest, pinDigests, signatures or scan",
        );
    }
    selector::check(&spec.namespace_selector, &path.field("namespaceSelector"), errors);
    prefixes(&spec.registries, &path.field("registries"), errors);
    prefixes(&spec.exempt, &path.field("exempt"), errors);
    if let Some(rule) = &spec.signatures {
        keys(rule, &path.field("signatures").field("publicKeys"), errors);
        if let Some(trust) = &rule.notation {
            notation(trust, &path.field("signatures").field("notation"), errors);
        }
    }
    if let Some(rule) = &spec.scan {
        let path = path.field("scan");
        at_most(IGNORED_MAX, &rule.ignore, &path.field("ignore"), errors);
        if !rule.max_age.is_empty() && rule.age_limit().is_none_or(|age| age.is_zero()) {
            let message = format!("`{}` is not a positive duration such as 30d or 12h", rule.max_age);
            errors.invalid(&path.field("maxAge"), message);
        }
    }
}

pub(super) fn notation(trust: &NotationTrust, path: &Path<'_>, errors: &mut Errors) {
    if trust.ca_bundle.len() > CA_BUNDLE_BYTES_MAX {
        let message = format!("has more than {CA_BUNDLE_BYTES_MAX} bytes: keep only the CAs of your signers");
        errors.invalid(&path.field("caBundle"), message);
    } else if let Err(problem) = trust.certificates() {
        errors.invalid(&path.field("caBundle"), problem);
    }
    let identities = &trust.trusted_identities;
    let list = path.field("trustedIdentities");
    at_most(IDENTITIES_MAX, identities, &list, errors);
    if identities.is_empty() {
        errors.required(
            &list,
            "is missing; list the signers' subjects, or write [\"*\"] for all that the CAs issue",
        );
    } else if identities.len() > 1 && identities.iter().any(|one| one == "*") {
        errors.invalid(
            &list,
            "has `*` beside other entries, which then restrict nothing: remove it",
        );
    }
    for (index, identity) in identities.iter().enumerate() {
        errors.about(
            &list.index(index),
            identity,
            NotationTrust::required_subject(identity).err(),
        );
    }
}

fn prefixes(list: &[String], path: &Path<'_>, errors: &mut Errors) {
    at_most(PREFIXES_MAX, list, path, errors);
    for (index, prefix) in list.iter().enumerate() {
        let host = prefix.split('/').next().unwrap_or_default();
        let has_host = host.contains(['.', ':']) || host == "localhost";
        if !has_host || format!("{prefix}/image").parse::<Reference>().is_err() {
            let message = format!(
                "`{prefix}` must be a registry with an optional path, such as registry.internal/shop, without scheme, tag, \
                 `*` or final `/`; it covers every repository below"
            );
            errors.invalid(&path.index(index), message);
        }
    }
}

fn keys(rule: &SignatureRule, path: &Path<'_>, errors: &mut Errors) {
    if rule.public_keys.is_empty() && rule.notation.is_none() {
        errors.required(
            path,
            "is missing; list the content of `cosign.pub`, or set `notation`",
        );
    }
    at_most(KEYS_MAX, &rule.public_keys, path, errors);
    for (index, pem) in rule.public_keys.iter().enumerate() {
        if let Err(error) = pem.parse::<PublicKey>() {
            errors.invalid(&path.index(index), error.to_string());
        }
    }
}

fn at_most(most: usize, list: &[String], path: &Path<'_>, errors: &mut Errors) {
    if list.len() > most {
        errors.invalid(path, format!("has {} items, {most} are allowed", list.len()));
    }
}
