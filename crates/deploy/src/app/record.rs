//! [`Record`]: the Application of one installation, and the steps by which that changes it.

use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use skep_api::{
    Application, ApplicationObject, ApplicationRelease, ApplicationSpec, FromValue, Kind, ObjectKey, Time,
};
use skep_client::{
    Context, ResourceId, errors, live, reads,
    writes::{create, delete_if_present, deletion, write_options},
};
use skep_image_registry::NamedImages;
use skep_proto::Validation;

use super::{
    Content, Origin, StoredProject,
    history::{conclude, push, surplus},
    identity::ReleaseIdentity,
    store::{self, Packed},
};
use crate::{
    authority::{Consent, RecordRef, Verdict},
    redact::Redactor,
    release::is_transient,
};

/// Every method is idempotent. Where the cluster or the user's rights allow no record, the installation goes on without one:
/// the methods then do nothing.
pub(crate) struct Record<'a> {
    pub(super) ctx: &'a Context,
    pub(super) origin: Origin,
    /// As last read or written; without a uid until it exists.
    pub(super) app: Application,
    /// The other applications that the user can see.
    pub(crate) others: Vec<Application>,
    /// The applications whose pruning or removal has led to this one.
    pub(super) ancestors: Vec<ObjectKey>,
    /// True if a person removes it or an ancestor: the command's flags then count, and not the settings of its children.
    pub(super) is_removed_by_hand: bool,
    /// The records that call for its pruning: those of its release, and the lists of its ancestors.
    pub(crate) causes: Vec<RecordRef>,
    /// For deletions beyond the rights of their authors.
    pub(crate) consent: Consent,
    /// That of the release that has begun.
    number: i32,
    /// Hides its values of the site in the cause of its failure, which more users may read.
    redactor: Redactor,
    is_kept: bool,
    /// True if the installation has to fail without a record.
    is_required: bool,
}

impl<'a> Record<'a> {
    /// Finds the release's application in a namespace, and changes nothing.
    pub(crate) async fn find(
        ctx: &'a Context,
        namespace: &str,
        origin: &Origin,
        (manifests, charts): (&[Value], &[String]),
        is_required: bool,
    ) -> anyhow::Result<Self> {
        let mut record = Self {
            ctx,
            origin: origin.clone(),
            app: Application::default(),
            others: Vec::new(),
            ancestors: Vec::new(),
            is_removed_by_hand: false,
            causes: Vec::new(),
            consent: Consent::default(),
            number: 0,
            redactor: Redactor::default(),
            is_kept: true,
            is_required: is_required || origin.app.is_some(),
        };
        record.app.metadata.namespace = namespace.to_owned();
        let listed = visible(ctx, namespace).await;
        record.others = record.unless_refused(listed)?.unwrap_or_default();
        let is_near = |app: &Application| app.metadata.namespace == namespace;
        let near = Vec::from_iter(record.others.iter().filter(|app| is_near(app)));
        let name = origin.choose(&near, ReleaseIdentity { manifests, charts });
        match record
            .others
            .iter()
            .position(|app| is_near(app) && app.metadata.name == name)
        {
            Some(index) => record.app = record.others.remove(index),
            None => record.app.metadata.name = name,
        }
        Ok(record)
    }

    pub(crate) fn app(&self) -> &Application {
        &self.app
    }

    pub(crate) fn exists(&self) -> bool {
        self.is_kept && !self.app.metadata.uid.is_empty()
    }

    pub(super) fn id(&self) -> ResourceId {
        ResourceId::new(
            Kind::Application,
            &self.app.metadata.namespace,
            &self.app.metadata.name,
        )
    }

    /// The number of the release that has begun; `None` if it is not recorded.
    pub(crate) fn number(&self) -> Option<i32> {
        (self.exists() && self.number > 0).then_some(self.number)
    }

    /// Goes on with a release that has begun earlier.
    pub(crate) fn resume(&mut self, number: i32) {
        self.number = number;
    }

    /// The content of the deployed release, if it has values of the site.
    pub(crate) async fn site_values(&self) -> anyhow::Result<Option<Content>> {
        let Some(release) = self.app.spec.deployed().filter(|release| release.has_site_values) else {
            return Ok(None);
        };
        match store::read(self.ctx, &self.app, release).await {
            Err(error) if !is_transient(&error) => {
                Err(error.context("cannot read the site's values: pass them again, or pass --reset-values"))
            }
            content => content.map(Some),
        }
    }

    /// Another application that has this object.
    pub(crate) fn sharer(&self, object: &ApplicationObject) -> Option<&Application> {
        let has = |app: &&Application| {
            let spec = &app.spec;
            spec.position(object.identity())
                .is_ok_and(|index| !spec.objects[index].dropped)
        };
        self.others.iter().filter(|app| !app.is_dropped()).find(has)
    }

