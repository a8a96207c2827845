//! Compares the objects of a Compose file with those in the cluster. Pure.

use anyhow::bail;
use skep_api::{
    ConditionStatus, Kind, NetworkPolicy, PersistentVolume, Service, VolumePhase, stack::SERVICE,
};
use skep_deploy_compose::SPEC_HASH;

use super::inventory::{Item, NETWORK, STORAGE, WORKLOADS};

/// A deployment's action for a wanted object.
#[derive(Debug)]
pub(super) enum Step<'a> {
    Apply,
    /// The existing object stays as it is.
    Keep,
    /// The existing object cannot be changed into the wanted one: it has to be gone first.
    Replace(&'a Item),
}

/// # Errors
/// If the step would overwrite something that is not the stack's, or change a volume that may hold data.
pub(super) fn step<'a>(stack: &str, wanted: &Item, live: &'a [Item]) -> anyhow::Result<Step<'a>> {
    let same = live.iter().find(|old| old.id == wanted.id);
    let Some(old) = same.or_else(|| live.iter().find(|old| old.is_in(stack) && succeeds(wanted, old))) else {
        return Ok(Step::Apply);
    };
    // The PersistentVolume of an external volume outlasts its claim, and binds no other; its data is retained.
    if old.is_deleting()
        || old.is_in(stack)
            && old
                .get::<PersistentVolume>()
                .is_some_and(|volume| volume.status.phase == VolumePhase::Released)
    {
        return Ok(Step::Replace(old));
    }
    if old.is_any(&STORAGE) && old.is_in(stack) && is_other_storage(wanted, old) {
        bail!(
            "{} has other settings, and may hold data: give the volume another name, or erase it with `skep stack rm --volumes {stack}`",
            old.id
        );
    }
    let is_itself = !wanted.header().uid().is_empty();
    if is_itself || old.is_any(&STORAGE) || old.id.kind == Kind::Namespace {
        return Ok(Step::Keep);
    }
    if !old.is_in(stack) {
        bail!(
            "{} in namespace {stack} is not part of the stack: delete it, or choose another name for the stack",
            old.id
        );
    }
    let is_headless = |item: &Item| item.get().is_some_and(Service::is_headless);
    let is_replaced = old.id.kind != wanted.id.kind
        || is_headless(old) != is_headless(wanted)
        || old.annotation(SPEC_HASH) != wanted.annotation(SPEC_HASH)
        || old.id.kind == Kind::Job && old.template_pins() != wanted.template_pins()
        || old.condition("Failed", ConditionStatus::True).is_some();
    Ok(if is_replaced {
        Step::Replace(old)
    } else {
        Step::Apply
    })
}

/// True if the wanted object takes the place of the old one; a service may change its kind of workload.
fn succeeds(wanted: &Item, old: &Item) -> bool {
    wanted.id == old.id
        || wanted.id.name == old.id.name && wanted.is_any(&WORKLOADS) && old.is_any(&WORKLOADS)
}

fn is_other_storage(wanted: &Item, old: &Item) -> bool {
    let fields = [
        "/parameters",
        "/spec/csi/volumeHandle",
        "/spec/storageClassName",
        "/spec/accessModes",
    ];
    fields.into_iter().any(|field| {
        wanted
            .object
            .pointer(field)
            .is_some_and(|value| old.object.pointer(field) != Some(value))
    })
}

/// The stack's workloads that the files no longer have.
pub(super) fn orphans<'a>(stack: &str, wanted: &[Item], live: &'a [Item]) -> Vec<&'a Item> {
    unwanted(stack, wanted, live)
        .filter(|old| old.is_any(&WORKLOADS))
        .collect()
}

/// The names of the workloads that a deployment deletes, with their pods and revisions.
pub(super) fn ended<'a>(stack: &str, wanted: &[Item], live: &'a [Item], prune: bool) -> Vec<&'a str> {
    let replaced = wanted.iter().filter_map(|item| match step(stack, item, live) {
        Ok(Step::Replace(old)) if old.is_any(&WORKLOADS) => Some(old),
        _ => None,
    });
    let pruned = orphans(stack, wanted, live).into_iter().filter(|_| prune);
    replaced.chain(pruned).map(|old| old.id.name.as_str()).collect()
}

