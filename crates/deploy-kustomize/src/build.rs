//! Collects the resources of a kustomization and of those that it includes.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use serde_json::{Value, json};
use skep_api::Kind;

use crate::{
    BuildError, LIMIT, Step, directory::Directory, each, fields, generate, kustomization::Kustomization,
    references, resource::Resource, transform::transform,
};

/// The most kustomizations in one build; each inclusion counts.
const LAYERS_MAX: usize = 2000;

/// The longest chain of inclusions.
const DEPTH_MAX: usize = 64;

/// The most objects of one kustomization.
const RESOURCES_MAX: usize = 50_000;

/// Marks resources that only serve the build, such as sources of replacements.
const LOCAL_CONFIG: &str = "config.kubernetes.io/local-config";

/// Builds the kustomization in a directory.
///
/// # Errors
/// Names the file and the field of the first problem.
pub fn build(directory: &Path) -> Result<Vec<Value>, BuildError> {
    build_within(directory, Path::new("/"))
}

/// As [`build`], for files that are not trusted: no kustomization outside `boundary` is included.
///
/// # Errors
/// As [`build`].
pub fn build_within(directory: &Path, boundary: &Path) -> Result<Vec<Value>, BuildError> {
    let directory = Directory::open(directory)?;
    let mut resources = Vec::new();
    let mut builder = Builder {
        boundary: boundary
            .canonicalize()
            .map_err(|error| directory.error(error.to_string()))?,
        ..Builder::default()
    };
    builder.layer(&directory, "Kustomization", &mut resources)?;
    for resource in resources.iter_mut().filter(|resource| resource.hashed) {
        resource.rename(
            "name",
            &format!("{}-{}", resource.name(), generate::hash(&resource.document)),
        );
    }
    for resource in &mut resources {
        if let Some(kind) = resource.built_in() {
            fields::restore_booleans(&mut resource.document, kind, &[]);
        }
    }
    let mut documents = references::resolve(&resources).map_err(|problem| directory.error(problem))?;
    documents.retain(|document| {
        document["metadata"]["annotations"]
            .get(LOCAL_CONFIG)
            .is_none_or(|local| local == "false")
    });
    for metadata in documents
        .iter_mut()
        .filter_map(|document| document["metadata"].as_object_mut())
    {
        metadata.retain(|name, field| name != "annotations" || *field != json!({}));
    }
    Ok(documents)
}

#[derive(Default)]
struct Builder {
    /// Canonical.
    boundary: PathBuf,
    /// The directories that are being built, outermost first.
    stack: Vec<PathBuf>,
    layers: usize,
}

impl Builder {
    /// Runs one kustomization. `resources` is empty, except for a component, which works on those of its parent.
    fn layer(
        &mut self,
        directory: &Directory,
        kind: &str,
        resources: &mut Vec<Resource>,
    ) -> Result<(), BuildError> {
        let here = |problem| directory.error(problem);
        let file = self.enter(directory, kind).map_err(here)?;
        let number = self.layers;
        for entry in file.resources.iter().chain(&file.bases) {
            resources.extend(self.include(directory, entry)?);
            if resources.len() > RESOURCES_MAX {
                return Err(here(format!("{LIMIT} {RESOURCES_MAX} objects")));
            }
        }
        run_generators(&file, directory, resources).map_err(here)?;
        for entry in &file.components {
            self.layer(
                &Directory::open(&directory.root.join(entry))?,
                "Component",
                resources,
            )?;
        }
        transform(&file, directory, resources).map_err(here)?;
        check_unique(resources).map_err(here)?;
        for resource in resources {
            resource.layers.push(number);
        }
        self.stack.pop();
        Ok(())
    }

    fn enter(&mut self, directory: &Directory, kind: &str) -> Step<Kustomization> {
        if !directory.root.starts_with(&self.boundary) {
            return Err("lies outside the source".to_owned());
        }
        if self.stack.contains(&directory.root) {
            return Err("includes itself, directly or through other kustomizations".to_owned());
        }
        self.stack.push(directory.root.clone());
        self.layers += 1;
        if self.layers > LAYERS_MAX || self.stack.len() > DEPTH_MAX {
            return Err(format!("{LIMIT} {LAYERS_MAX} kustomizations, {DEPTH_MAX} deep"));
        }
        let file = Kustomization::parse(directory.documents(directory.file_name)?)?;
        let stated = if file.kind.is_empty() {
            "Kustomization"
        } else {
            &file.kind
        };
        if stated != kind {
            return Err(format!(
                "kind: is {stated}, should be {kind}: `resources` lists Kustomizations, `components` Components"
            ));
        }
        Ok(file)
    }

    /// The resources of a file, or of a directory with a kustomization.
    fn include(&mut self, directory: &Directory, entry: &str) -> Result<Vec<Resource>, BuildError> {
        let path = directory.root.join(entry);
        if path.is_dir() {
            let mut resources = Vec::new();
            self.layer(&Directory::open(&path)?, "Kustomization", &mut resources)?;
            return Ok(resources);
        }
        let documents = directory
            .objects(entry)
            .map_err(|problem| directory.error(format!("resources: {problem}")))?;
        let resources: Step<_> = documents.into_iter().map(Resource::new).collect();
        resources.map_err(|problem| directory.error(format!("resources: {entry}: {problem}")))
    }
}

fn run_generators(file: &Kustomization, directory: &Directory, resources: &mut Vec<Resource>) -> Step {
    for (field, kind, generators) in [
        ("configMapGenerator", Kind::ConfigMap, &file.config_map_generator),
        ("secretGenerator", Kind::Secret, &file.secret_generator),
    ] {
        each(field, generators, |one| {
            generate::generate(kind, one, &file.generator_options, directory, resources)
        })?;
    }
    Ok(())
}

fn check_unique(resources: &[Resource]) -> Step {
    let mut seen = BTreeSet::new();
    for one in resources {
        if !seen.insert((one.group_version(), one.kind(), one.namespace(), one.name())) {
            return Err(format!(
                "resources: {one} appears more than once; `patches` changes an included object"
            ));
        }
    }
    Ok(())
}
