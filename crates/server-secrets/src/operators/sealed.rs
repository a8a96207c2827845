//! [`Sealed`]: a SealedSecret of kubeseal.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use skep_api::{CustomObject, ObjectMeta, Secret, SecretTemplate, StringMap};
use skep_state::{Change, State};

use super::{
    content::{check_templates, render_all},
    field::Field,
    target::{Content, Policy, Record, Target},
};
use crate::{
    Data, KeyRing,
    template::{MissingKey, Renderer},
};

/// A value does not name its key, so keys are tried in turn.
const DECRYPTIONS_MAX: usize = 1024;

pub(super) struct Sealed<'a> {
    object: &'a CustomObject,
    values: Vec<(&'a str, Field<'a>)>,
    templates: Field<'a>,
    metadata: SecretTemplate,
    is_immutable: bool,
}

impl<'a> Sealed<'a> {
    pub(super) fn parse(object: &'a CustomObject) -> Result<Self, String> {
        let spec = Field::spec(object).only("encryptedData template")?;
        let template = spec.get("template").only("metadata type data immutable")?;
        check_templates(&template.get("data"))?;
        Ok(Self {
            object,
            values: spec.get("encryptedData").entries()?,
            templates: template.get("data"),
            metadata: SecretTemplate {
                r#type: template.get("type").text()?.to_owned(),
                labels: texts(&template.get("metadata").get("labels"))?,
                annotations: texts(&template.get("metadata").get("annotations"))?,
            },
            is_immutable: template.get("immutable").flag()?,
        })
    }

    /// The write of its Secret. Blocks.
    pub(super) fn change(self, state: &State) -> Result<Option<Change>, String> {
        let mut data = self.open(state)?;
        data.extend(render_all(
            &self.templates,
            &data,
            &mut Renderer::new(MissingKey::Nil),
        )?);
        let target = Target {
            state,
            writer: self.object,
            policy: self.policy(state),
            is_immutable: self.is_immutable,
        };
        target.change(
            Content {
                data,
                template: self.metadata,
            },
            Record::default(),
        )
    }

    fn open(&self, state: &State) -> Result<Data, String> {
        let label = label(&self.object.metadata);
        let mut keys = KeyRing::of(state).all();
        let mut attempts = 0..DECRYPTIONS_MAX;
        let mut data = Data::new();
        for (name, field) in &self.values {
            let sealed = STANDARD
                .decode(String::from_iter(field.text()?.split_whitespace()))
                .unwrap_or_default();
            let mut candidates = keys.iter().enumerate().zip(&mut attempts);
            let opened =
                candidates.find_map(|((index, key), _)| Some((index, key.open_kubeseal(&label, &sealed)?)));
            let (index, value) = opened.ok_or_else(|| {
                field.error("no key opens it: add the controller's keys with `skep sealing-key import`, or seal it again for this namespace, name and scope")
            })?;
            // The next value most likely has the same key.
            keys[..=index].rotate_right(1);
            data.insert((*name).to_owned(), value);
        }
        Ok(data)
    }

    fn policy(&self, state: &State) -> Policy {
        match state.get::<Secret>(&self.object.metadata.key()) {
            Some(live) if is_on(&live.metadata.annotations, "patch") => Policy::Merge,
            _ if is_on(&self.metadata.annotations, "skip-set-owner-references") => Policy::Orphan,
            _ => Policy::Owner,
        }
    }
}

/// The scope that the values have to be sealed for. To claim a wider one opens nothing.
fn label(meta: &ObjectMeta) -> String {
    if is_on(&meta.annotations, "cluster-wide") {
        String::new()
    } else if is_on(&meta.annotations, "namespace-wide") {
        meta.namespace.clone()
    } else {
        format!("{}/{}", meta.namespace, meta.name)
    }
}

fn is_on(annotations: &StringMap, name: &str) -> bool {
    annotations
        .get(&format!("sealedsecrets.bitnami.com/{name}"))
        .is_some_and(|value| value == "true")
}

fn texts(mapping: &Field<'_>) -> Result<StringMap, String> {
    mapping
        .entries()?
        .into_iter()
        .map(|(name, field)| Ok((name.to_owned(), field.text()?.to_owned())))
        .collect()
}
