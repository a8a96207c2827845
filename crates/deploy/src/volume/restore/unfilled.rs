//! Names the claims and paths that a restore does not fill, each with its remedy.

use anyhow::anyhow;
use serde_json::Value;
use skep_api::{ObjectKey, PersistentVolume, PersistentVolumeClaim};
use skep_client::Context;
use skep_proto::ExistingFiles;
use skep_volume_backup::{Source, inventory::Inventory, objects::deleted_namespaces};

use super::{Options, Restore, RestoreCounts, decision::Lineage, existing, step::Step};
use crate::volume::{find, volume_id};

/// A claim or path that does not get the saved files.
pub(super) struct Unfilled {
    message: String,
    is_failure: bool,
}

impl Unfilled {
    /// For a target that keeps its files. Nothing distinguishes later writes from those of an application that has started afresh.
    pub(super) fn kept(target: &Source, options: &Options) -> Self {
        let selection = match target {
            Source::Claim(key) => format!("--claim {}", key.name),
            Source::Path(path) => format!("--path {}", path.path),
        };
        let flags = match options.only {
            None if !options.is_for_stack => format!("-n {} {selection} --replace", target.namespace()),
            _ => "--replace".to_owned(),
        };
        Self {
            message: format!(
                "{} is not filled: its data is left as it is, and is not compared with the backup; if its application has lost data or started afresh, restore with `{flags}`",
                options.name(target)
            ),
            is_failure: is_failure(options, Lineage::Continued),
        }
    }

    /// The saved data of the namespaces that were being deleted.
    pub(super) fn of_deleted_namespaces(restore: Restore<'_>, saved: &[Value]) -> Vec<Self> {
        let deleted = deleted_namespaces(saved);
        let is_skipped =
            |source: &&Source| restore.options.covers(source) && deleted.contains(source.namespace());
        let skipped = |source: &Source| Self {
            message: format!(
                "{source} is not filled, as its namespace was being deleted: to get it back, restore with `-n {}`",
                source.namespace()
            ),
            is_failure: false,
        };
        restore.backup.sources().filter(is_skipped).map(skipped).collect()
    }

    /// The claims of CSI drivers that have no step: without `--class`, they keep their volumes.
    pub(super) async fn of_drivers(
        restore: Restore<'_>,
        inventory: &Inventory<'_>,
        steps: &[Step<'_>],
    ) -> anyhow::Result<Vec<Self>> {
        let mut all = Vec::new();
        for (key, claim) in &inventory.claims {
            let Some(saved) = claim.volume.filter(|volume| volume.external().is_some()) else {
                continue;
            };
            let source = Source::Claim(key.clone());
            if !restore.options.covers(&source) || steps.iter().any(|step| step.source == source) {
                continue;
            }
            all.push(if restore.backup.has(&source) {
                Self::of_driver(key, restore.options, lineage(restore.ctx, key, saved).await?)
            } else {
                Self {
                    message: format!("{source} is not filled, as the backup lacks its data: check that its CSI driver still has volume {}", saved.metadata.name),
                    is_failure: false,
                }
            });
        }
        Ok(all)
    }

    fn of_driver(key: &ObjectKey, options: &Options, lineage: Lineage) -> Self {
        let state = match lineage {
            Lineage::Continued => "its data is left as it is, unchecked",
            Lineage::New => "it no longer has the saved volume, which --keep-existing accepts",
        };
        Self {
            message: format!(
                "claim {key} is not filled, as it was saved from a CSI driver's volume: {state}; for the saved files, restore with `-n {} --claim {} --class CLASS`, and either add --to with another name or delete the claim first",
                key.namespace, key.name
            ),
            is_failure: is_failure(options, lineage),
        }
    }

    pub(super) fn report(&self, ctx: &Context, counts: &mut RestoreCounts) {
        if self.is_failure {
            counts.fail(ctx, &anyhow!("{}", self.message));
        } else {
            ctx.warn(&self.message);
        }
    }
}

/// True if the user has asked for the saved files themselves, or if the target cannot have them.
fn is_failure(options: &Options, lineage: Lineage) -> bool {
    match options.existing {
        ExistingFiles::Keep => false,
        ExistingFiles::SetAside => true,
        ExistingFiles::Refuse => options.only.is_some() || lineage == Lineage::New,
    }
}

/// A missing claim is created with its saved volume.
async fn lineage(ctx: &Context, key: &ObjectKey, saved: &PersistentVolume) -> anyhow::Result<Lineage> {
    let claim = find::<PersistentVolumeClaim>(ctx, &existing::claim_id(key)).await?;
    let Some(claim) = claim.filter(|claim| !claim.metadata.is_deleting()) else {
        return Ok(Lineage::Continued);
    };
    if claim.spec.volume_name.is_empty() {
        return Ok(Lineage::New);
    }
    Ok(match find::<PersistentVolume>(ctx, &volume_id(&claim)).await? {
        Some(volume) => existing::lineage(&volume, saved),
        None if claim.spec.volume_name == saved.metadata.name => Lineage::Continued,
        None => Lineage::New,
    })
}

#[cfg(test)]
mod tests {
    use skep_api::CsiVolumeSource;

    use super::{super::Selection, *};

    fn volume(uid: &str, handle: &str) -> PersistentVolume {
        let mut volume = PersistentVolume::default();
        volume.metadata.uid = uid.to_owned();
        volume.spec.csi = Some(CsiVolumeSource {
            driver: "disks.example.com".to_owned(),
            volume_handle: handle.to_owned(),
            ..CsiVolumeSource::default()
        });
        volume
    }

    fn fails(handle: &str, policy: ExistingFiles, only: Option<Selection>) -> bool {
        let options = Options {
            existing: policy,
            only,
            ..Options::default()
        };
        let lineage = existing::lineage(&volume("2", handle), &volume("1", "saved"));
        Unfilled::of_driver(&ObjectKey::new("shop", "data"), &options, lineage).is_failure
    }

    #[test]
    fn another_volume_of_a_driver_does_not_pass_for_the_saved_one() {
        assert!(!fails("saved", ExistingFiles::Refuse, None));
        assert!(fails("fresh", ExistingFiles::Refuse, None));
        assert!(!fails("fresh", ExistingFiles::Keep, None));
    }

    #[test]
    fn a_request_for_the_saved_files_fails_without_them() {
        let claim = Selection::Claim("data".to_owned(), ObjectKey::new("shop", "data"));
        assert!(fails("saved", ExistingFiles::SetAside, None));
        assert!(fails("saved", ExistingFiles::Refuse, Some(claim)));
    }
}
