//! The keys of the Compose specification, and the shapes of their values.

use serde_json::{Value as Json, json};

use self::Shape::{
    Any, Bool, Context, Count, Decimal, Duration, Either, Environment, Ignored, Kept, List, Mode, Named,
    OneOf, Pairs, Path, Ports, Record, Required, Short, Size, Text, Warned, Whole,
};
use super::short;

/// The allowed shape of a value.
#[derive(Clone, Copy)]
pub(super) enum Shape {
    /// Not checked: skep reports or ignores it as a whole.
    Any,
    Text,
    Bool,
    Count,
    /// An integer, which may be negative.
    Whole,
    Decimal,
    Duration,
    Size,
    /// A port, or a range of ports.
    Ports,
    /// Permission bits.
    Mode,
    /// A path relative to the Compose file.
    Path,
    /// A path, or the URL of a repository or an archive.
    Context,
    OneOf(&'static [&'static str]),
    /// A single scalar stands for a list of one.
    List(&'static Shape),
    /// A mapping of texts, or a list of `KEY=value`.
    Pairs,
    /// Pairs in which a missing value differs from an empty one.
    Environment,
    /// A mapping with the user's keys, or a list of these keys.
    Named(&'static Shape),
    /// A mapping with these keys; those of one shape are separated by spaces.
    Record(Fields),
    /// A key that its record has to have.
    Required(&'static Shape),
    /// A scalar is a short form, which the function expands.
    Short(fn(&str) -> Result<Json, String>, &'static Shape),
    /// A scalar for which the function may have a warning.
    Warned(fn(&str) -> Option<String>, &'static Shape),
    /// A scalar of the first shape, or a mapping of the second.
    Either(&'static Shape, &'static Shape),
    /// A key whose zero or empty value is printed, as it differs from the default.
    Kept(&'static Shape),
    /// A key whose mistakes are only warned of: skep does not honour it, or released versions did not.
    Ignored(&'static Shape),
}

impl Shape {
    /// The shape of the long form, for shapes that only add a rule to it.
    pub(super) fn inner(self) -> Option<Self> {
        match self {
            Required(inner) | Short(_, inner) | Warned(_, inner) | Kept(inner) | Ignored(inner) => {
                Some(*inner)
            }
            _ => None,
        }
    }
}

pub(super) type Fields = &'static [(&'static str, Shape)];

/// Each key of a record, with its shape.
pub(super) fn keys(fields: Fields) -> impl Iterator<Item = (&'static str, Shape)> {
    fields
        .iter()
        .flat_map(|(keys, shape)| keys.split(' ').map(|key| (key, *shape)))
}

const TEXTS: Shape = List(&Text);
const GRANTS: Shape = List(&Short(|source| Ok(json!({"source": source})), &GRANT));
const COMMAND: Shape = Kept(&Warned(short::command_warning, &Short(short::command, &TEXTS)));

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
    ("external internal attachable", Bool),
    ("enable_ipv4 enable_ipv6", Kept(&Bool)),
    ("driver_opts labels", Pairs),
    ("ipam", Ignored(&IPAM)),
]);

const IPAM: Shape = Record(&[
    ("driver", Text),
    ("options", Pairs),
    (
        "config",
        List(&Record(&[
            ("subnet gateway ip_range", Text),
            ("aux_addresses", Pairs),
        ])),
    ),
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
    ("privileged read_only stdin_open tty", Bool),
    ("init attach", Kept(&Bool)),
    ("oom_kill_disable use_api_socket", Bool),
    ("cap_add cap_drop group_add security_opt profiles tmpfs", TEXTS),
    ("dns dns_opt dns_search links external_links volumes_from", TEXTS),
    ("build", Short(|context| Ok(json!({"context": context})), &BUILD)),
    ("command entrypoint", COMMAND),
    ("environment", Environment),
    ("labels annotations sysctls", Pairs),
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
    (
        "volumes",
        List(&Warned(short::mount_warning, &Short(short::mount, &MOUNT))),
    ),
    ("secrets configs", GRANTS),
    ("post_start pre_stop", List(&HOOK)),
    ("gpus", List(&Short(|count| Ok(json!({"count": count})), &DEVICE))),
    ("scale", Kept(&Count)),
    ("cpus", Decimal),
    ("mem_limit mem_reservation shm_size", Size),
    ("stop_grace_period", Kept(&Duration)),
    (
        "logging",
        Ignored(&Record(&[("driver", Text), ("options", Pairs)])),
    ),
    ("ulimits", ULIMITS),
    ("devices", Ignored(&List(&Short(short::device, &HOST_DEVICE)))),
    ("device_cgroup_rules", Ignored(&TEXTS)),
    ("develop", Ignored(&Record(&[("watch", List(&WATCH))]))),
    ("cpu_count cpu_shares cpu_quota cpu_period", Ignored(&Whole)),
    (
        "cpu_rt_period cpu_rt_runtime oom_score_adj pids_limit",
        Ignored(&Whole),
    ),
    ("cpu_percent", Ignored(&Decimal)),
    ("mem_swappiness memswap_limit", Ignored(&Size)),
    (
        "cpuset cgroup cgroup_parent domainname mac_address",
        Ignored(&Text),
    ),
    (
        "uts userns_mode isolation pull_refresh_after volume_driver",
        Ignored(&Text),
    ),
    ("storage_opt", Ignored(&Pairs)),
    ("blkio_config credential_spec provider models", Any),
]);

const ULIMITS: Shape = Ignored(&Named(&Either(&Whole, &Record(&[("soft hard", Kept(&Whole))]))));

const HOST_DEVICE: Shape = Record(&[("source target permissions", Text)]);

const WATCH: Shape = Record(&[
    ("path", Path),
    ("action target", Text),
    ("include ignore", TEXTS),
    ("initial_sync", Bool),
    (
        "exec",
        Record(&[
            ("command", COMMAND),
            ("user working_dir", Text),
            ("environment", Environment),
            ("privileged", Bool),
        ]),
    ),
]);

const BUILD: Shape = Record(&[
    ("context", Context),
    ("dockerfile dockerfile_inline target network isolation", Text),
    ("provenance sbom", Text),
    ("args", Environment),
    ("labels ssh", Pairs),
    ("additional_contexts", Named(&Context)),
    ("tags platforms cache_from cache_to no_cache_filter", TEXTS),
    ("entitlements extra_hosts", TEXTS),
    ("no_cache pull privileged", Bool),
    ("shm_size", Size),
    ("secrets", GRANTS),
    ("ulimits", ULIMITS),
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
    ("required", Kept(&Bool)),
    ("restart", Bool),
]);

const HEALTHCHECK: Shape = Record(&[
    ("test", Short(|line| Ok(json!(["CMD-SHELL", line])), &TEXTS)),
    ("interval timeout start_period start_interval", Kept(&Duration)),
    ("retries", Kept(&Count)),
    ("disable", Bool),
]);

const ATTACHMENT: Shape = Record(&[
    ("aliases", TEXTS),
    (
        "ipv4_address ipv6_address mac_address interface_name",
        Ignored(&Text),
    ),
    ("link_local_ips", Ignored(&TEXTS)),
    ("driver_opts", Ignored(&Pairs)),
    ("priority gw_priority", Ignored(&Whole)),
]);

const PORT: Shape = Record(&[
    ("target", Required(&Ports)),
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
            ("create_host_path", Kept(&Bool)),
        ]),
    ),
    (
        "volume",
        Record(&[("nocopy", Bool), ("subpath", Text), ("labels", Pairs)]),
    ),
    ("tmpfs", Record(&[("size", Size), ("mode", Ignored(&Whole))])),
    ("image", Any),
]);

