//! [`Entry`]: an item of an ExternalSecret's `data` or `dataFrom`, and the values that it selects.

use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE},
};
use regex_lite::Regex;
use serde_json::{Map, Value};
use skep_api::{Kind, names, secret_operators::OperatorKind};

use super::{content::checked_template, field::Field, reads::Location};
use crate::{Data, template::Renderer};

const KEY_BYTES_MAX: usize = 253;
const REWRITES_MAX: usize = 16;
/// The share of the templates' budget that a regular expression takes for each byte of a key.
const REGEX_COST: usize = 256;

pub(super) struct Entry<'a> {
    pub field: Field<'a>,
    pub origin: Origin<'a>,
    rewrites: Vec<Rewrite<'a>>,
}

pub(super) enum Origin<'a> {
    Remote(Remote<'a>),
    /// The name of a Password.
    Generator(&'a str),
}

pub(super) struct Remote<'a> {
    pub location: Location<'a>,
    property: &'a str,
    decoding: &'static str,
    /// `None` makes a key of each property.
    secret_key: Option<&'a str>,
}

enum Rewrite<'a> {
    Regexp(Regex, &'a str),
    Template(&'a str),
}

impl<'a> Entry<'a> {
    /// All entries. Of two with the same key, the later one counts.
    pub(super) fn all(spec: &Field<'a>) -> Result<Vec<Self>, String> {
        let mut entries = spec.get("dataFrom").each(|item| Self::of_data_from(spec, item))?;
        entries.extend(spec.get("data").each(|item| Self::of_data(spec, item))?);
        if entries.is_empty() {
            return Err(spec.error("needs data or dataFrom"));
        }
        Ok(entries)
    }

    /// Gives values their keys in the Secret. No error quotes a key, as it may be part of a secret in the wrong format.
    pub(super) fn renamed(&self, values: Data, renderer: &mut Renderer) -> Result<Data, String> {
        let rename = |(mut key, value): (String, Vec<u8>)| {
            for rewrite in &self.rewrites {
                key = rewrite.apply(&key, renderer)?;
            }
            if self.rewrites.is_empty() {
                key = key.replace(|c: char| !c.is_alphanumeric() && !"-._".contains(c), "_");
            }
            match names::config_key(&key) {
                None => Ok((key, value)),
                Some(_) => {
                    Err("has a name that cannot be a key of a Secret: change it with `rewrite`".to_owned())
                }
            }
        };
        let count = values.len();
        let renamed = values.into_iter().map(rename).collect::<Result<Data, String>>()?;
        if renamed.len() < count {
            return Err("has two names that become the same key: change them with `rewrite`".to_owned());
        }
        Ok(renamed)
    }

    fn of_data(spec: &Field<'a>, item: Field<'a>) -> Result<Self, String> {
        let field = item.only("secretKey remoteRef sourceRef")?;
        let key = field.get("secretKey").required()?;
        if let Some(problem) = names::config_key(key) {
            return Err(field.get("secretKey").error(problem));
        }
        let store = store_of(spec, &field.get("sourceRef").only("storeRef")?)?;
        let origin = Origin::Remote(Remote::parse(field.get("remoteRef"), store, Some(key))?);
        Ok(Self {
            field,
            origin,
            rewrites: Vec::new(),
        })
    }

    fn of_data_from(spec: &Field<'a>, item: Field<'a>) -> Result<Self, String> {
        let field = item.only("extract rewrite sourceRef")?;
        let source = field.get("sourceRef").only("storeRef generatorRef")?;
        let generator = source.get("generatorRef").only("apiVersion kind name")?;
        generator.get("kind").choice(&["Password"])?;
        let origin = match (field.get("extract").is_set(), generator.is_set()) {
            (true, false) => Origin::Remote(Remote::parse(
                field.get("extract"),
                store_of(spec, &source)?,
                None,
            )?),
            (false, true) => Origin::Generator(generator.get("name").required()?),
            _ => return Err(field.error("needs exactly one of extract and sourceRef.generatorRef")),
        };
        let rewrites = field.get("rewrite").each(Rewrite::parse)?;
        if rewrites.len() > REWRITES_MAX {
            return Err(field
                .get("rewrite")
                .error(format_args!("has more than {REWRITES_MAX} steps")));
        }
        Ok(Self {
            field,
            origin,
            rewrites,
        })
    }
}

impl<'a> Remote<'a> {
    pub(super) fn select(&self, content: &[u8]) -> Result<Data, String> {
        let value = match self.property {
            "" => content.to_vec(),
            name => property(content, name).ok_or_else(|| format!("has no property {name:?}"))?,
        };
        if let Some(key) = self.secret_key {
            return Ok([(key.to_owned(), self.decoded(value)?)].into());
        }
        let fields = serde_json::from_slice::<Map<String, Value>>(&value)
            .ok()
            .filter(|fields| !fields.is_empty());
        let fields =
            fields.ok_or("is not a JSON object with properties: take it whole with an entry of `data`")?;
        fields
            .into_iter()
            .map(|(name, value)| Ok((name, self.decoded(bytes(&value))?)))
            .collect()
    }

    fn parse(field: Field<'a>, store: (Kind, &'a str), secret_key: Option<&'a str>) -> Result<Self, String> {
        let field = field
            .only("key property version decodingStrategy conversionStrategy metadataPolicy nullBytePolicy")?;
        field.get("conversionStrategy").choice(&["Default"])?;
        field.get("metadataPolicy").choice(&["None"])?;
        field.get("nullBytePolicy").choice(&["Ignore"])?;
        Ok(Self {
            location: Location {
                store,
                key: field.get("key").required()?,
                version: field.get("version").text()?,
            },
            property: field.get("property").text()?,
            decoding: field
                .get("decodingStrategy")
                .choice(&["None", "Base64", "Base64URL", "Auto"])?,
            secret_key,
        })
    }

    fn decoded(&self, value: Vec<u8>) -> Result<Vec<u8>, String> {
        let line = Vec::from_iter(value.iter().copied().filter(|byte| !b"\r\n".contains(byte)));
        match self.decoding {
            "Base64" => STANDARD.decode(line),
            "Base64URL" => URL_SAFE.decode(line),
            "Auto" => STANDARD
                .decode(&line)
                .or_else(|_| URL_SAFE.decode(&line))
                .or(Ok(value)),
            _ => Ok(value),
        }
        .map_err(|_| format!("is not in {}: check decodingStrategy", self.decoding))
    }
}

