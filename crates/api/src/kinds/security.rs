//! Security contexts of pods and containers.

use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::is_default;
pub use crate::marks::HARDENED as HARDENED_ANNOTATION;

/// Prefix of the annotations that name a container's AppArmor profile; the container's name follows.
pub const APPARMOR_ANNOTATION: &str = "container.apparmor.security.beta.kubernetes.io/";

/// The user id for containers that must not run as root and name no user.
pub const NON_ROOT_ID: i64 = 65532;

/// Privileges of all containers of a pod; a container's own context wins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodSecurityContext {
    /// User id of the processes; the image's where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub run_as_user: Option<i64>,
    /// Group id of the processes; the image's where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub run_as_group: Option<i64>,
    /// True refuses to start a container that would run as root.
    #[serde(skip_serializing_if = "is_default")]
    pub run_as_non_root: Option<bool>,
    /// Group that owns the pod's volumes; all processes are members.
    #[serde(skip_serializing_if = "is_default")]
    pub fs_group: Option<i64>,
    /// When the files of persistent volumes are given to `fsGroup`; Always where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub fs_group_change_policy: Option<FsGroupChangePolicy>,
    /// Additional groups of the processes.
    #[serde(skip_serializing_if = "is_default")]
    pub supplemental_groups: Vec<i64>,
    /// Restricts system calls.
    #[serde(skip_serializing_if = "is_default")]
    pub seccomp_profile: Option<SeccompProfile>,
    /// Confines the processes with AppArmor.
    #[serde(skip_serializing_if = "is_default")]
    pub app_armor_profile: Option<AppArmorProfile>,
    /// The SELinux label of the processes; without effect on a node without SELinux.
    #[serde(skip_serializing_if = "is_default")]
    pub se_linux_options: Option<SELinuxOptions>,
    /// Kernel parameters of the pod's namespaces.
    #[serde(skip_serializing_if = "is_default")]
    pub sysctls: Vec<Sysctl>,
    /// Settings for Windows; without effect on Linux.
    #[serde(skip_serializing_if = "is_default")]
    pub windows_options: Option<Box<WindowsSecurityContextOptions>>,
    /// Whether the groups that the image gives its user count; Merge where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub supplemental_groups_policy: Option<SupplementalGroupsPolicy>,
    /// How volumes get the pod's SELinux label.
    #[serde(skip_serializing_if = "is_default")]
    pub se_linux_change_policy: Option<SELinuxChangePolicy>,
}

/// When the files of a persistent volume are given to the pod's `fsGroup`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum FsGroupChangePolicy {
    /// At every start of a pod.
    #[default]
    Always,
    /// Only if the top directory has another group or lacks its permissions.
    OnRootMismatch,
}

/// Whether the groups that an image gives its user count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum SupplementalGroupsPolicy {
    /// They are added to the pod's.
    #[default]
    Merge,
    /// Only the pod's groups count.
    Strict,
}

/// The method of applying a pod's SELinux label to its volumes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum SELinuxChangePolicy {
    /// Each file is labelled.
    #[default]
    Recursive,
    /// By an option of the mount, where the volume has one.
    MountOption,
}

/// Whether parts of `/proc` are masked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ProcMountType {
    /// As the engine does by default.
    #[default]
    Default,
    /// Nothing is masked; needs `hostUsers: false`.
    Unmasked,
}

/// Settings of containers on Windows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct WindowsSecurityContextOptions {
    /// The name of a group managed service account.
    #[serde(skip_serializing_if = "is_default")]
    pub gmsa_credential_spec_name: Option<String>,
    /// The specification of that account.
    #[serde(skip_serializing_if = "is_default")]
    pub gmsa_credential_spec: Option<String>,
    /// The user of the processes.
    #[serde(skip_serializing_if = "is_default")]
    pub run_as_user_name: Option<String>,
    /// True runs the container as a process of the host.
    #[serde(skip_serializing_if = "is_default")]
    pub host_process: Option<bool>,
}

/// A kernel parameter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Sysctl {
    /// Name of the parameter, such as `net.core.somaxconn`.
    pub name: String,
    /// Its value.
    pub value: String,
}

/// Privileges of a container; wins over the pod's context.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SecurityContext {
    /// User id of the processes.
    #[serde(skip_serializing_if = "is_default")]
    pub run_as_user: Option<i64>,
    /// Group id of the processes.
    #[serde(skip_serializing_if = "is_default")]
    pub run_as_group: Option<i64>,
    /// True refuses to start the container if it would run as root.
    #[serde(skip_serializing_if = "is_default")]
    pub run_as_non_root: Option<bool>,
    /// True mounts the root file system read-only; volumes stay writable.
    #[serde(skip_serializing_if = "is_default")]
    pub read_only_root_filesystem: Option<bool>,
    /// True gives the container all privileges of the host's root.
    #[serde(skip_serializing_if = "is_default")]
    pub privileged: Option<bool>,
    /// False prevents processes from gaining privileges (no_new_privs).
    #[serde(skip_serializing_if = "is_default")]
    pub allow_privilege_escalation: Option<bool>,
    /// Linux capabilities to add and to drop.
    #[serde(skip_serializing_if = "is_default")]
    pub capabilities: Option<Capabilities>,
    /// Restricts system calls.
    #[serde(skip_serializing_if = "is_default")]
    pub seccomp_profile: Option<SeccompProfile>,
    /// Confines the processes with AppArmor.
    #[serde(skip_serializing_if = "is_default")]
    pub app_armor_profile: Option<AppArmorProfile>,
    /// The SELinux label of the processes; without effect on a node without SELinux.
    #[serde(skip_serializing_if = "is_default")]
    pub se_linux_options: Option<SELinuxOptions>,
    /// Settings for Windows; without effect on Linux.
    #[serde(skip_serializing_if = "is_default")]
    pub windows_options: Option<Box<WindowsSecurityContextOptions>>,
    /// Whether parts of `/proc` are masked; Default where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub proc_mount: Option<ProcMountType>,
}

