//! The keys of the Compose specification, and the shapes of their values.

use serde_json::{Value as Json, json};

use self::Shape::{
    Any, Bool, Checked, Context, Count, List, Mode, Named, OneOf, Pairs, Path, Record, Required, Short, Text,
};
use super::short;
use crate::units;

/// What a value may be.
#[derive(Clone, Copy)]
pub(super) enum Shape {
    /// Not checked: skep reports or ignores it as a whole.
    Any,
    Text,
    Bool,
    Count,
    /// Permission bits.
    Mode,
    /// A path relative to the Compose file.
    Path,
    /// A path, or the URL of a repository or an archive.
    Context,
    /// A text for which the function finds no problem.
    Checked(fn(&str) -> Option<String>),
    OneOf(&'static [&'static str]),
    /// A single scalar stands for a list of one.
    List(&'static Shape),
    /// A mapping of texts, or a list of `KEY=value`.
    Pairs,
    /// A mapping with the user's keys, or a list of these keys.
    Named(&'static Shape),
    /// A mapping with these keys; those of one shape are separated by spaces.
    Record(Fields),
    /// A key that its record has to have.
    Required(&'static Shape),
    /// A scalar is a short form, which the function expands.
    Short(fn(&str) -> Result<Json, String>, &'static Shape),
}

pub(super) type Fields = &'static [(&'static str, Shape)];

/// Each key of a record, with its shape.
pub(super) fn keys(fields: Fields) -> impl Iterator<Item = (&'static str, Shape)> {
    fields
        .iter()
        .flat_map(|(keys, shape)| keys.split(' ').map(|key| (key, *shape)))
}

const DURATION: Shape = Checked(|text| units::duration(text).err());
const SIZE: Shape = Checked(|text| units::size(text).err());
const CPUS: Shape = Checked(|text| units::cpus(text).err());
const PORTS: Shape = Checked(|text| units::ports(text).err());
const TEXTS: Shape = List(&Text);
const GRANTS: Shape = List(&Short(|source| Ok(json!({"source": source})), &GRANT));
const COMMAND: Shape = Short(short::command, &TEXTS);

pub(super) const FILE: Shape = Record(&[
    ("version name", Text),
    (
        "include",
        List(&Short(|path| Ok(json!({"path": path})), &INCLUDE)),
    ),
    ("services", Named(&SERVICE)),
    ("networks", Named(&NETWORK)),
    ("volumes", Named(&VOLUME)),
    ("secrets configs", Named(&CONTENT)),
    ("models", Any),
]);

const INCLUDE: Shape = Record(&[
    ("path", Required(&List(&Path))),
    ("env_file", List(&Path)),
    ("project_directory", Path),
]);

const NETWORK: Shape = Record(&[
    ("name driver", Text),
    ("external internal attachable enable_ipv4 enable_ipv6", Bool),
    ("driver_opts labels", Pairs),
    ("ipam", Any),
]);

const VOLUME: Shape = Record(&[
    ("name driver", Text),
    ("external", Bool),
    ("driver_opts labels", Pairs),
]);

const CONTENT: Shape = Record(&[
    ("name content environment driver template_driver", Text),
    ("file", Path),
    ("external", Bool),
    ("driver_opts labels", Pairs),
]);

const SERVICE: Shape = Record(&[
    (
        "image container_name hostname working_dir user restart pull_policy",
        Text,
    ),
    ("network_mode pid ipc platform runtime stop_signal", Text),
    ("privileged read_only stdin_open tty init attach", Bool),
    ("oom_kill_disable use_api_socket", Bool),
    ("cap_add cap_drop group_add security_opt profiles tmpfs", TEXTS),
    ("dns dns_opt dns_search links external_links volumes_from", TEXTS),
    ("build", Short(|context| Ok(json!({"context": context})), &BUILD)),
    ("command entrypoint", COMMAND),
    ("environment labels annotations sysctls", Pairs),
    (
        "env_file label_file",
        List(&Short(|path| Ok(json!({"path": path})), &ENV_FILE)),
    ),
    (
        "extends",
        Short(|service| Ok(json!({"service": service})), &EXTENDS),
    ),
    ("depends_on", Named(&DEPENDENCY)),
    ("deploy", DEPLOY),
    ("healthcheck", HEALTHCHECK),
    ("networks", Named(&ATTACHMENT)),
    ("extra_hosts", TEXTS),
    ("ports expose", List(&Short(short::port, &PORT))),
    ("volumes", List(&Short(short::mount, &MOUNT))),
    ("secrets configs", GRANTS),
    ("post_start pre_stop", List(&HOOK)),
    ("gpus", List(&Short(|count| Ok(json!({"count": count})), &DEVICE))),
    ("scale", Count),
    ("cpus", CPUS),
    ("mem_limit mem_reservation shm_size", SIZE),
    ("stop_grace_period", DURATION),
    ("develop logging ulimits devices device_cgroup_rules", Any),
    (
        "cpu_count cpu_percent cpu_shares cpu_quota cpu_period cpuset",
        Any,
    ),
    (
        "cpu_rt_period cpu_rt_runtime blkio_config cgroup cgroup_parent",
        Any,
    ),
    (
        "mem_swappiness memswap_limit oom_score_adj pids_limit storage_opt",
        Any,
    ),
    ("domainname mac_address uts userns_mode isolation", Any),
    ("credential_spec provider models pull_refresh_after", Any),
    ("volume_driver", Any),
]);

const BUILD: Shape = Record(&[
    ("context", Context),
    ("dockerfile dockerfile_inline target network isolation", Text),
    ("provenance sbom", Text),
    ("args labels ssh", Pairs),
    ("additional_contexts", Named(&Context)),
    ("tags platforms cache_from cache_to no_cache_filter", TEXTS),
    ("entitlements extra_hosts", TEXTS),
    ("no_cache pull privileged", Bool),
    ("shm_size", SIZE),
    ("secrets", GRANTS),
    ("ulimits", Any),
]);

const ENV_FILE: Shape = Record(&[
    ("path", Required(&Path)),
    ("required", Bool),
    ("format", OneOf(&["raw"])),
]);

const EXTENDS: Shape = Record(&[("service", Required(&Text)), ("file", Path)]);

const DEPENDENCY: Shape = Record(&[
    (
        "condition",
        OneOf(&[
            "service_started",
            "service_healthy",
            "service_completed_successfully",
        ]),
    ),
    ("required restart", Bool),
]);

const HEALTHCHECK: Shape = Record(&[
    ("test", Short(|line| Ok(json!(["CMD-SHELL", line])), &TEXTS)),
    ("interval timeout start_period start_interval", DURATION),
    ("retries", Count),
    ("disable", Bool),
]);

const ATTACHMENT: Shape = Record(&[
    ("aliases", TEXTS),
    ("ipv4_address ipv6_address link_local_ips mac_address", Any),
    ("interface_name driver_opts priority gw_priority", Any),
]);

const PORT: Shape = Record(&[
    ("target", Required(&PORTS)),
    ("published host_ip name app_protocol", Text),
    ("protocol", OneOf(&["tcp", "udp", "sctp"])),
    ("mode", OneOf(&["ingress", "host"])),
]);

const MOUNT: Shape = Record(&[
    (
        "type",
        OneOf(&["volume", "bind", "tmpfs", "npipe", "cluster", "image"]),
    ),
    ("target", Required(&Text)),
    ("source consistency", Text),
    ("read_only", Bool),
    (
        "bind",
        Record(&[
            ("propagation", OneOf(short::PROPAGATIONS)),
            ("recursive selinux", Text),
            ("create_host_path", Bool),
        ]),
    ),
    (
        "volume",
        Record(&[("nocopy", Bool), ("subpath", Text), ("labels", Pairs)]),
    ),
    ("tmpfs", Record(&[("size", SIZE), ("mode", Any)])),
    ("image", Any),
]);

const GRANT: Shape = Record(&[
    ("source", Required(&Text)),
    ("target uid gid", Text),
    ("mode", Mode),
]);

const HOOK: Shape = Record(&[
    ("command", Required(&COMMAND)),
    ("user working_dir environment", Any),
    ("privileged", Bool),
]);

const DEPLOY: Shape = Record(&[
    (
        "mode",
        OneOf(&["replicated", "global", "replicated-job", "global-job"]),
    ),
    ("endpoint_mode", OneOf(&["vip", "dnsrr"])),
    ("replicas", Count),
    ("labels", Pairs),
    ("update_config rollback_config", UPDATE),
    (
        "resources",
        Record(&[("limits", LIMITS), ("reservations", RESERVATIONS)]),
    ),
    ("restart_policy", RESTART),
    ("placement", PLACEMENT),
]);

const UPDATE: Shape = Record(&[
    ("parallelism", Count),
    ("delay monitor", DURATION),
    ("failure_action", OneOf(&["pause", "continue", "rollback"])),
    ("max_failure_ratio", Text),
    ("order", OneOf(&["stop-first", "start-first"])),
]);

const LIMITS: Shape = Record(&[("cpus", CPUS), ("memory", SIZE), ("pids", Any)]);

const RESERVATIONS: Shape = Record(&[
    ("cpus", CPUS),
    ("memory", SIZE),
    ("devices", List(&DEVICE)),
    (
        "generic_resources",
        List(&Record(&[("discrete_resource_spec", Required(&RESOURCE))])),
    ),
]);

const RESOURCE: Shape = Record(&[("kind", Required(&Text)), ("value", Required(&Count))]);

const DEVICE: Shape = Record(&[
    ("capabilities device_ids", TEXTS),
    ("count driver", Text),
    ("options", Pairs),
]);

const RESTART: Shape = Record(&[
    (
        "condition",
        OneOf(&["any", "on-failure", "none", "always", "unless-stopped", "no"]),
    ),
    ("delay window", DURATION),
    ("max_attempts", Count),
]);

const PLACEMENT: Shape = Record(&[
    ("constraints", TEXTS),
    ("preferences", List(&Record(&[("spread", Required(&Text))]))),
    ("max_replicas_per_node", Count),
]);