impl<'a> Rewrite<'a> {
    fn parse(item: Field<'a>) -> Result<Self, String> {
        let item = item.only("regexp transform")?;
        match item.entries()?.as_slice() {
            [("regexp", step)] => Ok(Self::Regexp(
                step.get("source").regex()?,
                step.get("target").text()?,
            )),
            [("transform", step)] => checked_template(&step.get("template")).map(Self::Template),
            _ => Err(item.error("needs exactly one of regexp and transform")),
        }
    }

    fn apply(&self, key: &str, renderer: &mut Renderer) -> Result<String, String> {
        match self {
            Self::Regexp(_, target) if key.len().max(target.len()) > KEY_BYTES_MAX => Err(format!(
                "rewrite: a name or a target has more than {KEY_BYTES_MAX} bytes"
            )),
            Self::Regexp(source, target) => {
                renderer.spend(key.len() * REGEX_COST)?;
                Ok(source.replace_all(key, *target).into_owned())
            }
            Self::Template(template) => {
                let rendered =
                    renderer.render(template, &Data::from([("value".to_owned(), Vec::from(key))]))?;
                Ok(String::from_utf8_lossy(&rendered).into_owned())
            }
        }
    }
}

/// The entry's own store, or else that of the ExternalSecret.
fn store_of<'a>(spec: &Field<'a>, source: &Field<'a>) -> Result<(Kind, &'a str), String> {
    let own = Some(source.get("storeRef")).filter(Field::is_set);
    let reference = own
        .unwrap_or_else(|| spec.get("secretStoreRef"))
        .only("kind name")?;
    let kind = match reference
        .get("kind")
        .choice(&["SecretStore", "ClusterSecretStore"])?
    {
        "SecretStore" => OperatorKind::SecretStore,
        _ => OperatorKind::ClusterSecretStore,
    };
    Ok((kind.kind(), reference.get("name").required()?))
}

/// The property of this very name, or else the one at a path such as `users.0.name`.
fn property(content: &[u8], name: &str) -> Option<Vec<u8>> {
    let json: Value = serde_json::from_slice(content).ok()?;
    let escaped = name.replace('~', "~0").replace('/', "~1");
    let pointer = format!("/{}", escaped.replace('.', "/").replace("\\/", "."));
    json.get(name).or_else(|| json.pointer(&pointer)).map(bytes)
}

fn bytes(value: &Value) -> Vec<u8> {
    match value {
        Value::Null => Vec::new(),
        Value::String(text) => text.clone().into_bytes(),
        other => other.to_string().into_bytes(),
    }
}
