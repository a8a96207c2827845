//! The flags of `skep app add` that decide how a source is rendered.

use clap::{Args, ValueEnum};
use skep_api::{ApplicationSource, ConfigKind, HelmOptions, SourceType, SubstituteReference};

#[derive(Args, Debug)]
pub(super) struct RenderingArgs {
    /// How the path is read [default: by its files at the first release]
    #[arg(long = "type", value_name = "TYPE", ignore_case = true)]
    source_type: Option<Type>,
    /// The namespace of the Helm release, or of the objects that state none; the account needs rights there
    #[arg(long, value_name = "NAME")]
    target_namespace: Option<String>,
    /// The name of the Helm release [default: the application's]
    #[arg(long, value_name = "NAME")]
    release_name: Option<String>,
    /// A variable that replaces ${NAME} in the objects; can be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = variable)]
    substitute: Vec<(String, String)>,
    /// Take variables from configmap/NAME or secret/NAME; can be repeated
    #[arg(long, value_name = "KIND/NAME", value_parser = variables_object)]
    substitute_from: Vec<SubstituteReference>,
    /// A Secret whose keys that end in .agekey decrypt the files of SOPS
    #[arg(long, value_name = "NAME")]
    decryption_secret: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Type {
    Manifests,
    Kustomize,
    Helm,
    Compose,
}

impl RenderingArgs {
    /// A source with these settings alone.
    pub(super) fn source(&self) -> ApplicationSource {
        ApplicationSource {
            r#type: self.source_type.map(|stated| match stated {
                Type::Manifests => SourceType::Manifests,
                Type::Kustomize => SourceType::Kustomize,
                Type::Helm => SourceType::Helm,
                Type::Compose => SourceType::Compose,
            }),
            target_namespace: self.target_namespace.clone().unwrap_or_default(),
            helm: self.release_name.clone().map(|release_name| HelmOptions {
                release_name,
                ..HelmOptions::default()
            }),
            substitute: self.substitute.iter().cloned().collect(),
            substitute_from: self.substitute_from.clone(),
            decryption_secret_name: self.decryption_secret.clone().unwrap_or_default(),
            ..ApplicationSource::default()
        }
    }
}

fn variable(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("write NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

fn variables_object(text: &str) -> Result<SubstituteReference, &'static str> {
    let (kind, name) = text.split_once('/').unwrap_or_default();
    let kind = match kind.to_lowercase().trim_end_matches('s') {
        "configmap" | "cm" => ConfigKind::ConfigMap,
        "secret" => ConfigKind::Secret,
        _ => return Err("write configmap/NAME or secret/NAME"),
    };
    Ok(SubstituteReference {
        kind,
        name: name.to_owned(),
        optional: false,
    })
}