/// Linux capabilities, without the prefix `CAP_`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Capabilities {
    /// Capabilities added to the engine's default set.
    #[serde(skip_serializing_if = "is_default")]
    pub add: Vec<String>,
    /// Capabilities dropped from it; `ALL` drops every one.
    #[serde(skip_serializing_if = "is_default")]
    pub drop: Vec<String>,
}

/// Restricts system calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SeccompProfile {
    /// Source of the profile.
    #[serde(rename = "type")]
    pub r#type: SeccompProfileType,
    /// For Localhost: file name of the profile, in the node's `seccomp` directory.
    #[serde(skip_serializing_if = "is_default")]
    pub localhost_profile: String,
}

/// Source of a seccomp profile.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum SeccompProfileType {
    /// The engine's default profile.
    #[default]
    RuntimeDefault,
    /// No restriction.
    Unconfined,
    /// A file on the node.
    Localhost,
}

/// Confines processes with AppArmor.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AppArmorProfile {
    /// Source of the profile.
    pub r#type: AppArmorProfileType,
    /// For Localhost: the name of a profile that is loaded on the node.
    #[serde(skip_serializing_if = "is_default")]
    pub localhost_profile: String,
}

/// Source of an AppArmor profile.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum AppArmorProfileType {
    /// The engine's default profile, on nodes with AppArmor.
    #[default]
    RuntimeDefault,
    /// No restriction.
    Unconfined,
    /// A profile that is loaded on the node.
    Localhost,
}

/// An SELinux label; the engine chooses the parts that are not stated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SELinuxOptions {
    /// Such as `system_u`.
    #[serde(skip_serializing_if = "is_default")]
    pub user: String,
    /// Such as `system_r`.
    #[serde(skip_serializing_if = "is_default")]
    pub role: String,
    /// Such as `container_t`.
    #[serde(skip_serializing_if = "is_default")]
    pub r#type: String,
    /// Such as `s0:c1,c2`.
    #[serde(skip_serializing_if = "is_default")]
    pub level: String,
}

impl AppArmorProfile {
    /// Why this cannot be the name of a Localhost profile.
    pub(crate) fn name_problem(name: &str) -> Option<&'static str> {
        // `:` selects a policy namespace, `&` stacks profiles, and either could lead to `unconfined`.
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_./+".contains(c);
        if name == "unconfined" {
            Some("`unconfined` is no profile: use the type Unconfined")
        } else if name.is_empty() || name.len() > 255 || !name.chars().all(is_allowed) {
            Some("must name a profile with 1 to 255 letters, digits and `-_./+`")
        } else {
            None
        }
    }
}

/// From the value of an annotation.
impl FromStr for AppArmorProfile {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (r#type, name) = match (text, text.strip_prefix("localhost/")) {
            ("" | "runtime/default", _) => (AppArmorProfileType::RuntimeDefault, ""),
            ("unconfined", _) => (AppArmorProfileType::Unconfined, ""),
            (_, Some(name)) => match Self::name_problem(name) {
                Some(problem) => return Err(problem.to_owned()),
                None => (AppArmorProfileType::Localhost, name),
            },
            _ => return Err("must be runtime/default, localhost/NAME or unconfined".to_owned()),
        };
        Ok(Self {
            r#type,
            localhost_profile: name.to_owned(),
        })
    }
}

impl SELinuxOptions {
    /// The stated parts, by field name.
    pub fn parts(&self) -> impl Iterator<Item = (&'static str, &String)> {
        [
            ("user", &self.user),
            ("role", &self.role),
            ("type", &self.r#type),
            ("level", &self.level),
        ]
        .into_iter()
        .filter(|(_, value)| !value.is_empty())
    }
}

/// Sysctls that only affect the pod, with the first version that allows each.
const SAFE_SYSCTLS: [(&str, u32); 14] = [
    ("kernel.shm_rmid_forced", 0),
    ("net.ipv4.ip_local_port_range", 0),
    ("net.ipv4.ip_local_reserved_ports", 27),
    ("net.ipv4.ip_unprivileged_port_start", 0),
    ("net.ipv4.ping_group_range", 0),
    ("net.ipv4.tcp_fin_timeout", 29),
    ("net.ipv4.tcp_keepalive_intvl", 29),
    ("net.ipv4.tcp_keepalive_probes", 29),
    ("net.ipv4.tcp_keepalive_time", 29),
    ("net.ipv4.tcp_notsent_lowat", 37),
    ("net.ipv4.tcp_rmem", 32),
    ("net.ipv4.tcp_slow_start_after_idle", 37),
    ("net.ipv4.tcp_syncookies", 0),
    ("net.ipv4.tcp_wmem", 32),
];

impl Sysctl {
    /// True if this minor version of Kubernetes allows it to every pod.
    pub fn is_safe_in(&self, minor: u32) -> bool {
        let name = self.name.replace('/', ".");
        SAFE_SYSCTLS
            .iter()
            .any(|(safe, since)| *safe == name && *since <= minor)
    }
}