const GRANT: Shape = Record(&[
    ("source", Required(&Text)),
    ("target uid gid", Text),
    ("mode", Mode),
]);

const HOOK: Shape = Record(&[
    ("command", Required(&COMMAND)),
    ("user working_dir", Text),
    ("environment", Environment),
    ("privileged", Bool),
]);

const DEPLOY: Shape = Record(&[
    (
        "mode",
        OneOf(&["replicated", "global", "replicated-job", "global-job"]),
    ),
    ("endpoint_mode", OneOf(&["vip", "dnsrr"])),
    ("replicas", Kept(&Count)),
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
    ("parallelism", Kept(&Count)),
    ("delay monitor", Duration),
    ("failure_action", OneOf(&["pause", "continue", "rollback"])),
    ("max_failure_ratio", Decimal),
    ("order", OneOf(&["stop-first", "start-first"])),
]);

const LIMITS: Shape = Record(&[("cpus", Decimal), ("memory", Size), ("pids", Ignored(&Whole))]);

const RESERVATIONS: Shape = Record(&[
    ("cpus", Decimal),
    ("memory", Size),
    ("devices", List(&DEVICE)),
    (
        "generic_resources",
        List(&Record(&[("discrete_resource_spec", Required(&RESOURCE))])),
    ),
]);

const RESOURCE: Shape = Record(&[("kind", Required(&Text)), ("value", Required(&Count))]);

const DEVICE: Shape = Record(&[
    ("capabilities device_ids", TEXTS),
    (
        "count",
        Short(
            |count| Ok(json!(if count == "-1" { "all" } else { count })),
            &Text,
        ),
    ),
    ("driver", Text),
    ("options", Pairs),
]);

const RESTART: Shape = Record(&[
    (
        "condition",
        OneOf(&["any", "on-failure", "none", "always", "unless-stopped", "no"]),
    ),
    ("delay window", Kept(&Duration)),
    ("max_attempts", Kept(&Count)),
]);

const PLACEMENT: Shape = Record(&[
    ("constraints", TEXTS),
    ("preferences", List(&Record(&[("spread", Required(&Text))]))),
    ("max_replicas_per_node", Count),
]);
