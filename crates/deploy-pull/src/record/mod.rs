//! Follows the Applications of a bundle to all that they pull, and writes that as a snapshot.
//!
//! The snapshot has the files as they were fetched. They are rendered here only to find their bases, charts, images and further
//! Applications, so no value of the site and nothing decrypted gets into it.

mod preview;
mod site;

use std::{collections::BTreeSet, path::PathBuf};

use anyhow::{Context as _, ensure};
use serde_json::Value;
use skep_api::{Application, ApplicationSource, Kind, Object, ObjectKey, Resource};
use skep_client::Context;
use skep_deploy::{
    bundle::{Inventory, create::Sources},
    chart::{helm::Helm, private_directory},
};
use skep_deploy_bundle::{Preview, Rendered};
use skep_deploy_pull_plan::PullSpec;
use skep_image_registry::NamedImages;

use self::site::Site;
use crate::source::{
    Fetcher, Store,
    snapshot::{self, SnapshotWriter, takes_snapshot},
};

/// Ends a source that makes ever new Applications.
const APPLICATIONS_MAX: usize = 2000;

struct Recorder<'a> {
    ctx: &'a Context,
    helm: Option<&'a Helm>,
    directory: PathBuf,
    store: Store,
    writer: SnapshotWriter,
    site: Site,
    seen: BTreeSet<ObjectKey>,
    pending: Vec<Pending>,
    /// Those of all sources.
    objects: Vec<Value>,
    inventory: Inventory,
    preview: Preview,
    dependencies: BTreeSet<ObjectKey>,
    decrypts: bool,
}

struct Pending {
    key: ObjectKey,
    source: ApplicationSource,
    /// True if it has the annotation `skep.io/images`.
    declares_images: bool,
    has_failed: bool,
}

/// Records the sources of the Applications among a bundle's manifests, and has these name the snapshot. `site_objects` are the
/// ConfigMaps, Secrets and definitions that a site would have.
///
/// # Errors
/// If there is no such Application, or a source cannot be fetched or rendered.
pub async fn record_sources(
    manifests: &mut [Value],
    site_objects: &[Value],
    helm: Option<&Helm>,
    ctx: &Context,
) -> anyhow::Result<Sources> {
    ensure!(
        manifests.iter().any(takes_snapshot),
        "--sources needs an Application with git, oci or chart among the manifests: `skep app add --dry-run` prints one"
    );
    // The snapshot is recorded for namespaces, so the installing command must not choose another.
    for manifest in &mut *manifests {
        if Object::kind_of(manifest).is_ok_and(Kind::namespaced)
            && manifest["metadata"]["namespace"].is_null()
        {
            manifest["metadata"]["namespace"] = ctx.namespace().into();
        }
    }
    let scratch = private_directory()?;
    let [directory, layout] = ["work", "sources"].map(|name| scratch.path().join(name));
    std::fs::create_dir(&directory)?;
    let mut recorder = Recorder {
        ctx,
        helm,
        store: Store::open(&directory, "", "")?,
        directory,
        writer: SnapshotWriter::new(layout.clone(), manifests, ctx.namespace())?,
        site: Site::new(site_objects, ctx.namespace()).context("--site-objects")?,
        seen: BTreeSet::new(),
        pending: Vec::new(),
        objects: Vec::new(),
        inventory: Inventory::default(),
        preview: Preview::default(),
        dependencies: BTreeSet::new(),
        decrypts: false,
    };
    recorder.learn(manifests.to_vec(), ctx.namespace())?;
    while let Some(app) = recorder.next() {
        Box::pin(recorder.visit(app)).await?;
    }
    for key in recorder.dependencies.difference(&recorder.seen) {
        ctx.warn(format_args!(
            "dependsOn names the application {key}, which is not among the sources: the site has to have it"
        ));
    }
    let snapshot = recorder.writer.finish()?;
    snapshot::hand_down(&snapshot.to_string(), manifests);
    Ok(Sources {
        snapshot,
        layout,
        objects: recorder.objects,
        inventory: recorder.inventory,
        preview: recorder.preview,
        decrypts: recorder.decrypts,
        scratch,
    })
}

