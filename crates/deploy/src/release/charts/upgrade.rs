//! Installs and upgrades a release's charts with Helm, also after an attempt that was cut off.

use anyhow::{Context as _, bail};
use serde_json::json;
use skep_client::{
    live,
    writes::{delete_if_present, deletion},
};
use skep_deploy_plan::{Detail, Reuse};
use skep_image_registry::NamedImages;

use super::ChartRelease;
use crate::{
    authority::{HelmVerb, check_helm, disown_last_revision},
    chart::{
        claims::{DataHolders, Operation},
        helm::{UNLIMITED, capture},
    },
    release::{
        delays, failed_hooks,
        helm_record::{LABEL, Record},
        session::{Session, lacks_namespace},
        values::SiteValues,
    },
};

impl ChartRelease {
    /// The site's values are remembered once they have worked.
    pub(in crate::release) async fn deploy(
        &self,
        session: &Session<'_>,
        is_foreign: bool,
    ) -> anyhow::Result<()> {
        // Again, as the chart may render differently now that the bundle's manifests are applied.
        self.check_claims(session).await?;
        let has_rolled_back = self.roll_back_revision(session).await?;
        self.undo_other_attempt(session).await?;
        // Only a Helm that has run as the record's author shows that the author may write in the chart's namespace.
        if (has_rolled_back || !self.upgrade(session).await?) && !self.is_run_as_user() {
            return Ok(());
        }
        self.declare_images(session).await?;
        if self.are_remembered {
            return Ok(());
        }
        SiteValues::of(&self.namespace, &self.chart.release)
            .write(session.ctx, &self.values, is_foreign)
            .await
    }

    /// Lists the chart's images on Helm's record, so that those of hooks and tests count as in use although no object names them.
    async fn declare_images(&self, session: &Session<'_>) -> anyhow::Result<()> {
        let mut named = NamedImages::default();
        self.objects(session)
            .await?
            .iter()
            .for_each(|object| named.search(object));
        let Some(record) = self
            .last_record(session)
            .await?
            .filter(|_| !named.required.is_empty())
        else {
            return Ok(());
        };
        let annotations = json!({ NamedImages::ANNOTATION: Vec::from_iter(named.required).join(", ") });
        let patch = json!({ "metadata": { "annotations": annotations } });
        live::merge(session.ctx, &record.id, "", patch).await.map(drop)
    }

    /// Returns to the deployed revision after another bundle's upgrade that was cut off, or that has failed and is to be taken back.
    /// An upgrade starts from that revision, and would leave the attempt's additions in place.
    async fn undo_other_attempt(&self, session: &Session<'_>) -> anyhow::Result<()> {
        let name = &self.chart.release;
        let records = self.records(session).await?;
        let Some(last) = records.last().filter(|last| !self.is_abandoned(last)) else {
            return Ok(());
        };
        let deployed = records.iter().rev().find(|record| record.status == "deployed");
        let is_pending = last.status.starts_with("pending-");
        let is_own = last.fingerprint.is_some() || last.is_labelled && last.status == "pending-rollback";
        let goes_back = last.status == "failed"
            && !self.has_made(last)
            && deployed.is_some_and(|deployed| self.has_made(deployed));
        let Some(target) = deployed.filter(|_| is_own && (is_pending || goes_back)) else {
            if is_pending && is_own {
                return self.delete(session, last).await;
            }
            if is_pending {
                bail!(
                    "revision {} of the release {name} is {}, and not a bundle's: if no Helm is at work, run `skep chart rollback {name} -n {}`",
                    last.revision,
                    last.status,
                    self.namespace
                );
            }
            return Ok(());
        };
        session.print_line(&format!(
            "taking back the unfinished revision {} of release {name}",
            last.revision
        ))?;
        self.helm_rollback(session, target, &["--no-hooks".to_owned()])
            .await
    }

    /// For a rollback: has Helm return to its newest revision with this chart and these values, which runs only the hooks for
    /// rollbacks. False if there is none, or if it is the deployed one.
    async fn roll_back_revision(&self, session: &Session<'_>) -> anyhow::Result<bool> {
        if self.reuse != Reuse::RollBack {
            return Ok(false);
        }
        let records = self.records(session).await?;
        let has_worked =
            |record: &&Record| self.has_made(record) && ["deployed", "superseded"].contains(&&*record.status);
        let Some((target, last)) = records.iter().rfind(has_worked).zip(records.last()) else {
            return Ok(false);
        };
        if self.is_deployed(last) || last.status.starts_with("pending-") {
            return Ok(false);
        }
        let name = &self.chart.release;
        session.print_line(&format!(
            "rolling release {name} back to revision {}",
            target.revision
        ))?;
        self.definitions(session).await?.apply(session, false).await?;
        self.helm_rollback(session, target, &wait_flags(session)).await?;
        // Helm copies the label, which counts only with the revision's own number.
        if let Some(new) = self
            .last_record(session)
            .await?
            .filter(|new| new.revision == last.revision + 1)
        {
            let patch = json!({ "metadata": { "labels": { LABEL: format!("{}-{}", self.fingerprint(), new.revision) } } });
            live::merge(session.ctx, &new.id, "", patch).await?;
        }
        Ok(true)
    }

