//! Charts from somebody else's record. A template can read whatever Helm may, and render otherwise each time: so Helm runs as the author.

use serde_json::Value;
use skep_api::{ApplicationSpec, Kind};
use skep_client::{Header, ResourceId, errors::if_permitted, reads};

use super::ChartRelease;
use crate::{
    app::Content,
    authority::{Action, Audit, Author, Intent, Verdict, with_ownership},
    release::{Reuse, session::Session},
};

/// The user as whom Helm renders and installs a chart.
#[derive(Clone, Debug)]
pub(in crate::release) enum Operator {
    /// The one who runs the command.
    User,
    /// The author of the release's record.
    Author(Author),
    /// The user cannot act as the author, and has not consented.
    Nobody,
}

impl Operator {
    pub(in crate::release) fn of(verdict: &Verdict) -> Self {
        match &verdict.act_as {
            _ if verdict.is_trusted() => Self::User,
            Some(author) => Self::Author(author.clone()),
            None => Self::Nobody,
        }
    }
}

impl ChartRelease {
    /// After the user's consent.
    pub(in crate::release) fn run_as_user(&mut self) {
        self.operator = Operator::User;
    }

    pub(super) fn is_run_as_user(&self) -> bool {
        matches!(self.operator, Operator::User)
    }

    /// Objects to what the chart, or its remembered values, would do beyond the rights of their author.
    pub(in crate::release) async fn audit(
        &self,
        session: &Session<'_>,
        audit: &mut Audit<'_>,
        content: &Content,
        listed: &ApplicationSpec,
    ) -> anyhow::Result<()> {
        let of_values = Verdict::of(session.ctx, self.values_record.as_slice(), &[]).await?;
        if of_values.is_trusted() && !content.is_foreign {
            return Ok(());
        }
        let record = self.last_record(session).await?;
        let is_deployed = record.as_ref().is_some_and(|record| self.is_deployed(record));
        let objects = if is_deployed {
            Vec::new()
        } else {
            self.preview(session, record.is_some()).await?
        };
        let render = format!("render {}", self.title());
        if content.is_foreign {
            let mut changes = self.definition_intents(session, listed).await?;
            changes.extend(
                objects
                    .into_iter()
                    .map(|object| Intent::new(Action::Apply, object, &self.namespace)),
            );
            if !is_deployed {
                let own = ResourceId::new(
                    Kind::Secret,
                    &self.namespace,
                    format!("sh.helm.release.v1.{}", self.chart.release),
                );
                changes.push(Intent::of_id(Action::Access, &own));
            }
            if !is_deployed && matches!(self.operator, Operator::Nobody) {
                let verdict = Verdict::of(session.ctx, &content.records, &[]).await?;
                audit.object(&verdict, render, "its templates could read all that you may");
            }
            return audit.check(&content.records, &changes).await;
        }
        if !is_deployed && self.values.iter().any(|text| may_be_template(text)) {
            audit.object(
                &of_values,
                render,
                "its remembered values have templates, which could read all that you may",
            );
        }
        let changed = objects.iter().filter(|object| !self.rendered.contains(object));
        let changes = Vec::from_iter(changed.map(|object| {
            let object = with_ownership(object, &self.namespace, &self.chart.release);
            Intent::write(object, &self.namespace, listed)
        }));
        audit.check(self.values_record.as_slice(), &changes).await
    }

    /// skep applies a chart's definitions itself; for a release of the history, only the missing ones.
    async fn definition_intents(
        &self,
        session: &Session<'_>,
        listed: &ApplicationSpec,
    ) -> anyhow::Result<Vec<Intent>> {
        let kind = Kind::CustomResourceDefinition;
        let mut intents = Vec::new();
        for object in self
            .rendered
            .iter()
            .filter(|object| Header::of(object).kind() == kind.as_str())
        {
            let id = ResourceId::new(kind, "", Header::of(object).name());
            if self.reuse == Reuse::None
                || matches!(if_permitted(reads::find(session.ctx, &id).await)?, Some(None))
            {
                intents.push(Intent::write(object.clone(), "", listed));
            }
        }
        Ok(intents)
    }
}

/// Many charts pass values through `tpl`. YAML can spell a brace in several ways, so this goes by the parsed values.
fn may_be_template(values: &str) -> bool {
    let has_action = |document: &Value| document.to_string().contains("{{");
    values.contains("!!")
        || skep_api::yaml::chart_documents(values).map_or(true, |all| all.iter().any(has_action))
}
