//! One container of a pod.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    ContainerResourceClaim, ContainerRestartPolicy, ContainerRestartRule, ContainerRestartRuleAction,
    ImagePullPolicy, Lifecycle, ObjectFieldSelector, Probe, ResourceFieldSelector, ResourceList,
    SecurityContext, VolumeMount, is_default,
};

/// One container of a pod.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Container {
    /// Name within the pod.
    pub name: String,
    /// The image to run, such as `registry.internal/web:v2`.
    #[serde(skip_serializing_if = "is_default")]
    pub image: String,
    /// When the image is pulled; Always for `:latest` or no tag, else IfNotPresent, where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub image_pull_policy: Option<ImagePullPolicy>,
    /// The program, in place of the image's entry point; `$(VAR)` is replaced.
    #[serde(skip_serializing_if = "is_default")]
    pub command: Vec<String>,
    /// Arguments, in place of the image's; `$(VAR)` is replaced.
    #[serde(skip_serializing_if = "is_default")]
    pub args: Vec<String>,
    /// Working directory; the image's where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub working_dir: String,
    /// Ports that the container listens on.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "containerPort")))]
    pub ports: Vec<ContainerPort>,
    /// Environment variables from whole config maps and secrets; later sources win.
    #[serde(skip_serializing_if = "is_default")]
    pub env_from: Vec<EnvFromSource>,
    /// Environment variables; they win over `envFrom`.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    pub env: Vec<EnvVar>,
    /// Resource requests and limits.
    #[serde(skip_serializing_if = "is_default")]
    pub resources: ResourceRequirements,
    /// Overrides the pod's restart policy. `Always` makes an init container a sidecar: the containers after it start once
    /// it has started, it is restarted whenever it exits, and it is stopped after the others.
    #[serde(skip_serializing_if = "is_default")]
    pub restart_policy: Option<ContainerRestartPolicy>,
    /// Volumes mounted into the container.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "mountPath")))]
    pub volume_mounts: Vec<VolumeMount>,
    /// Restarts the container when it fails.
    #[serde(skip_serializing_if = "is_default")]
    pub liveness_probe: Option<Box<Probe>>,
    /// Marks the pod as not ready while it fails.
    #[serde(skip_serializing_if = "is_default")]
    pub readiness_probe: Option<Box<Probe>>,
    /// Delays the other probes until it succeeds; restarts the container when it fails.
    #[serde(skip_serializing_if = "is_default")]
    pub startup_probe: Option<Box<Probe>>,
    /// Hooks that run after the start and before the stop.
    #[serde(skip_serializing_if = "is_default")]
    pub lifecycle: Option<Box<Lifecycle>>,
    /// File in the container whose text becomes the termination message in the status; `/dev/termination-log` where not
    /// stated.
    pub termination_message_path: String,
    /// Source of the termination message.
    #[serde(skip_serializing_if = "is_default")]
    pub termination_message_policy: TerminationMessagePolicy,
    /// User, capabilities and other privileges of the container's processes.
    #[serde(skip_serializing_if = "is_default")]
    pub security_context: Option<Box<SecurityContext>>,
    /// True keeps its standard input open.
    #[serde(skip_serializing_if = "is_default")]
    pub stdin: bool,
    /// True closes standard input after the first client has detached.
    #[serde(skip_serializing_if = "is_default")]
    pub stdin_once: bool,
    /// True allocates a terminal.
    #[serde(skip_serializing_if = "is_default")]
    pub tty: bool,
    /// For ephemeral containers only: the container whose PID namespace this one joins.
    #[serde(skip_serializing_if = "is_default")]
    pub target_container_name: String,
    /// Whether a change of a resource restarts the container; it does not where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub resize_policy: Vec<ContainerResizePolicy>,
    /// Claims with the volume mode Block, as devices.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "devicePath")))]
    pub volume_devices: Vec<VolumeDevice>,
    /// Restarts by exit code. The first rule that matches decides; if none does, the container's `restartPolicy`.
    #[serde(skip_serializing_if = "is_default")]
    pub restart_policy_rules: Vec<ContainerRestartRule>,
}

impl Container {
    /// The action of the first restart rule that matches the exit code.
    pub fn restart_action(&self, exit_code: i32) -> Option<ContainerRestartRuleAction> {
        let mut rules = self.restart_policy_rules.iter();
        rules.find(|rule| rule.matches(exit_code))?.action
    }
}

impl Default for Container {
    fn default() -> Self {
        Self {
            name: String::new(),
            image: String::new(),
            image_pull_policy: None,
            command: Vec::new(),
            args: Vec::new(),
            working_dir: String::new(),
            ports: Vec::new(),
            env_from: Vec::new(),
            env: Vec::new(),
            resources: ResourceRequirements::default(),
            restart_policy: None,
            volume_mounts: Vec::new(),
            liveness_probe: None,
            readiness_probe: None,
            startup_probe: None,
            lifecycle: None,
            termination_message_path: "/dev/termination-log".to_owned(),
            termination_message_policy: TerminationMessagePolicy::File,
            security_context: None,
            stdin: false,
            stdin_once: false,
            tty: false,
            target_container_name: String::new(),
            resize_policy: Vec::default(),
            volume_devices: Vec::default(),
            restart_policy_rules: Vec::new(),
        }
    }
}

