//! [`Gate`]: lets the server have the changes of a pass reviewed before they are written.

use skep_api::ObjectKey;
use skep_state::Change;

use super::Work;
use crate::{Controller, Reconciled};

/// Decides which changes are written now. By default, all are.
pub trait Gate {
    /// May take changes out of what a controller wants, and put their reviewed forms in when it wants them again.
    fn pass(&mut self, _controller: &dyn Controller, _work: &Work, _wanted: &mut Reconciled) {}

    /// True if the scheduler's changes for a pod wait for [`super::Manager::release`]. The pod keeps its room meanwhile.
    fn holds(&mut self, _pod: &ObjectKey, _changes: &[Change]) -> bool {
        false
    }

    /// True if the gate itself writes a change whose result nobody waits for.
    fn takes(&mut self, _controller: &'static str, _change: &Change) -> bool {
        false
    }
}

/// The message of a webhook or a policy that has refused a change, or failed.
#[derive(Clone, Debug)]
pub struct Refused(pub String);

pub(super) struct Open;

impl Gate for Open {}