    /// Records the release as pending, unless it is the deployed one. `objects` name its images, and `charts` are its Helm releases
    /// with their fingerprints.
    pub(crate) async fn begin(
        &mut self,
        content: &Content,
        objects: &[Value],
        charts: &[(String, String)],
    ) -> anyhow::Result<()> {
        self.redactor = Redactor::of(content.values.values().flatten().chain([&content.variables]));
        if self.is_kept {
            let begun = self.try_to_begin(content, objects, charts).await;
            self.unless_refused(begun)?;
        }
        Ok(())
    }

    async fn try_to_begin(
        &mut self,
        content: &Content,
        objects: &[Value],
        charts: &[(String, String)],
    ) -> anyhow::Result<()> {
        let packed = Packed::of(content)?;
        let mut release = ApplicationRelease {
            method: self.origin.method,
            source: self.origin.source.clone(),
            time: Some(Time::from(jiff::Timestamp::now()).whole_secs()),
            digest: content.digest(charts),
            parts: packed.parts(),
            has_site_values: content.has_site_values(),
            images: images(objects, content.image_names()),
            ..ApplicationRelease::default()
        };
        let series = self.origin.series.clone();
        let mut is_new = false;
        self.change(|spec| {
            spec.origin.clone_from(&series);
            is_new = push(spec, &mut release);
            for (chart, _) in charts.iter().filter(|_| is_new) {
                spec.charts.retain(|listed| listed != chart);
                spec.charts.push(chart.clone());
            }
        })
        .await?;
        self.number = release.number;
        if is_new || self.lacks_content(content, &packed).await? {
            packed
                .write(self.ctx, &self.app, self.number, content.is_foreign)
                .await?;
        }
        Ok(())
    }

    /// Installing the deployed release again repairs its stored content, replaces somebody else's, and brings a stack's files up to date.
    async fn lacks_content(&mut self, content: &Content, packed: &Packed) -> anyhow::Result<bool> {
        let files = |content: &Content| content.project.as_ref().map(StoredProject::without_outlines);
        let release = self.app.spec.releases.last().context("the release is gone")?;
        match store::read(self.ctx, &self.app, release).await {
            Ok(mut stored) if content.project.is_none() || files(&stored) == files(content) => {
                stored.records.retain(|record| !record.is_pointer());
                let is_own = content.records.is_empty() && !content.is_foreign;
                if !is_own || Verdict::of(self.ctx, &stored.records, &[]).await?.is_trusted() {
                    return Ok(false);
                }
            }
            Err(error) if is_transient(&error) => return Err(error),
            _ => {}
        }
        let parts = packed.parts();
        self.change_release(|release| release.parts = parts)
            .await
            .map(|()| true)
    }

    /// Lists objects that are about to be applied.
    pub(crate) async fn claim(&mut self, objects: &[ApplicationObject]) -> anyhow::Result<()> {
        let is_listed = |object: &ApplicationObject| {
            let spec = &self.app.spec;
            spec.position(object.identity())
                .is_ok_and(|index| spec.objects[index] == *object)
        };
        if !self.exists() || objects.iter().all(is_listed) {
            return Ok(());
        }
        // The server keeps the first of two entries for one object.
        let claimed = self
            .change(|spec| drop(spec.objects.splice(..0, objects.iter().cloned())))
            .await;
        match claimed {
            Err(error) if !is_transient(&error) && !self.is_required => {
                self.ctx.warn(format_args!(
                    "{} does not list all of its objects: {}",
                    self.id(),
                    skep_client::errors::one_line(&error)
                ));
                Ok(())
            }
            claimed => claimed,
        }
    }

    /// Reads the application again.
    ///
    /// # Errors
    /// If another installation has begun meanwhile: what this one does not have is no longer unwanted.
    pub(super) async fn check_is_last(&mut self) -> anyhow::Result<()> {
        self.app = live::get_as(self.ctx, &self.id()).await?;
        self.check_was_last()
    }

    /// As [`Self::check_is_last`], if there is a record.
    pub(crate) async fn check_is_current(&mut self) -> anyhow::Result<()> {
        if self.exists() {
            self.check_is_last().await?;
        }
        Ok(())
    }

    /// As [`Self::check_is_last`], by the application as it was last read.
    fn check_was_last(&self) -> anyhow::Result<()> {
        let last = self.app.spec.releases.last().map_or(0, |release| release.number);
        ensure!(
            self.number == 0 || last == self.number,
            "release {last} of {} has begun meanwhile, and replaces release {}",
            self.app.metadata.name,
            self.number
        );
        Ok(())
    }

