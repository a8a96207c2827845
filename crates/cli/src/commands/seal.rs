//! `skep seal`: encrypts Secrets into SealedSecrets. No value leaves this machine in plain text.

use std::{path::PathBuf, process::ExitCode};

use anyhow::{Context as _, anyhow, bail, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use clap::Args;
use skep_api::{
    FieldError, OPAQUE_SECRET, Object, Resource, SealedSecret, Secret, SecretTemplate,
    admit::{self, Validation},
    merge::LAST_APPLIED,
    validate,
};
use skep_client::{Context, documents::Document, text::read_text};
use skep_server_secrets::PublicKey;

use super::{create::data::DataArgs, sealing_key};
use crate::{failures::Failures, manifests::FileArgs, output};

/// Arguments of `skep seal`.
#[derive(Args, Debug)]
#[command(
    mut_arg("name", |name| name.required(false).required_unless_present("files").help("Name of the secret")),
    after_help = "\
Examples:
  skep seal db -n shop --from-env PASSWORD > db.yaml
  skep seal -f secret.yaml --public-key cluster.pem > sealed.yaml"
)]
pub(crate) struct SealArgs {
    #[command(flatten)]
    data: Option<DataArgs>,
    /// File or directory with Secrets, or - for standard input; can be repeated
    #[arg(
        short = 'f',
        long = "filename",
        value_name = "FILE",
        conflicts_with = "DataArgs"
    )]
    files: Vec<String>,
    /// Seal with this output of `skep sealing-key show`, without a connection to the cluster
    #[arg(long, value_name = "FILE")]
    public_key: Option<PathBuf>,
}

/// Prints a SealedSecret for each Secret.
///
/// # Errors
/// If any Secret is invalid, or there is no key; nothing is printed then.
pub(crate) async fn run(args: SealArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let secrets = match &args.data {
        Some(data) => vec![from_flags(data, ctx)?],
        None => from_files(args.files, ctx).await?,
    };
    let key = match &args.public_key {
        Some(file) => PublicKey::from_pem(&read_text(file)?).with_context(|| file.display().to_string())?,
        None => sealing_key::current(ctx).await?,
    };
    let mut texts = Vec::new();
    for secret in secrets {
        let name = secret.key();
        let sealed = seal(secret, &key).with_context(|| format!("cannot seal {name}"))?;
        texts.push(output::yaml(&sealed.to_value())?);
    }
    output::write(&texts.join("---\n"))?;
    Ok(ExitCode::SUCCESS)
}

fn from_flags(args: &DataArgs, ctx: &Context) -> anyhow::Result<Secret> {
    let mut secret = Secret::default();
    secret.metadata.name.clone_from(&args.name);
    ctx.namespace().clone_into(&mut secret.metadata.namespace);
    secret.data.extend(
        args.read()?
            .into_iter()
            .map(|(key, value)| (key, STANDARD.encode(value))),
    );
    ensure!(
        !secret.data.is_empty(),
        "there is nothing to seal: add --from-env, --from-file or --from-literal"
    );
    validated(secret.clone().into())?;
    Ok(secret)
}

async fn from_files(files: Vec<String>, ctx: &Context) -> anyhow::Result<Vec<Secret>> {
    let mut failures = Failures::default();
    let documents = FileArgs {
        files,
        ..FileArgs::default()
    }
    .load_plaintext(ctx, &mut failures)
    .await;
    ensure!(!failures.any(), "not all files could be read");
    ensure!(!documents.is_empty(), "the files contain no Secret");
    documents.into_iter().map(decode).collect()
}

fn decode(Document { origin, id, value }: Document) -> anyhow::Result<Secret> {
    let decoded = admit::decode(value, Validation::Strict)
        .map_err(|errors| anyhow!("{origin}: {id}: {}", listed(&errors)))?;
    match decoded.object {
        Object::Secret(secret) => Ok(*secret),
        _ => bail!("{origin}: {id} is not a Secret: pass only Secrets"),
    }
}

fn seal(secret: Secret, key: &PublicKey) -> anyhow::Result<Object> {
    let name = secret.key();
    ensure!(
        secret.immutable != Some(true),
        "immutable: is not supported, as the Secret follows its SealedSecret: remove the field"
    );
    let mut sealed = SealedSecret::default();
    for (entry, value) in secret.data {
        let value = key.seal(&name, &entry, &STANDARD.decode(value)?)?;
        sealed.spec.encrypted_data.insert(entry, value);
    }
    (sealed.metadata.namespace, sealed.metadata.name) = (name.namespace, name.name);
    let mut annotations = secret.metadata.annotations;
    // The last applied manifest has the data in plain text.
    annotations.retain(|name, _| name != LAST_APPLIED && name != Secret::CHANGED_AT);
    sealed.spec.template = SecretTemplate {
        r#type: if secret.r#type == OPAQUE_SECRET {
            String::new()
        } else {
            secret.r#type
        },
        labels: secret.metadata.labels,
        annotations,
    };
    validated(sealed.into())
}

fn validated(object: Object) -> anyhow::Result<Object> {
    let errors = validate::object(&object);
    ensure!(errors.is_empty(), "{}", listed(&errors));
    Ok(object)
}

fn listed(errors: &[FieldError]) -> String {
    errors
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join("; ")
}