/// The stack's Services, policies and networks that neither the files nor the `kept` orphans need.
pub(super) fn unused_network<'a>(
    stack: &str,
    wanted: &[Item],
    live: &'a [Item],
    kept: &[&Item],
) -> Vec<&'a Item> {
    let network = unwanted(stack, wanted, live)
        .filter(|old| old.is_any(&NETWORK) || old.is_network_definition() && kept.is_empty());
    network
        .filter(|old| {
            !kept
                .iter()
                .any(|workload| selects(old, workload) || old.label(SERVICE) == Some(&workload.id.name))
        })
        .collect()
}

/// The stack's objects that the files no longer have.
pub(super) fn unwanted<'a>(stack: &str, wanted: &[Item], live: &'a [Item]) -> impl Iterator<Item = &'a Item> {
    live.iter()
        .filter(move |old| old.is_in(stack) && !wanted.iter().any(|new| succeeds(new, old)))
}

pub(super) fn selects(item: &Item, workload: &Item) -> bool {
    let of_service = item.get::<Service>().map(|service| &service.spec.selector);
    let of_policy = item
        .get::<NetworkPolicy>()
        .map(|policy| &policy.spec.pod_selector.match_labels);
    let Some((selector, template)) = of_service.or(of_policy).zip(workload.template()) else {
        return false;
    };
    !selector.is_empty()
        && selector
            .iter()
            .all(|(key, value)| template.metadata.labels.get(key) == Some(value))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use skep_deploy_compose::{Input, Options, Report, Source};

    use super::*;

    fn objects(text: &str) -> Vec<Item> {
        let sources = vec![Source {
            name: "compose.yaml".to_owned(),
            content: text.into(),
        }];
        let files = BTreeMap::new();
        let report = &mut Report::default();
        let project = skep_deploy_compose::load(
            &Input {
                sources,
                ..Input::default()
            },
            &files,
            report,
        )
        .unwrap();
        let options = Options {
            name: "shop".to_owned(),
            ..Options::default()
        };
        let stack = skep_deploy_compose::convert(&project, &options, &files, report).unwrap();
        stack
            .objects
            .into_iter()
            .map(|object| Item::new(object).unwrap())
            .collect()
    }

    fn replaced(live: &[Item], text: &str) -> anyhow::Result<Vec<String>> {
        let mut replaced = Vec::new();
        for wanted in objects(text) {
            if let Step::Replace(old) = step("shop", &wanted, live)? {
                replaced.push(old.id.to_string());
            }
        }
        Ok(replaced)
    }

    #[test]
    fn immutable_objects_are_replaced_only_when_they_change() {
        let text = "services: {a: {image: a, restart: no}, b: {image: b}}";
        let live = objects(text);
        assert!(replaced(&live, text).unwrap().is_empty());
        let changed = "services: {a: {image: c, restart: no}, b: {image: b, expose: [80], deploy: {mode: global, endpoint_mode: vip}}}";
        assert_eq!(
            replaced(&live, changed).unwrap(),
            ["service/b", "job.batch/a", "deployment.apps/b"]
        );
    }

    #[test]
    fn foreign_objects_and_volumes_are_never_overwritten() {
        let text = "services: {a: {image: a, volumes: ['data:/data']}}\nvolumes: {data: {}}";
        let mut live = objects(text);
        let error = replaced(&live, &text.replace("{}", "{external: true}")).unwrap_err();
        assert!(error.to_string().contains("may hold data"), "{error}");
        live.last_mut().unwrap().object["metadata"]["labels"].take();
        let error = replaced(&live, text).unwrap_err();
        assert!(error.to_string().contains("not part of the stack"), "{error}");
    }

    #[test]
    fn an_orphan_keeps_its_name_and_policy_but_a_removed_port_closes() {
        let live = objects("services: {a: {image: a, ports: ['80:80']}, b: {image: b}}");
        let wanted = objects("services: {a: {image: a}}");
        let names = |kept| {
            unused_network("shop", &wanted, &live, kept)
                .iter()
                .map(|item| item.id.name.as_str())
                .collect::<Vec<_>>()
        };
        let orphans = orphans("shop", &wanted, &live);
        assert_eq!(names(&orphans), ["a-published"]);
        assert_eq!(names(&[]), ["b-vip", "b", "a-published", "b"]);
    }
}
