//! Compose files as skep's objects. Pure: files and variables come from the caller.
//!
//! [`load()`] parses, interpolates, checks and merges the files into a [`Project`], in which every value has its long form
//! and its location. [`convert()`] turns a project into the objects of a [`Stack`]. Both report errors and warnings to a
//! [`Report`], and return nothing after an error.

mod build;
mod convert;
mod files;
mod load;
mod node;
mod report;
mod site;
mod units;

pub use build::{Build, BuildPolicy};
pub use convert::{
    CONTAINER_NAME, MOUNTED_FILES, NO_ENTRYPOINT, Options, Requirement, SPEC_HASH, Stack, convert,
};
pub use files::{Entry, FILE_BYTES_MAX, Files};
pub use load::{Input, Outline, Project, Source, Variables, load, load_only, split_command, variables};
pub use report::{Diagnostic, Location, Report, Severity};
pub use site::{
    Adopted, Directory, ExistingClaim, ExistingNetwork, ExistingService, ExistingWorkload, Site,
    Surroundings, Upload,
};
pub use skep_net_plan::attachment::definition_kind as network_definition_kind;
