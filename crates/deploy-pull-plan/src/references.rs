//! Reads the ConfigMaps and Secrets that an application's source names. Errors are for the condition `Synced`, and quote no value.

use std::collections::BTreeMap;

use skep_api::{ConfigKind, Kind, Object, ValuesReference, yaml};

use crate::protocol::PullSpec;

type Texts = BTreeMap<String, String>;

/// Why a reference of a source leads nowhere.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages explain the variants")]
pub enum ReferenceError {
    #[error("spec.source.{field}: there is no {title} in {namespace}")]
    NoObject {
        field: String,
        title: String,
        namespace: String,
    },
    #[error(
        "spec.source.helm.valuesFrom: the {title} has no key {key}: add it, or name another in valuesKey"
    )]
    NoValues { title: String, key: String },
    #[error(
        "spec.source.decryptionSecretName: the Secret {0} has no key that ends in .agekey: create it with --from-file=age.agekey=FILE"
    )]
    NoAgeKey(String),
    #[error("the key {key} of the {title}: {problem}")]
    NoText {
        title: String,
        key: String,
        problem: String,
    },
}

/// The objects of an application's namespace.
struct References<'a, 'b> {
    namespace: &'a str,
    lookup: &'a dyn Fn(Kind, &str) -> Option<&'b Object>,
}

/// The data of a ConfigMap or Secret.
struct Config {
    title: String,
    data: BTreeMap<String, Vec<u8>>,
}

impl PullSpec {
    /// Adds the credentials alone: a site reports also while its values are missing.
    ///
    /// # Errors
    /// As [`Self::resolve`].
    pub fn resolve_login<'b>(
        &mut self,
        lookup: &dyn Fn(Kind, &str) -> Option<&'b Object>,
    ) -> Result<(), ReferenceError> {
        let references = References {
            namespace: &self.namespace,
            lookup,
        };
        self.credentials = references
            .secret("secretName", &self.source.secret_name)?
            .unwrap_or_default();
        self.credentials.remove("webhook");
        Ok(())
    }

    /// Adds the source's credentials, values, variables and keys. `lookup` finds an object of the application's namespace by its name.
    ///
    /// # Errors
    /// If an object or a key is missing, or is no text.
    pub fn resolve<'b>(
        &mut self,
        lookup: &dyn Fn(Kind, &str) -> Option<&'b Object>,
    ) -> Result<(), ReferenceError> {
        // A site without a link has no logins.
        if self.source.snapshot.is_empty() {
            self.resolve_login(lookup)?;
        }
        let source = &self.source;
        let references = References {
            namespace: &self.namespace,
            lookup,
        };
        if source.snapshot.is_empty() {
            let name = source.chart.as_ref().map_or("", |chart| &chart.secret_name);
            let shared = (source.chart.is_some() && !source.has_tree()).then(|| self.credentials.clone());
            self.chart_credentials = references
                .secret("chart.secretName", name)?
                .or(shared)
                .unwrap_or_default();
        }
        self.values = references.secret("valuesSecretName", &source.values_secret_name)?;
        for reference in source.helm.iter().flat_map(|helm| &helm.values_from) {
            let text = references.values(reference)?;
            self.secret_texts
                .extend(text.clone().filter(|_| reference.kind == ConfigKind::Secret));
            self.values_from.push(text);
        }
        for reference in &source.substitute_from {
            let found = references.find(
                "substituteFrom",
                reference.kind,
                &reference.name,
                reference.optional,
            )?;
            let Some(config) = found else { continue };
            let variables = config.texts()?;
            if reference.kind == ConfigKind::Secret {
                self.secret_texts.extend(variables.values().cloned());
            }
            self.variables.extend(variables);
        }
        self.variables.extend(source.substitute.clone());
        self.age_keys = references.age_keys(&source.decryption_secret_name)?;
        Ok(())
    }
}

impl References<'_, '_> {
    /// `None` if the field names no Secret.
    fn secret(&self, field: &str, name: &str) -> Result<Option<Texts>, ReferenceError> {
        let found = self.find(field, ConfigKind::Secret, name, name.is_empty())?;
        found.as_ref().map(Config::texts).transpose()
    }

    fn values(&self, reference: &ValuesReference) -> Result<Option<String>, ReferenceError> {
        let key = reference.key();
        match self.find(
            "helm.valuesFrom",
            reference.kind,
            &reference.name,
            reference.optional,
        )? {
            Some(config) if config.data.contains_key(key) => config.text(key).map(Some),
            Some(config) if !reference.optional => Err(ReferenceError::NoValues {
                title: config.title,
                key: key.to_owned(),
            }),
            _ => Ok(None),
        }
    }

    fn age_keys(&self, name: &str) -> Result<Vec<String>, ReferenceError> {
        let Some(mut texts) = self.secret("decryptionSecretName", name)? else {
            return Ok(Vec::new());
        };
        texts.retain(|key, _| key.ends_with(".agekey"));
        if texts.is_empty() {
            return Err(ReferenceError::NoAgeKey(name.to_owned()));
        }
        Ok(texts.into_values().collect())
    }

    fn find(
        &self,
        field: &str,
        kind: ConfigKind,
        name: &str,
        is_optional: bool,
    ) -> Result<Option<Config>, ReferenceError> {
        let kind = Kind::from(kind);
        let title = format!("{} {name}", kind.as_str());
        let data = match (self.lookup)(kind, name) {
            Some(Object::Secret(secret)) => secret
                .data
                .keys()
                .map(|key| (key.clone(), secret.bytes(key).unwrap_or_default()))
                .collect(),
            Some(Object::ConfigMap(map)) => map
                .data
                .iter()
                .map(|(key, text)| (key.clone(), text.clone().into_bytes()))
                .collect(),
            _ if is_optional => return Ok(None),
            _ => {
                return Err(ReferenceError::NoObject {
                    field: field.to_owned(),
                    title,
                    namespace: self.namespace.to_owned(),
                });
            }
        };
        Ok(Some(Config { title, data }))
    }
}

impl Config {
    fn texts(&self) -> Result<Texts, ReferenceError> {
        self.data
            .keys()
            .map(|key| Ok((key.clone(), self.text(key)?)))
            .collect()
    }

    fn text(&self, key: &str) -> Result<String, ReferenceError> {
        let text = yaml::decode(&self.data[key]).map(|text| text.to_string());
        text.map_err(|problem| ReferenceError::NoText {
            title: self.title.clone(),
            key: key.to_owned(),
            problem,
        })
    }
}
