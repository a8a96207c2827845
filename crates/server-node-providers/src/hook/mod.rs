//! Machines from a hook program. The autoscaler names each machine, which makes `create` and `delete` idempotent.

mod program;

use std::collections::BTreeSet;

use futures::future::try_join_all;
use serde::Deserialize;
use skep_api::{Machine, MachinePhase, NodePool, NodePoolStatus};
use tokio::sync::Semaphore;

use self::program::Request;
use crate::{ProviderError, config::Hook, error::excerpt, records::MachineRecords};

/// The most `create` calls in flight for a pool.
const CREATES_MAX: usize = 8;

#[derive(Deserialize)]
struct Listing {
    machines: Vec<Listed>,
}

#[derive(Deserialize)]
struct Listed {
    name: String,
}

pub(crate) async fn sync(
    records: &mut MachineRecords<'_>,
    hook: &Hook,
    pool: &NodePool,
) -> Result<(), ProviderError> {
    let listed = list(hook, pool).await?;
    let provider = records.name;
    let now = records.cluster.now();
    let request = |status: &mut NodePoolStatus| {
        // A machine that has the name before it was requested is somebody else's.
        status
            .machines
            .retain(|machine| machine.phase != MachinePhase::Ordered || !listed.contains(&machine.name));
        for machine in status
            .machines
            .iter_mut()
            .filter(|machine| machine.provider == provider)
        {
            match machine.phase {
                MachinePhase::Ordered => machine.enter(MachinePhase::Requested, now),
                MachinePhase::Requested if listed.contains(&machine.name) => {
                    machine.phase = MachinePhase::Starting;
                }
                _ => {}
            }
        }
    };
    let status = records.update(request).await?;
    create(
        records,
        hook,
        pool,
        &records.machines(&status, MachinePhase::Requested),
    )
    .await?;
    for machine in records.machines(&status, MachinePhase::Deleting) {
        let call = async {
            Request::new("delete", pool, Some(&machine))
                .run(hook)
                .await
                .map(drop)
        };
        records
            .delete(&machine, listed.contains(&machine.name), call)
            .await?;
    }
    Ok(())
}

async fn list(hook: &Hook, pool: &NodePool) -> Result<BTreeSet<String>, ProviderError> {
    let output = Request::new("list", pool, None).run(hook).await?;
    let listing: Listing = serde_json::from_slice(&output).map_err(|error| {
        ProviderError::Failed(format!(
            r#"list should print {{"machines": [{{"name": "..."}}]}}: {}"#,
            excerpt(&error.to_string())
        ))
    })?;
    Ok(listing.machines.into_iter().map(|machine| machine.name).collect())
}

async fn create(
    records: &MachineRecords<'_>,
    hook: &Hook,
    pool: &NodePool,
    machines: &[Machine],
) -> Result<(), ProviderError> {
    let Some(settings) = pool.spec.autoscaling.as_ref().filter(|_| !machines.is_empty()) else {
        return Ok(());
    };
    let uses = u32::try_from(machines.len()).unwrap_or(u32::MAX);
    let join = &records
        .cluster
        .join(uses, settings.provision_timeout_seconds.unsigned_abs().into())
        .await?;
    let permits = &Semaphore::new(CREATES_MAX);
    let calls = machines.iter().map(|machine| async move {
        let _permit = permits.acquire().await;
        let request = Request {
            join: join.as_ref(),
            ..Request::new("create", pool, Some(machine))
        };
        records
            .ordered(std::slice::from_ref(machine), &request.run(hook).await.map(drop))
            .await
    });
    try_join_all(calls).await.map(drop)
}