/// The effect of resizing one resource of a running container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerResizePolicy {
    /// `cpu` or `memory`.
    pub resource_name: String,
    /// RestartContainer restarts the container to resize this resource.
    pub restart_policy: ResizeRestartPolicy,
}

/// The restart policy for a resize of one resource.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ResizeRestartPolicy {
    /// The running container gets the new amount.
    #[default]
    NotRequired,
    /// The container is restarted with the new amount.
    RestartContainer,
}

/// A volume as a block device in a container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeDevice {
    /// The name of a volume of a claim.
    pub name: String,
    /// The device's path in the container.
    pub device_path: String,
}

/// Source of a container's termination message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum TerminationMessagePolicy {
    /// The file `terminationMessagePath`.
    #[default]
    File,
    /// The file; if it is empty and the container failed, the end of its log.
    FallbackToLogsOnError,
}

/// A port a container listens on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerPort {
    /// Name that probes and services can refer to.
    #[serde(skip_serializing_if = "is_default")]
    pub name: String,
    /// The port in the container, 1 to 65535.
    pub container_port: i32,
    /// Port of the node that is forwarded to this one; none where 0.
    #[serde(skip_serializing_if = "is_default")]
    pub host_port: i32,
    /// Address of the node to listen on; all where not stated.
    #[serde(skip_serializing_if = "is_default", rename = "hostIP")]
    pub host_ip: String,
    /// TCP, UDP or SCTP.
    pub protocol: Protocol,
}

/// A transport protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum Protocol {
    /// TCP.
    #[default]
    #[serde(rename = "TCP")]
    Tcp,
    /// UDP.
    #[serde(rename = "UDP")]
    Udp,
    /// SCTP.
    #[serde(rename = "SCTP")]
    Sctp,
}

impl Protocol {
    /// As documents write it.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Tcp => "TCP",
            Self::Udp => "UDP",
            Self::Sctp => "SCTP",
        }
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A variable. At most one of `value` and `valueFrom` is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EnvVar {
    /// The variable's name.
    pub name: String,
    /// Its value; `$(VAR)` is replaced.
    #[serde(skip_serializing_if = "is_default")]
    pub value: String,
    /// Source of the value.
    #[serde(skip_serializing_if = "is_default")]
    pub value_from: Option<Box<EnvVarSource>>,
}

/// Source of a variable's value. Exactly one field is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EnvVarSource {
    /// A key of a config map.
    #[serde(skip_serializing_if = "is_default")]
    pub config_map_key_ref: Option<KeySelector>,
    /// A key of a secret.
    #[serde(skip_serializing_if = "is_default")]
    pub secret_key_ref: Option<KeySelector>,
    /// A field of the pod.
    #[serde(skip_serializing_if = "is_default")]
    pub field_ref: Option<ObjectFieldSelector>,
    /// A container's request or limit.
    #[serde(skip_serializing_if = "is_default")]
    pub resource_field_ref: Option<ResourceFieldSelector>,
    /// A variable in a file that an earlier container has written.
    #[serde(skip_serializing_if = "is_default")]
    pub file_key_ref: Option<FileKeySelector>,
}

/// A variable in a file of an emptyDir volume. The file is read when the container starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct FileKeySelector {
    /// The volume's name; the container need not mount it.
    pub volume_name: String,
    /// The file's path within the volume.
    pub path: String,
    /// The variable's name in the file.
    pub key: String,
    /// True where the file or the variable may be missing.
    #[serde(skip_serializing_if = "is_default")]
    pub optional: Option<bool>,
}

/// A key of a config map or secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct KeySelector {
    /// Name of the config map or secret.
    pub name: String,
    /// The key.
    pub key: String,
    /// True where the object or the key may be missing.
    #[serde(skip_serializing_if = "is_default")]
    pub optional: Option<bool>,
}

/// Environment variables from a whole config map or secret. Exactly one of `configMapRef` and `secretRef` is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EnvFromSource {
    /// Prefix for the variables' names.
    #[serde(skip_serializing_if = "is_default")]
    pub prefix: String,
    /// The config map.
    #[serde(skip_serializing_if = "is_default")]
    pub config_map_ref: Option<EnvSourceRef>,
    /// The secret.
    #[serde(skip_serializing_if = "is_default")]
    pub secret_ref: Option<EnvSourceRef>,
}

/// A config map or secret by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EnvSourceRef {
    /// Its name.
    pub name: String,
    /// True where it may be missing.
    #[serde(skip_serializing_if = "is_default")]
    pub optional: Option<bool>,
}

/// Resource requests and limits of a container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ResourceRequirements {
    /// The most that the container may use.
    #[serde(skip_serializing_if = "is_default")]
    pub limits: ResourceList,
    /// Reserved for the container on its node; the limits where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub requests: ResourceList,
    /// The entries of the pod's `resourceClaims` that the container uses.
    #[serde(skip_serializing_if = "is_default")]
    pub claims: Vec<ContainerResourceClaim>,
}