impl Recorder<'_> {
    /// An application waits for the others if they may bring its dependencies, variables or definitions.
    fn next(&mut self) -> Option<Pending> {
        let waiting = BTreeSet::from_iter(self.pending.iter().map(|app| &app.key));
        let rank = |Pending {
                        key,
                        source,
                        has_failed,
                        ..
                    }: &Pending| {
            let waits = source
                .depends_on
                .iter()
                .any(|other| waiting.contains(&other.key(&key.namespace)));
            (
                *has_failed,
                waits,
                self.site.missing(source, &key.namespace).len(),
            )
        };
        let index = (0..self.pending.len()).min_by_key(|index| rank(&self.pending[*index]))?;
        Some(self.pending.remove(index))
    }

    async fn visit(&mut self, app: Pending) -> anyhow::Result<()> {
        let namespace = &app.key.namespace;
        let mut title = format!("the application {} in {namespace}", app.key.name);
        let missing = self.site.missing(&app.source, namespace);
        if !missing.is_empty() {
            title += &format!(" (without {}: see --site-objects)", missing.join(", "));
        }
        self.ctx.note(format_args!("Fetching {title}"));
        match self.record(&app).await {
            Err(_) if !app.has_failed && !self.pending.is_empty() => {
                self.pending.push(Pending {
                    has_failed: true,
                    ..app
                });
                Ok(())
            }
            objects => objects
                .and_then(|objects| self.learn(objects, app.source.namespace_or(namespace)))
                .context(title),
        }
    }

    /// Returns the application's objects.
    async fn record(&mut self, app: &Pending) -> anyhow::Result<Vec<Value>> {
        let mut spec = PullSpec {
            namespace: app.key.namespace.clone(),
            name: app.key.name.clone(),
            source: app.source.clone(),
            allowed_sources: vec!["*".to_owned()],
            directory: self.directory.clone(),
            ..PullSpec::default()
        };
        spec.source.snapshot.clear();
        self.site.resolve(&mut spec)?;
        let fetcher = Fetcher::new(&spec, &self.store, None);
        let found =
            preview::objects(&fetcher, self.helm, &self.site.api_versions, app.declares_images).await?;
        if let Some(objects) = &found {
            ensure!(
                !objects
                    .iter()
                    .all(|object| self.writer.is_bundled(object, &spec.namespace)),
                "it has no objects besides the bundle's manifests: of a root's own directory, bundle only the root and its account"
            );
        }
        for (key, entry) in fetcher.used.take() {
            self.writer.add(&spec.namespace, key, entry)?;
        }
        self.decrypts |= !app.source.decryption_secret_name.is_empty();
        self.preview.applications.push(Rendered {
            key: app.key.clone(),
            namespace: app.source.namespace_or(&spec.namespace).to_owned(),
            account: app.source.service_account_name.clone(),
            objects: found
                .as_deref()
                .and_then(|objects| preview::for_rehearsal(&spec, objects)),
        });
        let objects = found.unwrap_or_default();
        self.inventory
            .add(&app.key, &objects, app.source.namespace_or(&spec.namespace));
        Ok(objects)
    }

    fn learn(&mut self, objects: Vec<Value>, namespace: &str) -> anyhow::Result<()> {
        for mut object in objects {
            // One that is encrypted, or still has a variable in it, stays unknown.
            self.site.add(&object, namespace).ok();
            if takes_snapshot(&object) {
                self.enqueue(&object, namespace)?;
                // The search for images would mistake an Application's Helm values for containers.
                object["spec"].take();
            }
            self.objects.push(object);
        }
        Ok(())
    }

    fn enqueue(&mut self, object: &Value, namespace: &str) -> anyhow::Result<()> {
        let decoded = site::decode(object, namespace)?;
        let app = Application::from_object(&decoded).context("it is no Application")?;
        if self.seen.insert(app.key()) {
            ensure!(
                self.seen.len() <= APPLICATIONS_MAX,
                "there are more than {APPLICATIONS_MAX} applications"
            );
            self.dependencies.extend(app.dependencies());
            self.pending.push(Pending {
                key: app.key(),
                source: app.spec.source.clone().unwrap_or_default(),
                declares_images: app.metadata.annotations.contains_key(NamedImages::ANNOTATION),
                has_failed: false,
            });
        }
        Ok(())
    }
}
