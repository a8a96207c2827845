//! The gate: the program that a container begins with. It executes the container's command once the pod is connected.
//!
//! The engine has no step between making a network namespace and starting the process in it, so the process itself waits. Where the
//! command cannot be executed, the gate writes the reason as the container's termination message.

use std::path::Path;

use skep_agent_runtime::{ContainerSpec, ImageInfo, Mount};

/// Where containers see it. What is mounted below `/dev` leaves nothing in their own files.
const GATE: &str = "/dev/skep-gate";

/// Its place in a container with a volume at `/dev`, which may be read-only or the machine's own.
const GATE_OUTSIDE_DEV: &str = "/.skep-gate";

/// The prefix of the gate's message if it cannot execute the command.
const REFUSAL: &str = "skep-gate: ";

/// Has the container begin with the gate. `last_words` is the file that it may write to; empty for none.
pub(super) fn put_before(spec: &mut ContainerSpec, last_words: &str, gate: &Path, image: &ImageInfo) {
    let command = command(spec, image);
    if command.is_empty() {
        // The engine refuses such a container with its own error.
        return;
    }
    let has_own_dev = spec
        .mounts
        .iter()
        .any(|mount| Path::new(&mount.target) == Path::new("/dev"));
    let target = if has_own_dev { GATE_OUTSIDE_DEV } else { GATE };
    spec.entrypoint = vec![target.to_owned(), last_words.to_owned()];
    spec.command = command;
    spec.mounts.push(Mount {
        source: gate.to_owned(),
        target: target.to_owned(),
        read_only: true,
        propagation: "rprivate",
    });
}

/// Why the command could not be executed, out of a container's last words; `None` where it was.
pub fn refusal(last_words: &str) -> Option<&str> {
    last_words.strip_prefix(REFUSAL).map(str::trim)
}

/// The container's command line, by the engine's rules: an entry point of the pod's replaces the image's command as well.
fn command(spec: &ContainerSpec, image: &ImageInfo) -> Vec<String> {
    let (program, arguments) = match (&spec.entrypoint[..], &spec.command[..]) {
        ([], []) => (&image.entrypoint[..], &image.command[..]),
        ([], arguments) => (&image.entrypoint[..], arguments),
        stated => stated,
    };
    [program, arguments].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gate_is_not_mounted_into_a_volume() {
        for (volume, expected) in [
            ("/dev", GATE_OUTSIDE_DEV),
            ("/dev/", GATE_OUTSIDE_DEV),
            ("/dev/shm", GATE),
        ] {
            let mut spec = ContainerSpec {
                command: vec!["true".to_owned()],
                mounts: vec![Mount {
                    source: "/dev".into(),
                    target: volume.to_owned(),
                    read_only: true,
                    propagation: "rprivate",
                }],
                ..ContainerSpec::default()
            };
            put_before(&mut spec, "", Path::new("/gate"), &ImageInfo::default());
            assert_eq!(spec.entrypoint[0], expected);
            assert_eq!(spec.mounts[1].target, expected);
        }
    }
}
