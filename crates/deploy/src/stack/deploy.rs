//! Reads the inputs of a stack's plan: its live objects, and the server's answers to dry runs.

use futures::{StreamExt, TryStreamExt, stream};
use skep_api::Kind;
use skep_client::{Context, ResourceId, reads, writes::Written};
use skep_deploy_plan::{
    Action, Live, Options, Plan, Pruning, Record, Trial, Vocabulary, Wanted,
    stack::{unwanted, words},
};

use super::{
    Survey,
    inventory::{self, CONTENT, Item, NETWORK, STORAGE, WORKLOADS},
    options::DeployOptions,
};
use crate::execute::{CONCURRENCY, Executor, deletion::gone, effect_of};

pub(super) struct Deploy<'a> {
    pub options: DeployOptions,
    pub ctx: &'a Context,
    pub stack: &'a str,
    pub survey: &'a Survey,
}

impl Deploy<'_> {
    /// All objects that the stack may meet, once an earlier removal of it is complete.
    pub(super) async fn live(&self, wanted: &[Item]) -> anyhow::Result<Vec<Item>> {
        let namespace = reads::find(self.ctx, &ResourceId::new(Kind::Namespace, "", self.stack)).await?;
        let mut namespace = namespace.map(Item::new).transpose()?;
        if let Some(old) = namespace.take_if(|namespace| namespace.is_deleting()) {
            gone(self.ctx, &old, &words::name_of(&old)).await?;
        }
        // A stack without cluster-wide objects needs no rights outside its namespace.
        let mut kinds = [&WORKLOADS[..], &NETWORK, &CONTENT, &STORAGE].concat();
        kinds.retain(|kind| kind.namespaced() || wanted.iter().any(|item| item.id.kind == *kind));
        let live = inventory::list(self.ctx, &kinds, self.stack, "").await?;
        let definitions = inventory::network_definitions(self.ctx, self.stack, "").await?;
        Ok(namespace.into_iter().chain(live).chain(definitions).collect())
    }

    /// The pods; and if the stack has old secrets or configs, all else that may name them.
    pub(super) async fn dependents(&self, wanted: &[Item], live: &[Item]) -> anyhow::Result<Vec<Item>> {
        let mut kinds = Vec::from_iter(live.iter().any(|old| old.is_in(self.stack)).then_some(Kind::Pod));
        if unwanted(self.stack, wanted, live).any(|old| old.is_any(&CONTENT)) {
            kinds.extend([Kind::ReplicaSet, Kind::ControllerRevision, Kind::CronJob]);
        }
        inventory::list(self.ctx, &kinds, self.stack, "").await
    }

    pub(super) fn plan(&self, wanted: &Wanted, live: &Live) -> anyhow::Result<Plan> {
        let options = Options {
            reuse: self.options.reuse,
            pruning: Pruning {
                is_off: !self.options.prune,
                ..Pruning::default()
            },
            restores_data: self.options.restores_data,
            waits: self.options.wait.is_some(),
            scope: self.survey.scope.clone(),
            ..Options::default()
        };
        Ok(skep_deploy_plan::plan(
            wanted,
            live,
            Record::Stack(self.stack),
            &options,
        )?)
    }

    /// Adds the server's answers to dry runs of the plan's writes. It tries nothing in a namespace that does not exist.
    ///
    /// # Errors
    /// If it would refuse one.
    pub(super) async fn try_writes(
        &self,
        plan: &Plan,
        live: &mut Live,
        has_namespace: bool,
    ) -> anyhow::Result<()> {
        let executor = Executor::new(self.ctx, Vocabulary::Compose, &|_| Ok(()));
        let due = plan
            .untried()
            .into_iter()
            .filter(|new| has_namespace || !new.id.kind.namespaced());
        let trials = stream::iter(due).map(async |new| {
            let response = executor.apply(new, true).await?;
            // The real write repeats the server's warnings.
            let response = if self.options.dry_run {
                response
            } else {
                skep_proto::WriteResponse {
                    warnings: Vec::new(),
                    ..response
                }
            };
            let written = Written::from_response(self.ctx, response);
            let action = effect_of(written.result);
            let old = live.objects.iter().find(|old| old.id == new.id);
            let trial = Trial::Accepted {
                action,
                replaces_pods: action == Action::Change
                    && old.is_some_and(|old| old.has_other_template(&written.object)),
                details: Vec::new(),
            };
            anyhow::Ok((new.id.clone(), trial))
        });
        let trials: Vec<_> = trials.buffered(CONCURRENCY).try_collect().await?;
        live.trials.extend(trials);
        Ok(())
    }
}
