//! A container's variables.

use std::{collections::BTreeMap, sync::Arc};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use skep_api::{Container, EnvFromSource, EnvVar, EnvVarSource, FileKeySelector, KeySelector, Pod, Secret};

use super::{
    Facts, FieldError, Sources,
    expand::{Budget, STRING_BYTES_MAX, TooLarge, expand},
    pod_field, resource_field,
};

/// A container's variables.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Env {
    /// Name and value, each name once.
    pub vars: Vec<(String, String)>,
}

/// Why a variable has no value. Status reason: `CreateContainerConfigError`; worth a retry when the source changes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EnvError {
    /// The config map is missing.
    #[error("configmap {0:?} not found")]
    NoConfigMap(String),
    /// The secret is missing.
    #[error("secret {0:?} not found")]
    NoSecret(String),
    /// The config map or secret has no such key.
    #[error("couldn't find key {key} in {kind} {namespace}/{name}")]
    NoKey {
        /// The key.
        key: String,
        /// `ConfigMap` or `Secret`.
        kind: &'static str,
        /// The namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
    /// A variable holds text only.
    #[error(
        "key {key} in Secret {namespace}/{name} is not text, so it cannot be a variable: mount it as a file"
    )]
    NotText {
        /// The key.
        key: String,
        /// The namespace.
        namespace: String,
        /// The secret's name.
        name: String,
    },
    /// The file of a `fileKeyRef` is missing or malformed, or lacks the key.
    #[error("fileKeyRef: the file {path} in the volume {volume} {fault}")]
    File {
        /// The volume's name.
        volume: String,
        /// The path within the volume.
        path: String,
        /// The rest of the sentence.
        fault: String,
    },
    /// No such field.
    #[error(transparent)]
    Field(#[from] FieldError),
    /// No process could be started with the variables.
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
}

/// The container's variables: those of services, then `envFrom`, then `env`; later ones win, and may use earlier ones as `$(VAR)`.
pub fn resolve(
    pod: &Pod,
    container: &Container,
    sources: &dyn Sources,
    facts: &Facts,
) -> Result<Env, EnvError> {
    let mut resolver = Resolver {
        pod,
        container,
        sources,
        facts,
        vars: BTreeMap::new(),
        count: 0,
        budget: Budget::default(),
    };
    for (name, value) in &facts.service_links {
        resolver.put(name.clone(), value.clone())?;
    }
    for source in &container.env_from {
        resolver.add_from(source)?;
    }
    for var in &container.env {
        resolver.add(var)?;
    }
    resolver.finish()
}

struct Resolver<'a> {
    pod: &'a Pod,
    container: &'a Container,
    sources: &'a dyn Sources,
    facts: &'a Facts,
    /// By name: the position among all definitions, and the value.
    vars: BTreeMap<String, (usize, String)>,
    count: usize,
    /// Definitions that are replaced count too, which bounds the work.
    budget: Budget,
}

