//! SecretSources, ExternalSecrets and SealedSecrets.

use std::{ops::RangeInclusive, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::Uri;

use super::meta;
use crate::{
    AwsSource, CredentialReference, ExternalSecretData, ExternalSecretSpec, ObjectMeta, SealedSecretSpec,
    Secret, SecretSourceSpec, SecretTemplate, VaultSource, duration, errors::Errors, names, path::Path,
};

/// Each entry costs a request to the source, or an RSA decryption.
const ENTRIES_MAX: usize = 256;

const PATH_BYTES_MAX: usize = 512;

const INTERVALS: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(720 * 3600);

pub(crate) fn source(spec: &SecretSourceSpec, path: &Path<'_>, errors: &mut Errors) {
    let namespaces = path.field("namespaces");
    if spec.namespaces.is_empty() {
        errors.required(
            &namespaces,
            "is missing; list the namespaces that may read from the source, or write [\"*\"]",
        );
    }
    for (index, name) in spec
        .namespaces
        .iter()
        .enumerate()
        .filter(|(_, name)| *name != "*")
    {
        errors.about(&namespaces.index(index), name, names::dns_label(name));
    }
    errors.about(
        &path.field("prefix"),
        &spec.prefix,
        not_a_path(&spec.full_path("a", "b")),
    );
    let set = [
        spec.vault.is_some(),
        spec.aws.is_some(),
        !spec.directory.is_empty(),
        !spec.program.is_empty(),
    ];
    if set.into_iter().filter(|is_set| *is_set).count() != 1 {
        errors.invalid(path, "needs exactly one of vault, aws, directory and program");
    }
    for (field, file) in [("directory", &spec.directory), ("program", &spec.program)] {
        let is_plain = file.starts_with('/')
            && !file.contains(char::is_control)
            && file.split('/').all(|part| part != "..");
        if !file.is_empty() && !is_plain {
            errors.invalid(
                &path.field(field),
                format!("`{file}` must be an absolute path without `..`"),
            );
        }
    }
    if let Some(source) = &spec.vault {
        vault(source, &path.field("vault"), errors);
    }
    if let Some(source) = &spec.aws {
        aws(source, &path.field("aws"), errors);
    }
}

pub(crate) fn external(spec: &ExternalSecretSpec, path: &Path<'_>, errors: &mut Errors) {
    meta::reference(&spec.source, &path.field("source"), errors);
    let interval = &spec.refresh_interval;
    if !interval.is_empty() && !duration::parse(interval).is_ok_and(|interval| INTERVALS.contains(&interval))
    {
        errors.invalid(
            &path.field("refreshInterval"),
            format!("`{interval}` is not a duration from 1s to 720h, such as 5m"),
        );
    }
    let list = path.field("data");
    count(spec.data.len(), &list, errors);
    for (index, data) in spec.data.iter().enumerate() {
        entry(data, &list.index(index), errors);
    }
    template(&spec.template, &path.field("template"), errors);
}

pub(crate) fn sealed(spec: &SealedSecretSpec, path: &Path<'_>, errors: &mut Errors) {
    let data = path.field("encryptedData");
    count(spec.encrypted_data.len(), &data, errors);
    for (key, value) in &spec.encrypted_data {
        errors.about(&data, key, names::config_key(key));
        if value
            .split_once(':')
            .is_none_or(|(_, text)| STANDARD.decode(text).is_err())
        {
            errors.invalid(&data.key(key), "is not a sealed value: make it with `skep seal`");
        }
    }
    template(&spec.template, &path.field("template"), errors);
}

pub(crate) fn rotation(secret: &Secret, root: &Path<'_>, errors: &mut Errors) {
    if let Err(problem) = secret.rotation_period() {
        errors.invalid(
            &root
                .field("metadata")
                .field("annotations")
                .key(Secret::ROTATE_AFTER),
            problem,
        );
    }
}

fn vault(vault: &VaultSource, path: &Path<'_>, errors: &mut Errors) {
    let is_http = |url: Uri| matches!(url.scheme_str(), Some("http" | "https"));
    if !vault.server.parse().is_ok_and(is_http) || vault.server.contains(['?', '#', '@']) {
        errors.invalid(
            &path.field("server"),
            "must be a URL without user and query, such as https://vault.internal:8200",
        );
    }
    optional_path(&vault.mount, &path.field("mount"), errors);
    optional_path(&vault.namespace, &path.field("namespace"), errors);
    let is_pem = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).contains("-----BEGIN CERTIFICATE-----");
    if !vault.ca_bundle.is_empty() && !STANDARD.decode(&vault.ca_bundle).is_ok_and(is_pem) {
        errors.invalid(
            &path.field("caBundle"),
            "is not a PEM certificate in base64: write what `base64 -w0 ca.crt` prints",
        );
    }
    match (&vault.token_secret_ref, &vault.app_role) {
        (Some(token), None) => credential(token, &path.field("tokenSecretRef"), errors),
        (None, Some(role)) => {
            let path = path.field("appRole");
            optional_path(&role.mount, &path.field("mount"), errors);
            meta::required(&role.role_id, &path.field("roleId"), errors);
            credential(&role.secret_ref, &path.field("secretRef"), errors);
        }
        _ => errors.invalid(path, "needs exactly one of tokenSecretRef and appRole"),
    }
}