    /// Records how the release has ended, and deletes the releases beyond the limit. A failure does not count against a release that
    /// has been deployed before.
    ///
    /// # Errors
    /// Also if another release has begun meanwhile: the outcome is then that of the other, which must not be rolled back.
    pub(crate) async fn end(&mut self, failure: Option<&anyhow::Error>) -> anyhow::Result<()> {
        if self.number().is_none() {
            return Ok(());
        }
        let number = self.number;
        let cause = failure.map(|failure| {
            self.ctx
                .redact(&self.redactor.redact(&skep_client::errors::one_line(failure)))
        });
        let mut after = self.app.spec.clone();
        conclude(&mut after, number, cause.as_deref());
        let surplus = Vec::from_iter(surplus(&after).into_iter().cloned());
        if after == self.app.spec && surplus.is_empty() {
            return self.check_was_last();
        }
        for release in &surplus {
            store::delete(self.ctx, &self.app, release).await?;
        }
        self.change(|spec| {
            conclude(spec, number, cause.as_deref());
            spec.releases
                .retain(|release| surplus.iter().all(|old| old.number != release.number));
        })
        .await?;
        self.check_was_last()
    }

    async fn change_release(&mut self, change: impl Fn(&mut ApplicationRelease)) -> anyhow::Result<()> {
        let number = self.number;
        self.change(|spec| {
            spec.releases
                .iter_mut()
                .filter(|release| release.number == number)
                .for_each(&change);
        })
        .await
    }

    /// Creates the application if it is missing, and changes its spec.
    pub(super) async fn change(
        &mut self,
        mut change: impl FnMut(&mut ApplicationSpec),
    ) -> anyhow::Result<()> {
        let ctx = self.ctx;
        let id = self.id();
        if self.app.metadata.uid.is_empty() && reads::find(ctx, &id).await?.is_none() {
            let mut spec = ApplicationSpec::default();
            change(&mut spec);
            let metadata = json!({ "name": id.name, "namespace": id.namespace });
            let document = json!({ "apiVersion": id.kind.api_version(), "kind": "Application", "metadata": metadata, "spec": spec });
            let written = create(ctx, document, write_options(Validation::Strict, false)).await?;
            self.app = live::typed(written.object)?;
            return Ok(());
        }
        let edit = |document: &mut Value| {
            let before = ApplicationSpec::from_value(document["spec"].clone())?;
            let mut spec = before.clone();
            change(&mut spec);
            // By merge patch, so that the fields of a newer server stay; those that are gone become `null`.
            let old = json!(before);
            let mut fields = json!(spec);
            for name in old.as_object().into_iter().flat_map(|old| old.keys()) {
                fields[name] = fields[name].take();
            }
            // The patch would remove each `null` among a chart's values.
            if spec.source == before.source {
                fields.as_object_mut().and_then(|fields| fields.remove("source"));
            }
            document["spec"] = skep_api::merge::merge_patch(&document["spec"], &fields);
            Ok(())
        };
        live::edit(ctx, &id, edit).await?;
        self.app = live::get_as(ctx, &id).await?;
        Ok(())
    }

    /// `None`, with a warning, if the record has to be given up.
    pub(super) fn unless_refused<T>(&mut self, result: anyhow::Result<T>) -> anyhow::Result<Option<T>> {
        match result {
            Err(error) if is_transient(&error) => Err(error),
            Err(error) if self.is_required => Err(error.context("cannot record the application")),
            Err(error) => {
                self.is_kept = false;
                self.ctx.warn(format_args!(
                    "no application records this release, so `skep app` does not know it: {}",
                    skep_client::errors::one_line(&error)
                ));
                Ok(None)
            }
            Ok(value) => Ok(Some(value)),
        }
    }

    pub(super) fn is_kept(&self) -> bool {
        self.is_kept
    }
}

/// The applications of all namespaces, or else those of one.
pub(crate) async fn visible(ctx: &Context, namespace: &str) -> anyhow::Result<Vec<Application>> {
    match errors::if_permitted(live::list_as(ctx, "", "").await)? {
        Some(all) => Ok(all),
        None => live::list_as(ctx, namespace, "").await,
    }
}

pub(super) fn images(objects: &[Value], more: Vec<String>) -> Vec<String> {
    let mut named = NamedImages::default();
    objects.iter().for_each(|object| named.search(object));
    let names = more.into_iter().chain(named.required);
    let references = names.filter_map(|name| name.parse::<skep_image_registry::Reference>().ok());
    Vec::from_iter(BTreeSet::from_iter(
        references.map(|reference| reference.familiar()),
    ))
}

/// Deletes the record of a stack, if the user can see one, and returns its id. A dry run only looks for it.
pub(crate) async fn forget(ctx: &Context, stack: &str, dry_run: bool) -> anyhow::Result<Option<ResourceId>> {
    let apps: Vec<Application> = live::list_as(ctx, stack, "").await.unwrap_or_default();
    let Some(app) = apps
        .iter()
        .find(|app| app.spec.origin == Origin::stack(stack).series)
    else {
        return Ok(None);
    };
    let id = ResourceId::new(Kind::Application, stack, &app.metadata.name);
    if !dry_run {
        delete_if_present(ctx, deletion(&id)).await?;
    }
    Ok(Some(id))
}
