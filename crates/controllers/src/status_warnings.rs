//! The warnings of `skep status` about privileges, ports and routes.

use skep_admission::privileges;
use skep_state::State;

use crate::{attachment, gateway};

/// One line for each object with a privilege that its namespace does not grant, or that is not served as it is written.
pub fn status_warnings(state: &State) -> Vec<String> {
    let mut lines = gateway::warnings(state);
    lines.extend(attachment::warnings(state));
    privileges::warnings(state, lines)
}
