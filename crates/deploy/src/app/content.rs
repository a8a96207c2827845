//! [`Content`]: everything of a release but its images' layers, and the site's patches on its manifests.

use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use base64::{Engine, prelude::BASE64_STANDARD};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_api::{
    Object, merge,
    stack::{IMAGE_PINS, ImagePin},
    yaml,
};
use skep_client::{Context, text::read_text};
use skep_deploy_bundle::{Bundle, Chart, MANIFESTS};
use skep_deploy_render::{object_name, refuse_bare_ciphertext, refuse_bare_ciphertext_in};
use skep_image_registry::{Reference, digest_of};

use super::project::StoredProject;
use crate::authority::RecordRef;

/// The content that is needed to apply a release again. Its JSON is stored in the cluster, so later programs have to read it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Content {
    /// Without the patches.
    pub manifests: Vec<Value>,
    /// In the order of installation.
    pub charts: Vec<Chart>,
    /// The files of the charts in base64, by their names in a bundle.
    files: BTreeMap<String, String>,
    /// The digests of a bundle's images, by name.
    pub images: BTreeMap<String, String>,
    /// The texts of the site's values files, by Helm release.
    pub values: BTreeMap<String, Vec<String>>,
    /// The site's partial objects, which are merged into the manifests.
    pub patches: Vec<Value>,
    /// The text of the site's variables for a Compose file.
    pub variables: String,
    /// The files of a stack. They are not part of the digest: a changed comment makes no new release.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub project: Option<StoredProject>,
    /// True if fields that people add to the objects are drift. Releases of skep 0.19 lack it, so that an upgrade changes no object.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub forbids_additions: bool,
    /// The records that it was read from; none for content that the user has brought.
    #[serde(skip)]
    pub(crate) records: Vec<RecordRef>,
    /// True if it has parts by somebody who may do less than the user. It is then stored without an author.
    #[serde(skip)]
    pub(crate) is_foreign: bool,
}

impl Content {
    /// Plain manifests.
    pub fn of_manifests(manifests: Vec<Value>) -> Self {
        Self {
            manifests,
            ..Self::default()
        }
    }

    /// # Errors
    /// If a file of the bundle is damaged.
    pub(crate) fn of_bundle(bundle: &Bundle) -> anyhow::Result<Self> {
        let contents = bundle.contents();
        let mut content = Self::of_manifests(bundle.json(MANIFESTS)?);
        for chart in &contents.charts {
            for name in [chart.package_file(), chart.rendered_file()]
                .into_iter()
                .chain(chart.values_files())
            {
                content.add_file(&name, &bundle.file(&name)?);
            }
        }
        content.charts.clone_from(&contents.charts);
        let images = contents.images.iter();
        content.images = images
            .map(|image| (image.name.to_string(), image.digest.to_string()))
            .collect();
        Ok(content)
    }

    /// Adds a file of a chart.
    pub fn add_file(&mut self, name: &str, bytes: &[u8]) {
        self.files.insert(name.to_owned(), BASE64_STANDARD.encode(bytes));
    }

    pub(crate) fn file(&self, name: &str) -> anyhow::Result<Vec<u8>> {
        let text = self
            .files
            .get(name)
            .with_context(|| format!("the release lacks {name}"))?;
        Ok(BASE64_STANDARD.decode(text)?)
    }

    /// A chart's objects as they were rendered without a cluster.
    pub(crate) fn rendered(&self, chart: &Chart) -> anyhow::Result<Vec<Value>> {
        Ok(yaml::chart_documents(&String::from_utf8(
            self.file(&chart.rendered_file())?,
        )?)?)
    }

    pub(crate) fn to_json(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("all keys are strings")
    }

    /// Packages and rendered charts differ from one bundle to the next, also for the same chart: their names and fingerprints stand for them.
    pub(crate) fn digest(&self, charts: &[(String, String)]) -> String {
        let charts = Vec::from_iter(
            charts
                .iter()
                .map(|(chart, fingerprint)| format!("{chart} {fingerprint}")),
        );
        let digest_input =
            serde_json::json!([self.manifests, self.images, self.patches, self.variables, charts]);
        digest_of(digest_input.to_string().as_bytes()).to_string()
    }

    /// A bundle's images by their names, and by their digests: a later bundle may move a tag. Also the digests that a stack has pinned.
    pub(crate) fn image_names(&self) -> Vec<String> {
        let by_digest = |name: &str, digest: &str| {
            Some(
                name.parse::<Reference>()
                    .ok()?
                    .at(digest.parse().ok()?)
                    .to_string(),
            )
        };
        let both = self
            .images
            .iter()
            .flat_map(|(name, digest)| [Some(name.clone()), by_digest(name, digest)]);
        let holders = self
            .manifests
            .iter()
            .flat_map(|object| [object, &object["spec"]["template"]]);
        let pins = holders
            .filter_map(|holder| holder["metadata"]["annotations"][IMAGE_PINS].as_str())
            .flat_map(ImagePin::parse_all)
            .map(|(_, pin)| Some(pin.reference()?.to_string()));
        both.chain(pins).flatten().collect()
    }

    pub(crate) fn has_site_values(&self) -> bool {
        !self.patches.is_empty() || !self.variables.is_empty()
    }

