//! Adds and labels contexts. Labels are kept in an extension of the context, which kubectl preserves.

use std::{collections::BTreeMap, path::Path};

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};
use skep_api::{StringMap, names};
use skep_client::{
    Context,
    config::{Config, ContextEntry},
};

use crate::{
    commands::label::{Field, split},
    output,
};

const EXTENSION: &str = "skep.io/fleet";

pub(super) type Labels = StringMap;

pub(super) fn add(ctx: &Context, name: &str, file: &Path, labels: Vec<String>) -> anyhow::Result<()> {
    if let Some(problem) = names::dns_subdomain(name) {
        bail!("the name {name:?} {problem}");
    }
    let (unexpected, changes) = split(labels, Field::Labels)?;
    ensure!(
        unexpected.is_empty(),
        "`{}` is not a label: write KEY=VALUE",
        unexpected.join(" ")
    );
    let mut config = ctx.config();
    ensure!(
        config.context(name).is_none(),
        "context \"{name}\" exists already: choose another name, or run `skep config delete-context {name}`"
    );
    let theirs = Config::load(file)?.with_context(|| format!("{} is missing or empty", file.display()))?;
    let context = copy_current(&theirs, &mut config, name);
    relabel(
        context.with_context(|| format!("{} has no current context with a cluster", file.display()))?,
        &changes,
    );
    config.save(ctx.config_path())?;
    output::write(&format!("context/{name} added\n"))
}

pub(super) fn label(ctx: &Context, words: Vec<String>) -> anyhow::Result<()> {
    let (names, changes) = split(words, Field::Labels)?;
    ensure!(
        !names.is_empty() && !changes.is_empty(),
        "name a context and a label, such as `skep fleet label local env=test`"
    );
    let mut config = ctx.config();
    for name in &names {
        let named = config.contexts.iter_mut().find(|named| named.name == *name);
        let named = named.with_context(|| {
            format!(
                "context \"{name}\" does not exist in {}",
                ctx.config_path().display()
            )
        })?;
        relabel(&mut named.context, &changes);
    }
    config.save(ctx.config_path())?;
    names
        .iter()
        .try_for_each(|name| output::write(&format!("context/{name} labeled\n")))
}

/// A value that was written by hand as a number or a boolean counts as its text.
pub(super) fn labels_of(context: &ContextEntry) -> Labels {
    let own = extensions(context).find(|one| one["name"] == EXTENSION);
    let labels = own
        .and_then(|own| own["extension"]["labels"].as_object())
        .into_iter()
        .flatten();
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    labels.map(|(key, value)| (key.clone(), text(value))).collect()
}

/// Cluster and user get a free name: other contexts may use the entries called `name`.
fn copy_current<'a>(from: &Config, to: &'a mut Config, name: &str) -> Option<&'a mut ContextEntry> {
    let context = from.context(&from.current_context)?;
    let free = to.name_for(name, |_, _| false);
    to.set_entries(
        &free,
        from.cluster(&context.cluster)?.clone(),
        from.user(&context.user).cloned().unwrap_or_default(),
    );
    if to.current_context == free {
        name.clone_into(&mut to.current_context);
    }
    let added = to.contexts.iter_mut().find(|named| named.name == free)?;
    name.clone_into(&mut added.name);
    added.context.namespace.clone_from(&context.namespace);
    Some(&mut added.context)
}

fn relabel(context: &mut ContextEntry, changes: &BTreeMap<String, Option<String>>) {
    let mut labels = labels_of(context);
    for (key, value) in changes {
        labels.remove(key);
        labels.extend(value.clone().map(|value| (key.clone(), value)));
    }
    let others = extensions(context)
        .filter(|one| one["name"] != EXTENSION)
        .cloned();
    let own = json!({ "name": EXTENSION, "extension": { "labels": labels } });
    let all = others.chain([own]).collect();
    context.others.insert("extensions".to_owned(), all);
}

fn extensions(context: &ContextEntry) -> impl Iterator<Item = &Value> {
    context
        .others
        .get("extensions")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
}
