//! A container's [`ContainerOptions`], in the engine's terms.

use std::fmt::Write;

use skep_agent_runtime::{ContainerSpec, EngineMount, ImageInfo};
use skep_api::{
    Container, Pod, names,
    stack::{self, ContainerOptions, Lifetime},
};

use super::{absolute, foreign_labels::is_reserved, label};

/// Completes a container whose mounts are final. Returns the names of the volumes that it has got for its image.
pub fn apply_options(
    spec: &mut ContainerSpec,
    (pod, container): (&Pod, &Container),
    options: ContainerOptions,
    image: &ImageInfo,
) -> Vec<String> {
    let mut labels = options.labels;
    labels.retain(|name, _| !is_reserved(name));
    spec.labels.extend(labels);
    spec.groups.extend(options.groups);
    spec.init = options.init;
    spec.ulimits = options.ulimits;
    spec.ulimits
        .retain(|name, _| ContainerOptions::ULIMITS.contains(&name.as_str()));
    spec.pids_limit = options.pids_limit;
    if spec.stop_signal.is_empty() {
        spec.stop_signal = options.stop_signal;
    }

    let health = options.image_health.map(|own| own.over(&image.health));
    if let Some(health) = health.filter(|health| health.probes().is_some()) {
        let text = serde_json::to_string(&health).expect("texts and numbers");
        spec.labels.insert(label::HEALTH_CHECK.to_owned(), text);
    }

    let paths = unmounted(spec, image);
    if options.image_volumes == Lifetime::Run || paths.is_empty() {
        return Vec::new();
    }
    let text = serde_json::to_string(&paths).expect("texts");
    spec.labels.insert(label::IMAGE_VOLUMES.to_owned(), text);
    let mount = |target: String| {
        let name = stack::image_volume(&pod.metadata.uid, &container.name, &target);
        spec.volumes.push(EngineMount {
            name: name.clone(),
            target,
            read_only: false,
            copy_from_image: true,
        });
        name
    };
    paths.into_iter().map(mount).collect()
}

/// The image's volumes at which the container mounts nothing.
fn unmounted(spec: &ContainerSpec, image: &ImageInfo) -> Vec<String> {
    let is_mounted = |path: &String| {
        let targets = spec.mounts.iter().map(|mount| &mount.target);
        targets
            .chain(spec.volumes.iter().map(|volume| &volume.target))
            .any(|target| target.trim_end_matches('/') == path)
    };
    let paths = image
        .volumes
        .iter()
        .map(|path| absolute(path.trim_end_matches('/')));
    let mut paths: Vec<String> = paths.filter(|path| !path.is_empty()).collect();
    paths.sort();
    paths.dedup();
    paths.retain(|path| !is_mounted(path));
    paths
}

/// The lines of `/etc/hosts` for the names by which the pod's containers reach the node.
pub fn node_aliases(pod: &Pod, node_address: &str) -> String {
    let all = ContainerOptions::all(&pod.metadata).unwrap_or_default();
    let aliases = all.values().flat_map(|options| &options.node_aliases);
    let valid = aliases.filter(|alias| names::dns_subdomain(&alias.replace('_', "-")).is_none());
    valid.fold(String::new(), |mut lines, alias| {
        let _ = writeln!(lines, "{node_address}\t{alias}");
        lines
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_agent_runtime::Mount;
    use skep_api::stack::{CONTAINER_OPTIONS, HealthCheck};

    use super::*;

    fn applied(options: serde_json::Value, image: &ImageInfo) -> ContainerSpec {
        let mut spec = ContainerSpec::default();
        spec.mounts.push(Mount {
            source: "/srv".into(),
            target: "/mounted".to_owned(),
            read_only: false,
            propagation: "rprivate",
        });
        let options = serde_json::from_value(options).unwrap();
        apply_options(
            &mut spec,
            (&Pod::default(), &Container::default()),
            options,
            image,
        );
        spec
    }

    #[test]
    fn labels_cannot_make_a_container_somebody_elses() {
        let labels =
            json!({"backup": "daily", label::POD_UID: "other", "com.docker.compose.project": "shop"});
        let spec = applied(json!({"labels": labels}), &ImageInfo::default());
        assert_eq!(Vec::from_iter(spec.labels.keys()), ["backup"]);
    }

    #[test]
    fn a_container_cannot_choose_its_priority() {
        let ulimits = json!({"nofile": [10, 20], "rtprio": [99, 99], "nice": [40, 40]});
        let spec = applied(json!({"ulimits": ulimits}), &ImageInfo::default());
        assert_eq!(spec.ulimits, [("nofile".to_owned(), [10, 20])].into());
    }

    #[test]
    fn only_the_images_volumes_without_a_mount_get_one() {
        let image = ImageInfo {
            volumes: ["/mounted/", "/state/", "state"].map(str::to_owned).into(),
            ..ImageInfo::default()
        };
        let spec = applied(json!({"imageVolumes": "pod"}), &image);
        assert_eq!(spec.labels[label::IMAGE_VOLUMES], r#"["/state"]"#);
        assert_eq!(spec.volumes.len(), 1);
        assert!(applied(json!({}), &image).volumes.is_empty());
    }

    #[test]
    fn the_images_health_check_takes_the_stated_values() {
        let health = HealthCheck {
            test: vec!["CMD".to_owned(), "ping".to_owned()],
            interval_seconds: 5,
            retries: 2,
            ..HealthCheck::default()
        };
        let image = ImageInfo {
            health,
            ..ImageInfo::default()
        };
        let options = json!({"imageHealth": {"retries": 9}});
        assert_eq!(
            applied(options.clone(), &image).labels[label::HEALTH_CHECK],
            r#"{"test":["CMD","ping"],"intervalSeconds":5,"retries":9}"#
        );
        assert!(applied(options, &ImageInfo::default()).labels.is_empty());
    }

    #[test]
    fn an_alias_adds_one_line_to_the_hosts_file() {
        let mut pod = Pod::default();
        let options = json!({"web": {"nodeAliases": ["host.docker.internal", "a\n10.0.0.1 b"]}});
        let annotations = &mut pod.metadata.annotations;
        annotations.insert(CONTAINER_OPTIONS.to_owned(), options.to_string());
        assert_eq!(
            node_aliases(&pod, "192.0.2.1"),
            "192.0.2.1\thost.docker.internal\n"
        );
    }
}
