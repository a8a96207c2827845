//! Refuses the removal of a voter if the remaining voters would have no quorum. Raft cannot take such a change back: it is in force
//! as soon as it is logged.

use futures::{StreamExt, stream::FuturesUnordered};

use crate::{Member, MembershipError, Role, store::Inner};

/// How often a voter is probed before it counts as unreachable.
const ATTEMPTS: usize = 3;

impl Inner {
    /// Asks the voters now, as the last heartbeat of a server that has just died is still fresh.
    pub(crate) async fn check_quorum_without(&self, leaving: &Member) -> Result<(), MembershipError> {
        let mut voters = self.view.borrow().members.to_vec();
        voters.retain(|(member, role)| *role == Role::Voter && member.id != leaving.id);
        if voters.is_empty() {
            return Err(MembershipError::LastVoter { id: leaving.id });
        }
        let mut answers = FuturesUnordered::new();
        for (voter, _) in &voters {
            answers.push(self.name_if_silent(voter));
        }
        let mut needed = voters.len() / 2 + 1;
        let mut silent = Vec::new();
        while let Some(answer) = answers.next().await {
            match answer {
                Some(name) => silent.push(name),
                None if needed == 1 => return Ok(()),
                None => needed -= 1,
            }
        }
        silent.sort();
        let name = leaving.name.clone();
        Err(MembershipError::QuorumLoss { name, silent })
    }

    /// A stalled voter answers, but acknowledges no write.
    async fn name_if_silent(&self, voter: &Member) -> Option<String> {
        if self.stall_of(voter.id).is_some() {
            return Some(voter.name.clone());
        }
        for _ in 0..ATTEMPTS {
            if self.answers(voter).await {
                return None;
            }
        }
        Some(voter.name.clone())
    }
}
