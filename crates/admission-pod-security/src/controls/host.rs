//! Controls on access to the node: its namespaces, files, ports and kernel.

use skep_api::{
    Container, PodSpec,
    SecurityLevel::{Baseline, Restricted},
    SecurityVersion, Sysctl, Volume,
};

use super::{Control, containers, containers_mut, named};

pub(super) const NAMESPACES: Control = Control {
    name: "host namespaces",
    level: Baseline,
    since: SecurityVersion(0),
    check: |spec, _| {
        let fields = [
            ("hostNetwork=true", spec.host_network),
            ("hostPID=true", spec.host_pid),
            ("hostIPC=true", spec.host_ipc),
        ];
        joined(
            fields
                .into_iter()
                .filter_map(|(field, is_set)| is_set.then_some(field)),
        )
    },
    fix: |spec, _| (spec.host_network, spec.host_pid, spec.host_ipc) = (false, false, false),
};

pub(super) const PATHS: Control = Control {
    name: "hostPath volumes",
    level: Baseline,
    since: SecurityVersion(0),
    check: |spec, _| volumes(spec, |volume| volume.host_path.is_some()),
    fix: |spec, _| make_empty_dirs(spec, |volume| volume.host_path.take().is_some()),
};

/// `hostPath` has a control of its own.
pub(super) const VOLUME_TYPES: Control = Control {
    name: "restricted volume types",
    level: Restricted,
    since: SecurityVersion(0),
    check: |spec, _| {
        let source = spec.volumes.iter().find_map(restricted_source)?;
        volumes(spec, |volume| restricted_source(volume).is_some())
            .map(|names| format!("{names} must be a claim, not {source}"))
    },
    fix: |spec, _| {
        make_empty_dirs(spec, |volume| {
            let is_restricted = restricted_source(volume).is_some();
            if is_restricted {
                (volume.nfs, volume.foreign) = Default::default();
            }
            is_restricted
        });
    },
};

pub(super) const PORTS: Control = Control {
    name: "hostPort",
    level: Baseline,
    since: SecurityVersion(0),
    check: |spec, _| {
        containers(spec, "must not use a hostPort", |one| {
            one.ports.iter().any(|port| port.host_port != 0)
        })
    },
    fix: |spec, _| {
        containers_mut(spec)
            .flat_map(|one| &mut one.ports)
            .for_each(|port| port.host_port = 0);
    },
};

pub(super) const PROBES: Control = Control {
    name: "probe or lifecycle host",
    level: Baseline,
    since: SecurityVersion(34),
    check: |spec, _| containers(spec, "must not name another host", names_other_host),
    fix: |spec, _| containers_mut(spec).for_each(clear_hosts),
};

pub(super) const SYSCTLS: Control = Control {
    name: "forbidden sysctls",
    level: Baseline,
    since: SecurityVersion(0),
    check: |spec, version| {
        let sysctls = spec.security_context.iter().flat_map(|pod| &pod.sysctls);
        joined(
            sysctls
                .filter(|one| !is_safe(one, version))
                .map(|one| one.name.as_str()),
        )
    },
    fix: |spec, version| {
        spec.security_context
            .get_or_insert_default()
            .sysctls
            .retain(|one| is_safe(one, version));
    },
};

fn joined<'a>(names: impl Iterator<Item = &'a str>) -> Option<String> {
    Some(Vec::from_iter(names).join(", ")).filter(|text| !text.is_empty())
}

fn volumes(spec: &PodSpec, offends: fn(&Volume) -> bool) -> Option<String> {
    named(
        "volume",
        spec.volumes
            .iter()
            .filter(|one| offends(one))
            .map(|one| &one.name),
    )
}

fn make_empty_dirs(spec: &mut PodSpec, remove_source: fn(&mut Volume) -> bool) {
    for volume in &mut spec.volumes {
        if remove_source(volume) {
            volume.empty_dir.get_or_insert_default();
        }
    }
}

fn restricted_source(volume: &Volume) -> Option<&str> {
    let foreign = volume.foreign.name().filter(|name| *name != "csi");
    foreign.or(volume.nfs.as_ref().map(|_| "nfs"))
}

fn is_safe(sysctl: &Sysctl, version: SecurityVersion) -> bool {
    sysctl.is_safe_in(version.0)
}

/// The node would connect to that host on the pod's behalf.
fn names_other_host(container: &Container) -> bool {
    let probes = [
        &container.liveness_probe,
        &container.readiness_probe,
        &container.startup_probe,
    ];
    let probes = probes
        .into_iter()
        .flatten()
        .map(|probe| (&probe.http_get, &probe.tcp_socket));
    let hooks = container
        .lifecycle
        .iter()
        .flat_map(|hooks| [&hooks.post_start, &hooks.pre_stop]);
    let hooks = hooks.flatten().map(|hook| (&hook.http_get, &hook.tcp_socket));
    let mut hosts = probes.chain(hooks).flat_map(|(http, tcp)| {
        let http = http.iter().map(|action| action.host.as_str());
        http.chain(tcp.iter().map(|action| action.host.as_str()))
    });
    hosts.any(|host| !matches!(host, "" | "127.0.0.1" | "::1"))
}

fn clear_hosts(container: &mut Container) {
    let probes = [
        &mut container.liveness_probe,
        &mut container.readiness_probe,
        &mut container.startup_probe,
    ];
    let probes = probes
        .into_iter()
        .flatten()
        .map(|probe| (&mut probe.http_get, &mut probe.tcp_socket));
    let hooks = container
        .lifecycle
        .iter_mut()
        .flat_map(|hooks| [&mut hooks.post_start, &mut hooks.pre_stop]);
    for (http, tcp) in probes.chain(
        hooks
            .flatten()
            .map(|hook| (&mut hook.http_get, &mut hook.tcp_socket)),
    ) {
        http.iter_mut().for_each(|action| action.host.clear());
        tcp.iter_mut().for_each(|action| action.host.clear());
    }
}
