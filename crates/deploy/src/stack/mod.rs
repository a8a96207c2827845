//! Stacks from Compose files. A stack is the objects with its label, in the namespace of its name.

mod adoption;
mod builder;
mod control;
mod deploy;
mod docker;
mod duplicates;
mod earlier;
mod former;
mod images;
pub mod inventory;
mod local_node;
mod one_off;
mod options;
mod placement;
mod plan;
mod ports;
pub mod project;
mod release;
mod remove;
mod requirements;
mod run_state;
mod running;
mod services;
mod starts;
pub mod status;
mod survey;
mod wait;

pub use adoption::hand_back;
pub use images::provide_images;
pub use one_off::OneOff;
pub use options::{Building, DeployOptions};
pub use release::deploy;
pub(crate) use release::redeploy;
pub use remove::{RemoveOptions, remove};
pub use services::Services;
pub use survey::Survey;
