//! The transformers of one kustomization, in kustomize's order.

use serde_json::Value;
use skep_api::Kind;

use crate::{
    Step,
    directory::Directory,
    each, fields,
    kustomization::{Image, Kustomization, Labels, Replicas},
    labels, patch, replace,
    resource::Resource,
    select::anchored,
};

pub(crate) fn transform(file: &Kustomization, directory: &Directory, resources: &mut Vec<Resource>) -> Step {
    each("patchesStrategicMerge", &file.patches_strategic_merge, |entry| {
        patch::apply(&patch::legacy(entry), directory, resources)
    })?;
    each("patches", &file.patches, |one| {
        patch::apply(one, directory, resources)
    })?;
    let common = Labels {
        pairs: file.common_labels.clone(),
        include_selectors: true,
        include_templates: true,
        fields: Vec::new(),
    };
    for resource in resources.iter_mut() {
        if !file.namespace.is_empty() {
            set_namespace(resource, &file.namespace);
        }
        if !matches!(
            resource.kind(),
            "Namespace" | "CustomResourceDefinition" | "APIService"
        ) {
            resource.rename(
                "name",
                &format!("{}{}{}", file.name_prefix, resource.name(), file.name_suffix),
            );
        }
        for one in file.labels.iter().chain([&common]) {
            labels::label(resource, one);
        }
        labels::annotate(resource, &file.common_annotations);
    }
    each("patchesJson6902", &file.patches_json6902, |one| {
        patch::apply(one, directory, resources)
    })?;
    each("replicas", &file.replicas, |one| set_replicas(one, resources))?;
    each("images", &file.images, |one| set_image(one, resources))?;
    each("replacements", &file.replacements, |one| {
        replace::apply(one, directory, resources)
    })
}

fn set_namespace(resource: &mut Resource, namespace: &str) {
    if resource.is_namespaced() {
        resource.rename("namespace", namespace);
    }
    match resource.built_in() {
        Some(Kind::Namespace) => resource.rename("name", namespace),
        // Other subjects follow their ServiceAccounts, as references.
        Some(Kind::RoleBinding | Kind::ClusterRoleBinding) => {
            fields::visit(&mut resource.document, "subjects", &mut |subject| {
                if subject["name"] == "default" {
                    subject["namespace"] = namespace.into();
                }
            });
        }
        Some(Kind::CustomResourceDefinition) => {
            let path = "spec.conversion.webhook.clientConfig.service.namespace";
            fields::visit(&mut resource.document, path, &mut |field| {
                *field = namespace.into();
            });
        }
        _ => {}
    }
}

fn set_replicas(replicas: &Replicas, resources: &mut [Resource]) -> Step {
    let is_meant = |resource: &Resource| {
        matches!(
            resource.kind(),
            "Deployment" | "ReplicaSet" | "ReplicationController" | "StatefulSet"
        ) && resource.keys().any(|(_, name)| name == replicas.name)
    };
    if !resources.iter().any(is_meant) {
        return Err(format!(
            "no Deployment, ReplicaSet or StatefulSet is called `{}`",
            replicas.name
        ));
    }
    let workloads = resources.iter_mut().filter(|resource| is_meant(resource));
    for spec in workloads.filter_map(|resource| fields::mapping(&mut resource.document, "spec")) {
        spec.insert("replicas".to_owned(), replicas.count.into());
    }
    Ok(())
}

fn set_image(image: &Image, resources: &mut [Resource]) -> Step {
    if image.name.is_empty() {
        return Err("name: is missing".to_owned());
    }
    let named = anchored(&format!("(?:{})(:[^/@]*)?(@.*)?", image.name))?;
    for resource in resources
        .iter_mut()
        .filter(|one| one.kind() != "CustomResourceDefinition")
    {
        visit_images(&mut resource.document, &mut |field| {
            if named.is_match(fields::text(field)) {
                *field = changed(fields::text(field), image).into();
            }
        });
    }
    Ok(())
}

/// Visits the images of containers at any depth, so also those in custom objects.
fn visit_images(value: &mut Value, visitor: &mut dyn FnMut(&mut Value)) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| visit_images(item, visitor)),
        Value::Object(entries) => {
            for (name, field) in entries {
                match name.as_str() {
                    "containers" | "initContainers" => fields::visit(field, "image", visitor),
                    _ => visit_images(field, visitor),
                }
            }
        }
        _ => {}
    }
}

fn changed(reference: &str, image: &Image) -> String {
    // A colon before the last slash belongs to the registry's port.
    let last = reference.rfind('/').unwrap_or(0);
    let end = reference[last..]
        .find([':', '@'])
        .map_or(reference.len(), |at| last + at);
    let (name, version) = reference.split_at(end);
    let name = if image.new_name.is_empty() {
        name
    } else {
        &image.new_name
    };
    match (image.new_tag.as_str(), image.digest.as_str()) {
        ("", "") => format!("{name}{version}"),
        (tag, "") => format!("{name}:{tag}"),
        ("", digest) => format!("{name}@{digest}"),
        (tag, digest) => format!("{name}:{tag}@{digest}"),
    }
}
