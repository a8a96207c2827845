//! Tells a shutdown of the machine from a stop of the service, and has the service stop before everything that its pods need.

use std::{fs, os::unix::process::parent_id, path::Path, process};

use anyhow::Context as _;
use skep_sys::{
    file::{Durability, Mode, replace},
    systemctl,
};

/// Exists on a machine that systemd has booted. Its drop-ins are gone at the next boot, whose order they therefore do not change.
const RUNTIME_UNITS: &str = "/run/systemd/system";

/// Units stop in the reverse order of their start. runc needs D-Bus, and an agent may need the server on its machine.
const NEEDED: &str = "docker.service containerd.service dbus.service network.target network-online.target remote-fs.target \
                      skep-server.service";

/// True while systemd stops all units, for a reboot or to power off.
pub(crate) async fn is_machine_going_down() -> bool {
    if !Path::new(RUNTIME_UNITS).exists() {
        return false;
    }
    // A SIGTERM for the service's whole cgroup may hit the first child too.
    for _ in 0..2 {
        if let Some(state) = systemctl::query(&["is-system-running"]).await {
            return state == "stopping";
        }
    }
    false
}

/// The system service whose main process is this one, or its supervisor.
pub(super) async fn own_service(is_supervised: bool) -> Option<String> {
    let cgroups = fs::read_to_string("/proc/self/cgroup").ok()?;
    let service = service_of(&cgroups).filter(|_| Path::new(RUNTIME_UNITS).exists())?;
    let main = systemctl::main_pid(service).await?;
    let own = if is_supervised { parent_id() } else { process::id() };
    (main == own).then(|| service.to_owned())
}

/// Writes drop-ins, so that the order holds for any unit file. systemd is reloaded only if they are new: once in a boot.
pub(super) async fn order_stop(service: &str) -> anyhow::Result<()> {
    if write_drop_ins(Path::new(RUNTIME_UNITS), service)? {
        systemctl::run(&["daemon-reload"]).await?;
    }
    Ok(())
}

/// True if a file has changed.
fn write_drop_ins(units: &Path, service: &str) -> anyhow::Result<bool> {
    let mut has_changed = false;
    // `docker-.scope` stands for the scopes of all containers, which would otherwise stop as soon as their slices do. They do not name the
    // service itself: that would keep a transient one loaded, and `systemd-run` could not start it again.
    for (unit, order) in [
        (service, format!("After={NEEDED}")),
        ("docker-.scope", "Before=docker.service".to_owned()),
    ] {
        let directory = units.join(format!("{unit}.d"));
        let path = directory.join(format!("shutdown-{service}.conf"));
        let text =
            format!("# Written by skep, which stops its pods when the machine goes down.\n[Unit]\n{order}\n");
        if fs::read_to_string(&path).ok().as_ref() != Some(&text) {
            fs::create_dir_all(&directory)
                .and_then(|()| replace(&path, text, Mode::Exact(0o644), Durability::Cached))
                .with_context(|| format!("cannot write {}", path.display()))?;
            has_changed = true;
        }
    }
    Ok(has_changed)
}

fn service_of(cgroups: &str) -> Option<&str> {
    let mut names = cgroups.lines().filter_map(|line| line.rsplit('/').next());
    names.find(|name| name.ends_with(".service"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_service_is_found_with_either_version_of_cgroups() {
        assert_eq!(
            service_of("0::/system.slice/skep.service\n"),
            Some("skep.service")
        );
        assert_eq!(
            service_of("2:cpuset:/\n1:name=systemd:/system.slice/a.service\n"),
            Some("a.service")
        );
        assert_eq!(service_of("0::/user.slice/user@0.service/terminal.scope\n"), None);
    }

    #[test]
    fn a_restart_does_not_reload_systemd() {
        let units = tempfile::tempdir().unwrap();
        assert!(write_drop_ins(units.path(), "skep.service").unwrap());
        assert!(!write_drop_ins(units.path(), "skep.service").unwrap());
    }
}