impl Resolver<'_> {
    fn add_from(&mut self, source: &EnvFromSource) -> Result<(), EnvError> {
        let namespace = &self.pod.metadata.namespace;
        let mut found: BTreeMap<String, String> = BTreeMap::new();
        if let Some(wanted) = &source.config_map_ref {
            match self.sources.config_map(namespace, &wanted.name) {
                Some(map) => found.extend(map.data.clone()),
                None if wanted.optional == Some(true) => {}
                None => return Err(EnvError::NoConfigMap(wanted.name.clone())),
            }
        }
        if let Some(wanted) = &source.secret_ref {
            match self.sources.secret(namespace, &wanted.name) {
                Some(secret) => {
                    for key in secret.data.keys() {
                        found.insert(key.clone(), secret_text(&secret, key)?);
                    }
                }
                None if wanted.optional == Some(true) => {}
                None => return Err(EnvError::NoSecret(wanted.name.clone())),
            }
        }
        for (key, value) in found {
            self.put(format!("{}{key}", source.prefix), value)?;
        }
        Ok(())
    }

    fn add(&mut self, var: &EnvVar) -> Result<(), EnvError> {
        let value = match &var.value_from {
            None => {
                let lookup = |name: &str| self.vars.get(name).map(|(_, value)| value.as_str());
                Some(expand(&var.value, lookup).ok_or_else(|| TooLarge::One(variable(&var.name)))?)
            }
            Some(source) => self.value_from(source)?,
        };
        if let Some(value) = value {
            self.put(var.name.clone(), value)?;
        }
        Ok(())
    }

    /// `None` for an optional source that is missing: the variable is not set then.
    fn value_from(&self, source: &EnvVarSource) -> Result<Option<String>, EnvError> {
        if let Some(field) = &source.field_ref {
            return Ok(Some(pod_field(self.pod, self.facts, &field.field_path)?));
        }
        if let Some(field) = &source.resource_field_ref {
            return Ok(Some(resource_field(
                self.pod,
                Some(self.container),
                self.facts,
                field,
            )?));
        }
        if let Some(selector) = &source.file_key_ref {
            return self.file_key(selector);
        }
        if let Some(selector) = &source.config_map_key_ref {
            return self.config_map_key(selector);
        }
        source
            .secret_key_ref
            .as_ref()
            .map_or(Ok(None), |selector| self.secret_key(selector))
    }

    fn file_key(&self, selector: &FileKeySelector) -> Result<Option<String>, EnvError> {
        let fault = match self.sources.file_variable(selector) {
            Ok(None) if selector.optional != Some(true) => format!(
                "is missing or has no key {}: write it in an init container",
                selector.key
            ),
            Ok(value) => return Ok(value),
            Err(fault) => fault,
        };
        Err(EnvError::File {
            volume: selector.volume_name.clone(),
            path: selector.path.clone(),
            fault,
        })
    }

    fn config_map_key(&self, selector: &KeySelector) -> Result<Option<String>, EnvError> {
        let Some(map) = self
            .sources
            .config_map(&self.pod.metadata.namespace, &selector.name)
        else {
            return missing(selector, EnvError::NoConfigMap(selector.name.clone()));
        };
        match map.data.get(&selector.key) {
            Some(value) => Ok(Some(value.clone())),
            None => missing(selector, self.no_key("ConfigMap", selector)),
        }
    }

    fn secret_key(&self, selector: &KeySelector) -> Result<Option<String>, EnvError> {
        let Some(secret) = self.sources.secret(&self.pod.metadata.namespace, &selector.name) else {
            return missing(selector, EnvError::NoSecret(selector.name.clone()));
        };
        if !secret.data.contains_key(&selector.key) {
            return missing(selector, self.no_key("Secret", selector));
        }
        secret_text(&secret, &selector.key).map(Some)
    }

    fn no_key(&self, kind: &'static str, selector: &KeySelector) -> EnvError {
        let namespace = self.pod.metadata.namespace.clone();
        EnvError::NoKey {
            key: selector.key.clone(),
            kind,
            namespace,
            name: selector.name.clone(),
        }
    }

    fn put(&mut self, name: String, value: String) -> Result<(), TooLarge> {
        self.budget.charge(name.len() + value.len(), || variable(&name))?;
        self.count += 1;
        self.vars.insert(name, (self.count, value));
        Ok(())
    }

    fn finish(self) -> Result<Env, EnvError> {
        let mut vars = Vec::from_iter(self.vars);
        vars.sort_by_key(|(_, (position, _))| *position);
        let checked = vars.into_iter().map(|(name, (_, value))| {
            if name.len() + "=".len() + value.len() > STRING_BYTES_MAX {
                return Err(TooLarge::One(variable(&name)));
            }
            Ok((name, value))
        });
        Ok(Env {
            vars: checked.collect::<Result<_, _>>()?,
        })
    }
}

fn variable(name: &str) -> String {
    format!("the variable {name:.100}")
}

fn missing(selector: &KeySelector, error: EnvError) -> Result<Option<String>, EnvError> {
    if selector.optional == Some(true) {
        Ok(None)
    } else {
        Err(error)
    }
}

fn secret_text(secret: &Arc<Secret>, key: &str) -> Result<String, EnvError> {
    let encoded = secret.data.get(key).map_or_default(String::as_str);
    let bytes = STANDARD.decode(encoded).ok();
    let text = bytes
        .and_then(|bytes| String::from_utf8(bytes).ok())
        .filter(|text| !text.contains('\0'));
    text.ok_or_else(|| EnvError::NotText {
        key: key.to_owned(),
        namespace: secret.metadata.namespace.clone(),
        name: secret.metadata.name.clone(),
    })
}
