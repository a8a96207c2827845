//! Checks that the services of a stack keep their data. Whoever deploys without the directory cannot see what a path holds.

use std::collections::BTreeMap;

use anyhow::{bail, ensure};
use skep_api::{VolumeMount, stack::anonymous_claim};
use skep_client::Context;
use skep_deploy_compose::{Site, Upload};

use crate::stack::inventory::Item;

/// What a container finds at a path.
#[derive(PartialEq, Eq)]
enum Mounted {
    Path(String),
    Claim {
        name: String,
        sub_path: String,
    },
    /// A copy of files, or temporary space.
    Other,
}

/// By service and path in its container.
type Mounts<'a> = BTreeMap<(&'a str, &'a str), Mounted>;

/// Refuses other data at a path of a service, and warns of data that no service would mount any more.
pub(super) fn check(ctx: &Context, site: &Site, live: &[Item], wanted: &[Item]) -> anyhow::Result<()> {
    let mut before = mounts(live);
    let after = mounts(wanted);
    // Admission mounts the claims for the volumes of an image, so that no template has them.
    for &(service, path) in after.keys() {
        let claim = anonymous_claim(service, path);
        if site
            .claims
            .get(&claim)
            .is_some_and(|claim| claim.image_volume_of.is_some())
        {
            before
                .entry((service, path))
                .or_insert_with(|| in_claim(&claim, ""));
        }
    }
    for (&(service, path), old) in &before {
        let new = after.get(&(service, path));
        let Some(data) = old.location() else {
            ensure!(
                !new.is_some_and(|new| new.is_missing_path(site)),
                "{path} of {service} would become an empty directory, and nothing was changed: upload the files that it mounts"
            );
            continue;
        };
        match new {
            Some(new) if new != old => bail!(
                "{service} has its {path} in {data}, and would start without that data; nothing was changed: keep the mount as it is, or move the data and run `skep stack up`"
            ),
            // The plan names the services that write to the same data.
            None if after.values().any(|new| new == old) => {}
            None => ctx.warn(format_args!(
                "{data} is no longer at {path} of {service}; its data is not deleted"
            )),
            Some(_) => {}
        }
    }
    for (claim, known) in &site.claims {
        let has = |items: &[Item], service: &str| {
            items
                .iter()
                .flat_map(Item::containers)
                .any(|container| container.name == service)
        };
        if let Some(service) = &known.image_volume_of
            && has(live, service)
            && !has(wanted, service)
        {
            ctx.warn(format_args!("the data of {service} stays in volume {claim}: under another name, the service starts without it"));
        }
    }
    Ok(())
}

fn mounts(workloads: &[Item]) -> Mounts<'_> {
    let mut mounts = Mounts::new();
    for workload in workloads {
        for container in workload.containers() {
            for mount in &container.volume_mounts {
                let place = (container.name.as_str(), mount.mount_path.trim_end_matches('/'));
                mounts.insert(place, data_of(workload, mount).unwrap_or(Mounted::Other));
            }
        }
    }
    mounts
}

fn data_of(workload: &Item, mount: &VolumeMount) -> Option<Mounted> {
    let volumes = &workload.template()?.spec.volumes;
    let volume = volumes.iter().find(|volume| volume.name == mount.name)?;
    match &volume.host_path {
        Some(host) => Some(Mounted::Path(host.path.clone())),
        None => Some(in_claim(
            &volume.persistent_volume_claim.as_ref()?.claim_name,
            &mount.sub_path,
        )),
    }
}

fn in_claim(claim: &str, sub_path: &str) -> Mounted {
    Mounted::Claim {
        name: claim.to_owned(),
        sub_path: sub_path.to_owned(),
    }
}

impl Mounted {
    /// Where the data is, in words; `None` if it is no data.
    fn location(&self) -> Option<String> {
        match self {
            Self::Path(path) => Some(format!("the node's {path}")),
            Self::Claim { name, sub_path } if sub_path.is_empty() => Some(format!("volume {name}")),
            Self::Claim { name, sub_path } => Some(format!("{sub_path} of volume {name}")),
            Self::Other => None,
        }
    }

    /// True for the empty claim that stands for a path which the project lacks.
    fn is_missing_path(&self, site: &Site) -> bool {
        matches!(self, Self::Claim { name, sub_path } if sub_path.starts_with(Upload::ENTRY) && !site.claims.contains_key(name))
    }
}
