//! [`Template`]: makes the content of a Secret from the values of an ExternalSecret.

use skep_api::{ObjectKey, ObjectMeta, Secret, SecretTemplate, StringMap};
use skep_state::State;

use super::{field::Field, store::config_text, target::Content};
use crate::{
    Data,
    template::{self, Renderer},
};

/// Labels and annotations with these parts say who has installed an object. A copy would have that tool prune the Secret.
const OF_INSTALLERS: [&str; 3] = ["skep.io/", "applyset.kubernetes.io/", "meta.helm.sh/"];

const CONFIG_ITEMS_MAX: usize = 256;

/// `spec.target.template`.
pub(super) struct Template<'a> {
    field: Field<'a>,
    keeps_values: bool,
    from_config_maps: Vec<ConfigItem<'a>>,
}

/// A template in a ConfigMap, whose key it has in the Secret too.
struct ConfigItem<'a> {
    field: Field<'a>,
    name: &'a str,
    key: &'a str,
}

impl<'a> Template<'a> {
    pub(super) fn parse(field: Field<'a>) -> Result<Self, String> {
        let field = field.only("type engineVersion mergePolicy metadata data templateFrom")?;
        field.get("engineVersion").choice(&["v2"])?;
        let metadata = field.get("metadata").only("labels annotations")?;
        for templates in [
            field.get("data"),
            metadata.get("labels"),
            metadata.get("annotations"),
        ] {
            check_templates(&templates)?;
        }
        let from_config_maps = Vec::from_iter(
            field
                .get("templateFrom")
                .each(config_items)?
                .into_iter()
                .flatten(),
        );
        if from_config_maps.len() > CONFIG_ITEMS_MAX {
            return Err(field
                .get("templateFrom")
                .error(format_args!("has more than {CONFIG_ITEMS_MAX} items in total")));
        }
        let has_no_data = from_config_maps.is_empty() && field.get("data").entries()?.is_empty();
        let keeps_values = field.get("mergePolicy").choice(&["Replace", "Merge"])? == "Merge" || has_no_data;
        Ok(Self {
            field,
            keeps_values,
            from_config_maps,
        })
    }

    pub(super) fn render(
        &self,
        state: &State,
        owner: &ObjectMeta,
        values: &Data,
        renderer: &mut Renderer,
    ) -> Result<Content, String> {
        let mut data = if self.keeps_values {
            values.clone()
        } else {
            Data::new()
        };
        for item in &self.from_config_maps {
            let rendered = config_text(state, &ObjectKey::new(&owner.namespace, item.name), item.key)
                .and_then(|template| renderer.render(template, values));
            data.insert(
                item.key.to_owned(),
                rendered.map_err(|problem| item.field.error(problem))?,
            );
        }
        data.extend(render_all(&self.field.get("data"), values, renderer)?);
        // Without a template, the Secret has the metadata of its ExternalSecret.
        let mut metadata = |name, own| {
            if !self.field.is_set() {
                return Ok(inherited(own));
            }
            render_all(&self.field.get("metadata").get(name), values, renderer).map(texts)
        };
        let template = SecretTemplate {
            r#type: self.field.get("type").text()?.to_owned(),
            labels: metadata("labels", &owner.labels)?,
            annotations: metadata("annotations", &owner.annotations)?,
        };
        Ok(Content { data, template })
    }
}

pub(super) fn checked_template<'a>(field: &Field<'a>) -> Result<&'a str, String> {
    let text = field.text()?;
    template::check(text).map_err(|problem| field.error(problem))?;
    Ok(text)
}

/// Checks a mapping of templates.
pub(super) fn check_templates(templates: &Field<'_>) -> Result<(), String> {
    templates
        .entries()?
        .iter()
        .try_for_each(|(_, field)| checked_template(field).map(drop))
}

/// Renders a mapping of templates.
pub(super) fn render_all(
    templates: &Field<'_>,
    values: &Data,
    renderer: &mut Renderer,
) -> Result<Data, String> {
    let mut data = Data::new();
    for (key, field) in templates.entries()? {
        let rendered = renderer.render(field.text()?, values);
        data.insert(key.to_owned(), rendered.map_err(|problem| field.error(problem))?);
    }
    Ok(data)
}

fn config_items(source: Field<'_>) -> Result<Vec<ConfigItem<'_>>, String> {
    let source = source.only("configMap target")?;
    source.get("target").choice(&["Data"])?;
    let config_map = source.get("configMap").only("name items")?;
    let name = config_map.get("name").required()?;
    config_map.get("items").each(|field| {
        field.get("templateAs").choice(&["Values"])?;
        let key = field.get("key").required()?;
        Ok(ConfigItem { field, name, key })
    })
}

fn inherited(own: &StringMap) -> StringMap {
    let mut copy = own.clone();
    copy.retain(|name, _| {
        name == Secret::ROTATE_AFTER || !OF_INSTALLERS.iter().any(|part| name.contains(part))
    });
    copy
}

fn texts(data: Data) -> StringMap {
    data.into_iter()
        .map(|(key, value)| (key, String::from_utf8_lossy(&value).into_owned()))
        .collect()
}
