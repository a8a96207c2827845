//! Admission: the defaults, checks and warnings that an object passes before it is stored. Pure.

pub mod certificates;
pub mod gateway;
pub mod grants;
pub mod image_policies;
pub mod load_balancer;
pub mod older_agents;
pub mod owners;
pub mod plugins;
pub mod privileges;
pub mod well_known;

pub use plugins::{
    add_default_tolerations, beyond_limit_ranges, check, forbids, future_pod, keep_additions, object,
    object_by, pod, pod_security_refusal,
};
