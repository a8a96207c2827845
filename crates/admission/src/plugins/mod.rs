//! The rules behind the steps, one file for each subject. Stated fields win over defaults, and every rule is idempotent.

mod apparmor;
pub mod attachments;
pub mod claim;
pub(crate) mod cluster_network_policy;
pub(crate) mod default_tolerations;
pub(crate) mod foreign_controllers;
pub(crate) mod host_devices;
pub mod image_volumes;
pub mod ingress;
pub(crate) mod limit_ranger;
pub(crate) mod memory_pressure;
pub(crate) mod missing_owners;
pub mod mutual_tls;
pub(crate) mod pod_defaults;
pub(crate) mod pod_security;
pub(crate) mod priority;
pub(crate) mod rollout_format;
pub mod run_once;
pub(crate) mod runtime_class;
pub(crate) mod selector;
pub(crate) mod service_account;
pub(crate) mod stack_images;
pub(crate) mod storage_protection;
pub(crate) mod template_warnings;
pub(crate) mod tier;
pub(crate) mod token;
pub(crate) mod update;