    async fn helm_rollback(
        &self,
        session: &Session<'_>,
        target: &Record,
        flags: &[String],
    ) -> anyhow::Result<()> {
        let ctx = session.ctx;
        let name = &self.chart.release;
        let revision = u32::try_from(target.revision).ok();
        if !session.options.pruning.delete_claims {
            let holders =
                DataHolders::of(ctx, &self.helm, &self.namespace, name, Operation::Rollback).await?;
            holders.check_revision(ctx, &self.helm, revision).await?;
        }
        let is_trusted = self.check_records(session, HelmVerb::Rollback(revision)).await?;
        let mut command = self.helm(session).await?;
        command
            .args(["rollback", name, &target.revision.to_string()])
            .args(flags);
        let undone = capture(command.args(self.helm.overwriting(ctx, &self.namespace, name).await?)).await;
        if !is_trusted {
            disown_last_revision(ctx, &self.namespace, name).await?;
        }
        undone
            .map(drop)
            .with_context(|| format!("cannot roll the release {name} back"))
    }

    /// False if Helm had nothing to do.
    async fn upgrade(&self, session: &Session<'_>) -> anyhow::Result<bool> {
        let name = &self.chart.release;
        let last = self.last_record(session).await?;
        let is_first = last.as_ref().is_none_or(|record| !record.is_labelled);
        let revision = match last {
            None => 1,
            Some(record) if self.is_deployed(&record) => {
                // The user who deployed it may not have been allowed to create them.
                let missing = self.definitions(session).await?.missing(session).await?;
                let created =
                    String::from_iter(missing.apply(session, false).await?.iter().map(Detail::line));
                return session
                    .print_line(format!("release {name} unchanged\n{created}").trim_end())
                    .map(|()| false);
            }
            Some(record) if self.is_abandoned(&record) => {
                self.delete(session, &record).await?;
                record.revision
            }
            Some(record) => record.revision + 1,
        };
        if revision > 1 && self.is_run_as_user() {
            self.check_records(session, HelmVerb::Upgrade).await?;
        }
        session.print_line(&format!("deploying revision {revision} of release {name}"))?;
        if revision > 1 {
            self.definitions(session).await?.apply(session, false).await?;
        }
        if is_first && self.adopts() {
            self.inherit(session).await?;
        }
        let mut command = self.helm_as_operator(session).await?;
        command.args(["upgrade", "--install", "--reset-values"]);
        self.unpacked.add_to(&mut command, &self.helm).await?;
        if revision > 1 {
            command.args(self.helm.overwriting(session.ctx, &self.namespace, name).await?);
        } else if self.adopts() && !self.helm.is_version_3().await? {
            command.arg("--force-conflicts");
        }
        command.arg(format!("--labels={LABEL}={}-{revision}", self.fingerprint()));
        command.args(wait_flags(session));
        // Helm no longer has the revision that this goes back to.
        command.args((self.reuse == Reuse::RollBack && revision > 1).then_some("--no-hooks"));
        command.args(
            lacks_namespace(session.ctx, &self.namespace)
                .await?
                .then_some("--create-namespace"),
        );
        let deployed = tokio::select! {
            result = self.run_adopting(session, &mut command, revision > 1) => result,
            never = delays::report(session.ctx, &self.namespace) => match never {},
        };
        match deployed {
            Ok(()) => Ok(true),
            Err(failure) => {
                let failure = failed_hooks::with_output_of_chart(session.ctx, &self.namespace, failure).await;
                Err(failure.context(format!("cannot deploy the release {name}")))
            }
        }
    }

    /// False if Helm's records are by somebody who may do less than the user.
    async fn check_records(&self, session: &Session<'_>, verb: HelmVerb<'_>) -> anyhow::Result<bool> {
        let options = session.options;
        let release = (self.namespace.as_str(), self.chart.release.as_str());
        Ok(options.is_pull
            || Box::pin(check_helm(session.ctx, release, verb, options.consent, false)).await?)
    }

    async fn delete(&self, session: &Session<'_>, record: &Record) -> anyhow::Result<()> {
        delete_if_present(session.ctx, deletion(&record.id)).await
    }
}

fn wait_flags(session: &Session<'_>) -> Vec<String> {
    let timeout = Some(session.options.timeout).filter(|timeout| !timeout.is_zero());
    let mut flags = vec![format!(
        "--timeout={}ms",
        timeout.unwrap_or(UNLIMITED).as_millis()
    )];
    if session.options.wait {
        flags.extend(["--wait", "--wait-for-jobs"].map(str::to_owned));
    }
    flags
}