    /// The manifests with the site's patches. A patch without a target is an error if it `is_new`, and else a warning.
    pub(crate) fn patched(
        &self,
        ctx: &Context,
        is_new: impl Fn(&Value) -> bool,
    ) -> anyhow::Result<Vec<Value>> {
        let mut manifests = self.manifests.clone();
        for patch in &self.patches {
            let name = object_name(patch);
            if !apply_patch(&mut manifests, patch, ctx.namespace())
                .with_context(|| format!("the patch for {name}"))?
            {
                ensure!(
                    !is_new(patch),
                    "the patch for {name} matches no manifest: check its kind, name and namespace; the objects of charts take values"
                );
                ctx.warn(format_args!(
                    "the site's patch for {name} matches no manifest of this release"
                ));
            }
        }
        Ok(manifests)
    }

    /// Fails if an object, a patch or a value of the site is encrypted with SOPS.
    pub(crate) fn refuse_bare_ciphertext(&self) -> anyhow::Result<()> {
        refuse_bare_ciphertext_in(&self.manifests)?;
        refuse_bare_ciphertext_in(&self.patches).context("the site's patches")?;
        for chart in &self.charts {
            refuse_bare_ciphertext_in(&self.rendered(chart)?)?;
        }
        refuse_bare_ciphertext("the site's values", &serde_json::json!(self.values))
    }
}

/// The partial objects in these files.
///
/// # Errors
/// If a file cannot be read, or an object lacks its kind or name.
pub fn read_patches(files: &[String]) -> anyhow::Result<Vec<Value>> {
    let mut patches = Vec::new();
    for file in files {
        let documents = yaml::manifests(&read_text(file.as_ref())?).with_context(|| file.clone())?;
        ensure!(
            !documents.is_empty(),
            "{file} has no patch: --reset-values forgets the remembered ones"
        );
        patches.extend(check_patches(file, documents)?);
    }
    Ok(patches)
}

/// Returns the documents of a file with patches.
///
/// # Errors
/// If one lacks its kind or name.
pub fn check_patches(file: &str, documents: Vec<Value>) -> anyhow::Result<Vec<Value>> {
    ensure!(
        documents
            .iter()
            .all(|patch| patch["kind"].is_string() && patch["metadata"]["name"].is_string()),
        "{file}: a patch needs the kind and the metadata.name of its object"
    );
    Ok(documents)
}

/// As `kubectl patch`: a strategic merge for built-in kinds, else a JSON merge. False if nothing matches.
fn apply_patch(manifests: &mut Vec<Value>, patch: &Value, namespace: &str) -> anyhow::Result<bool> {
    let group = |object: &Value| {
        let version = object["apiVersion"].as_str()?;
        Some(version.rsplit_once('/').map_or("", |(group, _)| group).to_owned())
    };
    let matches = |object: &Value| {
        let wanted = &patch["metadata"];
        let own = &object["metadata"];
        let own_namespace = own["namespace"].as_str().unwrap_or(namespace);
        patch["kind"] == object["kind"]
            && wanted["name"] == own["name"]
            && wanted["namespace"]
                .as_str()
                .is_none_or(|wanted| wanted == own_namespace)
            && group(patch).is_none_or(|wanted| group(object) == Some(wanted))
    };
    let is_matched = manifests.iter().any(matches);
    if patch["$patch"] == "delete" {
        manifests.retain(|object| !matches(object));
        return Ok(is_matched);
    }
    // The manifest's version stays, also when a later release changes it.
    let mut fields = patch.clone();
    fields
        .as_object_mut()
        .and_then(|fields| fields.remove("apiVersion"));
    for object in manifests.iter_mut().filter(|object| matches(object)) {
        *object = match Object::kind_of(object) {
            Ok(kind) if !kind.is_custom() && group(object).as_deref() == Some(kind.group()) => {
                merge::strategic(object, &fields, kind)?
            }
            _ => merge::merge_patch(object, &fields),
        };
    }
    Ok(is_matched)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn patched(manifests: &str, patch: &str) -> Option<Value> {
        let mut manifests = yaml::manifests(manifests).unwrap();
        let patch = yaml::manifests(patch).unwrap().remove(0);
        apply_patch(&mut manifests, &patch, "shop")
            .unwrap()
            .then(|| manifests.into())
    }

    #[test]
    fn lists_of_built_in_kinds_merge_by_key_and_those_of_custom_kinds_are_replaced() {
        let list = "spec: {containers: [{name: a, image: x}, {name: b}]}";
        let change = "spec: {containers: [{name: a, image: z}]}";
        let containers = |version: &str| {
            let manifest = format!("{{apiVersion: {version}, kind: Pod, metadata: {{name: p}}, {list}}}");
            patched(
                &manifest,
                &format!("{{kind: Pod, metadata: {{name: p}}, {change}}}"),
            )
            .unwrap()[0]["spec"]["containers"]
                .take()
        };
        assert_eq!(
            containers("v1"),
            json!([{"name": "a", "image": "z"}, {"name": "b"}])
        );
        assert_eq!(containers("example.com/v1"), json!([{"name": "a", "image": "z"}]));
    }

    #[test]
    fn a_patch_matches_by_the_group_and_namespace_that_it_states() {
        let map = "{apiVersion: v1, kind: ConfigMap, metadata: {name: m}}";
        let deleting = |head: &str| patched(map, &format!("{{kind: ConfigMap, $patch: delete, {head}}}"));
        assert_eq!(deleting("metadata: {name: m, namespace: shop}"), Some(json!([])));
        assert_eq!(deleting("metadata: {name: m, namespace: bank}"), None);
        assert_eq!(deleting("metadata: {name: m}, apiVersion: example.com/v1"), None);
    }
}
