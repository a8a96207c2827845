//! Replacements: copy a field of one resource to fields of others.

use serde::Deserialize;
use serde_json::{Value, json};
use skep_jsonpath::show;

use crate::{
    Step,
    directory::Directory,
    each,
    kustomization::{FieldOptions, Replacement, Selector, Source, Target},
    resource::Resource,
    select::Matcher,
};

const DEFAULT_PATH: &str = "metadata.name";

/// The most segments of a field path.
const SEGMENTS_MAX: usize = 64;

/// Why a field is looked for. In the path of a target, `[name=VALUE]` is a regular expression, which may match a part.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Read,
    Write { create: bool },
}

pub(crate) fn apply(replacement: &Replacement, directory: &Directory, resources: &mut [Resource]) -> Step {
    let path = &replacement.path;
    if path.is_empty() {
        return replace(replacement, resources);
    }
    for document in directory.documents(path)? {
        let list = if document.is_array() {
            document
        } else {
            json!([document])
        };
        let listed = Vec::<Replacement>::deserialize(list).map_err(|error| format!("{path}: {error}"))?;
        each(path, &listed, |one| replace(one, resources))?;
    }
    Ok(())
}

fn replace(replacement: &Replacement, resources: &mut [Resource]) -> Step {
    let source = replacement.source.as_ref().ok_or("source: is missing")?;
    let value = read(source, resources).map_err(|problem| format!("source: {problem}"))?;
    each("targets", &replacement.targets, |target| {
        write(&value, target, resources)
    })
}

fn read(source: &Source, resources: &mut [Resource]) -> Step<Value> {
    let [group, version, kind, name, namespace] = [
        &source.group,
        &source.version,
        &source.kind,
        &source.name,
        &source.namespace,
    ]
    .map(|text| regex_lite::escape(text));
    let matcher = Matcher::new(&Selector {
        group,
        version,
        kind,
        name,
        namespace,
        ..Selector::default()
    })?;
    let mut found: Vec<_> = resources.iter_mut().filter(|one| matcher.matches(one)).collect();
    let [resource] = &mut found[..] else {
        return Err(format!("matches {} resources, should match one", found.len()));
    };
    let path = source.field_path.as_deref().unwrap_or(DEFAULT_PATH);
    let value = locate(&mut resource.document, path, Purpose::Read)?[0].clone();
    let FieldOptions { delimiter, index, .. } = &source.options;
    if delimiter.is_empty() {
        return Ok(value);
    }
    let text = show(&value);
    let part = usize::try_from(*index)
        .ok()
        .and_then(|index| text.split(delimiter.as_str()).nth(index));
    part.map(Value::from)
        .ok_or_else(|| format!("{path} has no part {index}"))
}

fn write(value: &Value, target: &Target, resources: &mut [Resource]) -> Step {
    let select = Matcher::new(target.select.as_ref().ok_or("select: is missing")?)?;
    let reject = target.reject.iter().map(Matcher::new).collect::<Step<Vec<_>>>()?;
    let is_target =
        |one: &Resource| select.matches(one) && !reject.iter().any(|matcher| matcher.matches(one));
    for resource in resources.iter_mut().filter(|one| is_target(one)) {
        let default = target.field_paths.is_empty().then_some(DEFAULT_PATH);
        resource.edit(|document| {
            for path in target.field_paths.iter().map(String::as_str).chain(default) {
                for field in locate(
                    document,
                    path,
                    Purpose::Write {
                        create: target.options.create,
                    },
                )? {
                    *field = replaced(field, value, &target.options);
                }
            }
            Ok(())
        })?;
    }
    Ok(())
}

/// A scalar field keeps its type.
fn replaced(field: &Value, value: &Value, options: &FieldOptions) -> Value {
    let new = show(value);
    if options.delimiter.is_empty() {
        return match field {
            Value::String(_) => new.into(),
            Value::Number(_) | Value::Bool(_) => new.parse().unwrap_or_else(|_| value.clone()),
            _ => value.clone(),
        };
    }
    let old = if field.is_null() {
        String::new()
    } else {
        show(field)
    };
    let mut parts: Vec<&str> = old.split(options.delimiter.as_str()).collect();
    match usize::try_from(options.index) {
        Err(_) => parts.insert(0, &new),
        Ok(index) if index < parts.len() => parts[index] = &new,
        Ok(_) => parts.push(&new),
    }
    parts.join(&options.delimiter).into()
}

/// The fields at a path such as `spec.containers.[name=web].args.0`; at least one.
fn locate<'a>(document: &'a mut Value, path: &str, purpose: Purpose) -> Step<Vec<&'a mut Value>> {
    let segments = segments(path);
    if segments.len() > SEGMENTS_MAX {
        return Err(format!("a field path may have {SEGMENTS_MAX} segments"));
    }
    let mut found = vec![document];
    for segment in &segments {
        found = found
            .into_iter()
            .flat_map(|value| children(value, segment, purpose))
            .collect();
    }
    if found.is_empty() {
        return Err(format!("{path} does not exist"));
    }
    Ok(found)
}

/// Splits at dots that are neither escaped nor in brackets.
fn segments(path: &str) -> Vec<String> {
    let mut segments: Vec<String> = Vec::new();
    for part in path.trim_start_matches('.').split('.') {
        match segments.last_mut() {
            Some(open) if open.ends_with('\\') || (open.starts_with('[') && !open.ends_with(']')) => {
                *open = format!("{}.{part}", open.trim_end_matches('\\'));
            }
            _ => segments.push(part.to_owned()),
        }
    }
    segments
}

fn children<'a>(value: &'a mut Value, segment: &str, purpose: Purpose) -> Vec<&'a mut Value> {
    let create = purpose == Purpose::Write { create: true };
    let bracketed = segment.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let filter = bracketed.and_then(|inner| inner.split_once('='));
    let index = segment.parse::<usize>().ok();
    if create && value.is_null() {
        *value = if filter.is_some() || index.is_some() {
            json!([])
        } else {
            json!({})
        };
    }
    let name = bracketed.unwrap_or(segment);
    match (value, filter, index) {
        (Value::Object(fields), ..) => {
            if create {
                fields.entry(name).or_insert(Value::Null);
            }
            fields.get_mut(name).into_iter().collect()
        }
        (Value::Array(items), Some((key, wanted)), _) => {
            let pattern = regex_lite::Regex::new(wanted)
                .ok()
                .filter(|_| purpose != Purpose::Read);
            let fits = |item: &Value| {
                let own = if key.is_empty() { item } else { &item[key] };
                let text = show(own);
                !own.is_null()
                    && pattern
                        .as_ref()
                        .map_or(text == wanted, |pattern| pattern.is_match(&text))
            };
            if create && !items.iter().any(fits) {
                items.push(if key.is_empty() {
                    json!(wanted)
                } else {
                    json!({ key: wanted })
                });
            }
            items.iter_mut().filter(|item| fits(item)).collect()
        }
        (Value::Array(items), _, Some(index)) => {
            if create && index == items.len() {
                items.push(Value::Null);
            }
            items.get_mut(index).into_iter().collect()
        }
        (Value::Array(items), ..) if segment == "*" => items.iter_mut().collect(),
        _ => Vec::new(),
    }
}
