//! The closed set of operations that the dashboard may request. A server parses one, and hands it to `skep app operate` as an
//! [`OperationSpec`]. Page, server and process are of one release, so none of this is a stable API.

mod action;
mod names;

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
pub use skep_deploy_pull_plan::Access;

pub use self::{
    action::{Action, Bundle, Control, Edit, Files, Git, Policy, Restore, Role, Upload, Verb},
    names::{AppName, Name},
};

/// The line on the process's standard input.
#[derive(Serialize, Deserialize)]
pub struct OperationSpec {
    /// The work.
    pub operation: Operation,
    /// With a token of the signed-in user.
    pub access: Access,
    /// The process's own directory, which is deleted with it.
    pub directory: PathBuf,
}

impl OperationSpec {
    /// The name of an uploaded bundle in the directory.
    pub const BUNDLE: &str = "bundle";
}

/// The process reports progress and errors on standard error, and a result on standard output.
#[derive(Serialize, Deserialize)]
pub enum Operation {
    /// Ends with the request that waits for it.
    Query(Query),
    /// Continues without the browser.
    Action(Box<Action>),
    /// The status of the channel in this directory. It is no [`Query`], as only the server may choose a path.
    Channel(PathBuf),
}

/// A question whose answer is JSON.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Query {
    /// `skep stack services` for this stack.
    Services(Name),
    /// The files and values of the last release, for an [`Edit`].
    Source(AppName),
    /// A unified diff from the release with the first number to that with the second.
    Difference(AppName, i32, i32),
    /// `skep backup ls` for this schedule.
    Backups(Name),
    /// The data that goes if an object is deleted.
    Losses {
        /// The API group of its kind.
        group: String,
        /// The plural of its kind.
        resource: String,
        /// Empty for a kind without namespaces.
        namespace: String,
        /// Its name.
        name: String,
    },
}