fn aws(aws: &AwsSource, path: &Path<'_>, errors: &mut Errors) {
    if aws.region.is_empty() || names::dns_label(&aws.region).is_some() {
        errors.invalid(&path.field("region"), "must be a region such as eu-central-1");
    }
    let is_origin = |url: Uri| matches!(url.scheme_str(), Some("http" | "https")) && url.path() == "/";
    let is_valid = aws.endpoint.parse().is_ok_and(is_origin) && !aws.endpoint.contains(['?', '#', '@']);
    if !aws.endpoint.is_empty() && !is_valid {
        errors.invalid(
            &path.field("endpoint"),
            "must be a URL without user, path and query, such as https://secrets.internal",
        );
    }
    credential(
        &aws.access_key_id_secret_ref,
        &path.field("accessKeyIDSecretRef"),
        errors,
    );
    credential(
        &aws.secret_access_key_secret_ref,
        &path.field("secretAccessKeySecretRef"),
        errors,
    );
    if let Some(token) = &aws.session_token_secret_ref {
        credential(token, &path.field("sessionTokenSecretRef"), errors);
    }
}

fn credential(reference: &CredentialReference, path: &Path<'_>, errors: &mut Errors) {
    meta::reference(&reference.namespace, &path.field("namespace"), errors);
    meta::reference(&reference.name, &path.field("name"), errors);
    meta::required(&reference.key, &path.field("key"), errors);
}

fn entry(data: &ExternalSecretData, path: &Path<'_>, errors: &mut Errors) {
    meta::required(&data.path, &path.field("path"), errors);
    optional_path(&data.path, &path.field("path"), errors);
    if !data.key.is_empty() {
        errors.about(&path.field("key"), &data.key, names::config_key(&data.key));
    } else if !data.property.is_empty() && names::config_key(&data.property).is_some() {
        errors.required(
            &path.field("key"),
            "is missing; the property's name cannot be a key of a Secret",
        );
    }
    if let Some(version) = data.version {
        meta::between(version, 1, i32::MAX.into(), &path.field("version"), errors);
    }
}

fn template(template: &SecretTemplate, path: &Path<'_>, errors: &mut Errors) {
    let metadata = ObjectMeta {
        labels: template.labels.clone(),
        annotations: template.annotations.clone(),
        ..ObjectMeta::default()
    };
    meta::template(&metadata, path, errors);
    if template.r#type.starts_with("skep.io/") || template.r#type == "kubernetes.io/service-account-token" {
        errors.forbidden(
            &path.field("type"),
            format!(
                "Secrets of type {} are filled by the cluster itself",
                template.r#type
            ),
        );
    }
}

fn count(entries: usize, path: &Path<'_>, errors: &mut Errors) {
    if !(1..=ENTRIES_MAX).contains(&entries) {
        errors.invalid(
            path,
            format!("has {entries} entries; 1 to {ENTRIES_MAX} are allowed"),
        );
    }
}

fn optional_path(text: &str, path: &Path<'_>, errors: &mut Errors) {
    if !text.is_empty() {
        errors.about(path, text, not_a_path(text));
    }
}

/// A path goes into URLs, file names and arguments as it is, and must not leave its prefix.
fn not_a_path(text: &str) -> Option<String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.@+=:".contains(c);
    let is_name = |name: &str| !["", ".", ".."].contains(&name) && name.chars().all(is_plain);
    let fits = text.len() <= PATH_BYTES_MAX && !text.starts_with('-') && text.split('/').all(is_name);
    (!fits).then(|| {
        format!("must be a relative path such as shop/db: at most {PATH_BYTES_MAX} letters, digits and -_.@+=:/, without `..` or a leading `-`")
    })
}
