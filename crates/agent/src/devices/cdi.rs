//! Resolves CDI devices for an engine that cannot: variables, device files, bind mounts and groups. Hooks need the engine.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use serde::Deserialize;
use serde_json::Value;
use skep_api::yaml;

use super::Edits;

/// Below the system's root; the first takes precedence.
const DIRECTORIES: [&str; 2] = ["var/run/cdi", "etc/cdi"];
const FILE_BYTES_MAX: u64 = 4 << 20;

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    kind: String,
    devices: Vec<Device>,
    container_edits: ContainerEdits,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Device {
    name: String,
    container_edits: ContainerEdits,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ContainerEdits {
    env: Vec<String>,
    device_nodes: Vec<DeviceNode>,
    mounts: Vec<Mount>,
    additional_gids: Vec<u32>,
    /// Such as `hooks`.
    #[serde(flatten)]
    others: BTreeMap<String, Value>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct DeviceNode {
    path: String,
    host_path: Option<String>,
    permissions: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Mount {
    host_path: String,
    container_path: String,
    r#type: String,
    options: Vec<String>,
}

/// For an engine with CDI. Docker gives the variables and groups only to the first process, not to probes and `exec`. Blocks.
pub(crate) fn supplement(root: &Path, mut edits: Edits) -> Edits {
    let specs = read_all(root);
    for name in edits.cdi_devices.clone() {
        // The engine may have other directories, and reports a device that is in none.
        for part in find(&specs, &name).into_iter().flatten() {
            part.add_to_process(&mut edits);
        }
    }
    edits
}

/// Replaces the CDI devices of `edits` by what their specifications say. Blocks.
pub(crate) fn resolve(root: &Path, mut edits: Edits) -> Result<Edits, String> {
    let specs = read_all(root);
    for name in std::mem::take(&mut edits.cdi_devices) {
        for part in find(&specs, &name)? {
            if let Some(what) = part.unsupported() {
                return Err(format!(
                    "the CDI device {name:.200} has {what:.100}, which only the engine can apply: use Docker 25 or later, with the feature `cdi` in its daemon.json"
                ));
            }
            part.add_to_process(&mut edits);
            part.add_files(&mut edits);
        }
    }
    Ok(edits)
}

/// The edits that a device shares with its kind, and its own.
fn find<'a>(specs: &'a [Result<Spec, String>], name: &str) -> Result<[&'a ContainerEdits; 2], String> {
    for spec in specs.iter().flatten() {
        if let Some(device) = spec
            .devices
            .iter()
            .find(|device| name == format!("{}={}", spec.kind, device.name))
        {
            return Ok([&spec.container_edits, &device.container_edits]);
        }
    }
    let invalid = specs.iter().find_map(|spec| spec.as_ref().err());
    let hint = invalid.map_or("generate one with its vendor's tool", String::as_str);
    Err(format!(
        "no file in /etc/cdi or /var/run/cdi has the CDI device {name:.200}: {hint}"
    ))
}

fn read_all(root: &Path) -> Vec<Result<Spec, String>> {
    let paths = DIRECTORIES
        .iter()
        .flat_map(|directory| files(&root.join(directory)));
    paths
        .map(|path| read(&path).map_err(|why| format!("{} is invalid: {why:.200}", path.display())))
        .collect()
}

fn files(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths = Vec::from_iter(entries.map(|entry| entry.path()));
    paths.retain(|path| {
        path.extension()
            .is_some_and(|extension| extension == "json" || extension == "yaml")
    });
    paths.sort();
    paths
}

fn read(path: &Path) -> Result<Spec, String> {
    if !fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() <= FILE_BYTES_MAX) {
        return Err(format!("it is no file of up to {FILE_BYTES_MAX} bytes"));
    }
    let text = fs::read_to_string(path).map_err(|error| error.to_string())?;
    let documents = yaml::documents(&text).map_err(|error| error.to_string())?;
    serde_json::from_value(documents.into_iter().next().unwrap_or_default())
        .map_err(|error| error.to_string())
}

impl ContainerEdits {
    fn unsupported(&self) -> Option<&str> {
        if self
            .mounts
            .iter()
            .any(|mount| !matches!(mount.r#type.as_str(), "" | "bind" | "none"))
        {
            return Some("a mount that is no bind mount");
        }
        let is_empty = |value: &Value| value.is_null() || value.as_array().is_some_and(Vec::is_empty);
        self.others
            .iter()
            .find(|(_, value)| !is_empty(value))
            .map(|(name, _)| name.as_str())
    }

    fn add_to_process(&self, edits: &mut Edits) {
        let variables = self.env.iter().filter_map(|entry| entry.split_once('='));
        edits
            .env
            .extend(variables.map(|(name, value)| (name.to_owned(), value.to_owned())));
        // The specification ignores root's group.
        edits.groups.extend(
            self.additional_gids
                .iter()
                .filter(|gid| **gid != 0)
                .map(u32::to_string),
        );
    }

    fn add_files(&self, edits: &mut Edits) {
        for node in &self.device_nodes {
            edits.add_file(
                node.host_path.as_ref().unwrap_or(&node.path),
                node.path.clone(),
                &node.permissions,
            );
        }
        for mount in &self.mounts {
            edits.add_mount(
                &mount.host_path,
                mount.container_path.clone(),
                mount.options.iter().any(|option| option == "ro"),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolved(files: &[(&str, &str)]) -> Result<Edits, String> {
        let root = tempfile::tempdir().expect("a directory");
        for (directory, edits) in files {
            let directory = root.path().join(directory);
            let text = format!(
                "\u{feff}kind: example.com/card\r\ndevices: [{{name: a, containerEdits: {{{edits}}}}}]\r\n"
            );
            fs::create_dir_all(&directory).expect("a directory");
            fs::write(directory.join("card.yaml"), text).expect("a file");
        }
        let mut edits = Edits::default();
        edits.cdi_devices.insert("example.com/card=a".to_owned());
        resolve(root.path(), edits)
    }

    #[test]
    fn a_generated_specification_takes_precedence() {
        let edits = resolved(&[
            ("etc/cdi", "env: [A=static]"),
            ("var/run/cdi", "env: [A=x=y], hooks: []"),
        ])
        .unwrap();
        assert_eq!(edits.env["A"], "x=y");
        assert!(edits.cdi_devices.is_empty());
    }

    #[test]
    fn no_part_of_a_specification_is_left_out_in_silence() {
        for (edits, expected) in [
            ("hooks: [{path: /bin/true}]", "has hooks, which only the engine"),
            ("mounts: [{type: tmpfs}]", "no bind mount"),
            ("env: 3", "card.yaml is invalid"),
        ] {
            let error = resolved(&[("etc/cdi", edits)]).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
