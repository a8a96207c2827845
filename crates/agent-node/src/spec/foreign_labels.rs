//! Labels that a pod or its image brings along. The engine gives a container each label of its image that the creation does not
//! set, and none can be removed: so those that the image may not set are covered with an empty value.

use std::collections::BTreeMap;

use skep_agent_runtime::{ContainerSpec, ImageInfo};
use skep_api::{Pod, marks, stack::LabelReader};

/// The agent, Compose and Swarm find their own containers by labels that begin like these.
const RESERVED: [&str; 5] = [
    marks::PREFIX,
    "io.kubernetes.",
    "com.docker.compose.",
    "com.docker.stack.",
    "com.docker.swarm.",
];

/// Covers the image's labels that are reserved, or that instruct a program of the node; returns the names of those programs.
///
/// Admission never sees an image's labels. So they count only beside a label of the container for the same program, which it has
/// checked, or in a pod that has the node's files or network anyway. The container's other labels must be final.
pub fn cover_image_labels(spec: &mut ContainerSpec, pod: &Pod, image: &ImageInfo) -> Vec<&'static str> {
    let has_node = pod.spec.host_network || pod.spec.volumes.iter().any(|volume| volume.host_path.is_some());
    let own = spec.labels.iter();
    let checked = Vec::from_iter(own.filter_map(|(key, value)| LabelReader::instructed_by(key, value)));
    let mut silenced = BTreeMap::new();
    for key in &image.label_keys {
        let reader = LabelReader::of(key).filter(|reader| !has_node && !checked.contains(reader));
        if reader.is_some() || is_reserved(key) {
            spec.labels.entry(key.clone()).or_default();
        }
        silenced.extend(reader.map(|reader| (reader.name, reader.off_switch)));
    }
    let switches = silenced.values().flatten();
    spec.labels
        .extend(switches.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
    silenced.into_keys().collect()
}

pub(super) fn is_reserved(key: &str) -> bool {
    RESERVED.iter().any(|prefix| key.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use skep_api::marks::Form;

    use super::*;

    fn covered(own: &[(&str, &str)], of_image: &[&str], pod: &Pod) -> (Vec<String>, Vec<&'static str>) {
        let mut spec = ContainerSpec {
            labels: own
                .iter()
                .map(|&(key, value)| (key.into(), value.into()))
                .collect(),
            ..ContainerSpec::default()
        };
        let image = ImageInfo {
            label_keys: of_image.iter().map(ToString::to_string).collect(),
            ..ImageInfo::default()
        };
        let silenced = cover_image_labels(&mut spec, pod, &image);
        (
            spec.labels
                .iter()
                .map(|(key, value)| format!("{key}={value}"))
                .collect(),
            silenced,
        )
    }

    #[test]
    fn an_image_sets_no_label_of_the_agent() {
        for mark in marks::ALL.iter().filter(|mark| mark.form == Form::EngineLabel) {
            let key = mark.key;
            assert_eq!(
                covered(&[], &[key, "maintainer"], &Pod::default()).0,
                [format!("{key}=")]
            );
            assert_eq!(
                covered(&[(key, "own")], &[key], &Pod::default()).0,
                [format!("{key}=own")]
            );
        }
    }

    #[test]
    fn an_image_instructs_a_program_only_where_its_pod_could() {
        let rule = ["traefik.http.routers.x.rule"];
        let silenced = (
            vec!["traefik.enable=false".to_owned(), format!("{}=", rule[0])],
            vec!["traefik"],
        );
        let mut pod = Pod::default();
        assert_eq!(covered(&[], &rule, &pod), silenced);
        assert_eq!(covered(&[("traefik.enable", "false")], &rule, &pod), silenced);
        assert_eq!(
            covered(&[("traefik.enable", "true")], &rule, &pod).0,
            ["traefik.enable=true"]
        );
        pod.spec.host_network = true;
        assert_eq!(covered(&[], &rule, &pod), (Vec::new(), Vec::new()));
    }
}
