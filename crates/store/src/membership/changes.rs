//! Forwards a membership change or a leadership transfer to the leader, and carries it out there.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use openraft::{
    ChangeMembers,
    async_runtime::watch::WatchReceiver,
    errors::{ChangeMembershipError, ClientWriteError, RaftError},
};
use tokio::time::{Instant, sleep, timeout};

use super::LIST_LIMIT;
use crate::{
    Member, MemberStatus, MembershipError, Role,
    find_leader::Target,
    member::NodeInfo,
    peers::{Manage, Reply, Request, RpcError},
    raft::Types,
    store::Inner,
};

/// Timeout of an attempt with one leader; includes the learner's time to catch up.
const ATTEMPT_LIMIT: Duration = Duration::from_secs(45);

/// A learner has caught up if it lacks at most this many entries.
const LAG_MAX: u64 = 256;

/// Timeout for a new leader to take over.
const TRANSFER_LIMIT: Duration = Duration::from_secs(3);

/// Polling interval for changes without a notification.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

type Members = Result<Vec<MemberStatus>, MembershipError>;

type Changes = ChangeMembers<u64, NodeInfo>;

impl Inner {
    /// Runs a change on the leader, wherever that is.
    pub(crate) async fn manage(&self, manage: Manage, limit: Duration) -> Members {
        let mut search = self.find_leader(limit);
        let mut lost = false;
        let request = Request::Manage(manage.clone());
        loop {
            let attempt = match search.target() {
                Target::Here => self.manage_here(manage.clone()).await,
                Target::There(member) => {
                    let limit = search.left().min(ATTEMPT_LIMIT);
                    match self.peers.call(&member, &request, limit).await {
                        Ok(Reply::Manage(answer)) => answer,
                        Ok(_) | Err(RpcError::Lost(_) | RpcError::TimedOut) => {
                            lost = true;
                            Err(MembershipError::NoLeader)
                        }
                        Err(_) => Err(MembershipError::NoLeader),
                    }
                }
                Target::Nobody => Err(MembershipError::NoLeader),
            };
            match attempt {
                // The earlier attempt may have succeeded although its answer was lost.
                Err(MembershipError::Unknown { .. }) if lost && matches!(manage, Manage::Remove(_)) => {
                    return Ok(self.statuses());
                }
                Err(MembershipError::NoLeader | MembershipError::InProgress) => {}
                other => return other,
            }
            if lost && matches!(manage, Manage::Transfer(_)) {
                return Err(MembershipError::Transfer(
                    "the old leader was lost on the way".to_owned(),
                ));
            }
            if !search.again().await {
                return attempt;
            }
        }
    }

    /// Runs a change on this server, which has to be the leader.
    pub(crate) async fn manage_here(&self, manage: Manage) -> Members {
        if !self.view.borrow().leads {
            return Err(MembershipError::NoLeader);
        }
        match manage {
            Manage::List => {}
            Manage::Add(member) => self.add(member).await?,
            Manage::Promote(id) => self.promote(id).await?,
            Manage::Remove(id) => self.remove(id).await?,
            Manage::Update(member) => self.update(member).await?,
            Manage::Transfer(to) => self.transfer(to).await?,
        }
        Ok(self.statuses())
    }

    async fn add(&self, member: Member) -> Result<(), MembershipError> {
        if !self.peers.any() {
            return Err(MembershipError::Alone);
        }
        self.wait_for_members().await?;
        let known = self.view.borrow().member(member.id).cloned();
        match known {
            Some(known) if known == member => return Ok(()),
            Some(Member { id, name, .. }) => return Err(MembershipError::Taken { id, name }),
            None if !self.shared.numbers().is_unused(member.id) => {
                return Err(MembershipError::Taken {
                    id: member.id,
                    name: "the number of a server that was removed".to_owned(),
                });
            }
            None => {}
        }
        self.change(ChangeMembers::AddNodes(one(&member)), true).await
    }

    async fn promote(&self, id: u64) -> Result<(), MembershipError> {
        let (member, role) = self.find(id)?;
        if role == Role::Voter {
            return Ok(());
        }
        self.wait_for_catch_up(id).await?;
        let mut steps = vec![ChangeMembers::AddVoterIds(BTreeSet::from([id]))];
        let view = self.view.borrow().clone();
        let same_name =
            |other: &Member| other.id != id && !other.name.is_empty() && other.name == member.name;
        for (other, role) in view.members.iter().filter(|(other, _)| same_name(other)) {
            if self.answers(other).await {
                return Err(MembershipError::Lives(other.clone()));
            }
            tracing::info!(
                old = other.id,
                new = id,
                name = other.name,
                "a server rejoins as the same member"
            );
            steps.push(removal(other.id, *role));
        }
        self.change(ChangeMembers::Batch(steps), false).await
    }

    async fn remove(&self, id: u64) -> Result<(), MembershipError> {
        let _removing = self
            .removing
            .try_lock()
            .map_err(|_| MembershipError::InProgress)?;
        let (member, role) = self.find(id)?;
        if role == Role::Voter {
            self.check_quorum_without(&member).await?;
        }
        self.change(removal(id, role), false).await
    }

    async fn update(&self, member: Member) -> Result<(), MembershipError> {
        let (known, _) = self.find(member.id)?;
        if known == member {
            return Ok(());
        }
        if known.address != member.address && self.is_elsewhere(&known, &member).await {
            return Err(MembershipError::Lives(known));
        }
        tracing::info!(
            id = member.id,
            name = member.name,
            old = known.address,
            new = member.address,
            "a server's address has changed"
        );
        self.change(ChangeMembers::SetNodes(one(&member)), true).await
    }

    async fn transfer(&self, to: Option<u64>) -> Result<(), MembershipError> {
        let me = self.config.member.id;
        let to = match to {
            Some(id) if id == me => return Ok(()),
            Some(id) => match self.find(id)? {
                (_, Role::Voter) => id,
                (_, Role::Learner) => {
                    let why = format!("server {id} is a learner: promote it first");
                    return Err(MembershipError::Transfer(why));
                }
            },
            None => self
                .transferee()
                .ok_or_else(|| MembershipError::Transfer("there is no other voter in reach".to_owned()))?,
        };
        let trigger = self.raft.trigger();
        let requested = trigger.transfer_leader(to).await;
        requested.map_err(|_| MembershipError::Stopped)?;
        let mut view = self.view.clone();
        let taken = view.wait_for(|view| view.leader.is_some_and(|leader| leader != me));
        match timeout(TRANSFER_LIMIT, taken).await {
            Ok(Ok(view)) if view.leader == Some(to) => Ok(()),
            Ok(Ok(_)) => Err(MembershipError::Transfer("another server was faster".to_owned())),
            Ok(Err(_)) => Err(MembershipError::Stopped),
            Err(_) => Err(MembershipError::Transfer(format!("server {to} did not take it"))),
        }
    }

    /// The reachable voter that lacks the fewest entries.
    pub(crate) fn transferee(&self) -> Option<u64> {
        let me = self.config.member.id;
        self.statuses()
            .into_iter()
            .filter(|status| status.role == Role::Voter && status.member.id != me)
            .filter_map(|status| Some((status.reached?, status.member.id)))
            .min()
            .map(|(_, id)| id)
    }

    async fn wait_for_catch_up(&self, id: u64) -> Result<(), MembershipError> {
        let deadline = Instant::now() + ATTEMPT_LIMIT;
        let committed = self.committed();
        loop {
            let status = self.statuses().into_iter().find(|status| status.member.id == id);
            let status = status.ok_or(MembershipError::Unknown { id })?;
            let lag = status.reached;
            // A small lag alone may be that of a learner which takes no entries.
            let has_caught_up = lag.is_some_and(|lag| lag <= LAG_MAX) && self.has_replicated(id, committed);
            // A learner that has just died still counts as reached, and the quorum may need its vote.
            if has_caught_up && self.answers(&status.member).await {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(MembershipError::Behind { id, lag });
            }
            if !self.view.borrow().leads {
                return Err(MembershipError::NoLeader);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn change(&self, changes: Changes, retain: bool) -> Result<(), MembershipError> {
        let change = self.raft.change_membership(changes, retain);
        let changed = timeout(ATTEMPT_LIMIT, change)
            .await
            .map_err(|_| MembershipError::NoLeader)?;
        let id = changed.map_err(change_error)?.log_id.index;
        // The next steps read the view, so it has to include the change.
        let wait = self.raft.wait(Some(LIST_LIMIT));
        wait.applied_index_at_least(Some(id), "a change of the members")
            .await
            .ok();
        self.view_sees(id).await;
        Ok(())
    }

    /// Waits until the used server numbers are known up to the last membership in the log.
    async fn wait_for_members(&self) -> Result<(), MembershipError> {
        let metrics = self.raft.metrics();
        let logged = metrics
            .borrow_watched()
            .membership_config
            .log_id()
            .as_ref()
            .map(|id| id.index);
        let wait = self.raft.wait(Some(LIST_LIMIT));
        let applied = wait.applied_index_at_least(logged, "the last change of the members");
        applied.await.map_err(|_| MembershipError::InProgress).map(drop)
    }

    /// Waits until the view includes the membership logged at `index`.
    async fn view_sees(&self, index: u64) {
        let deadline = Instant::now() + LIST_LIMIT;
        let logged = |metrics: &openraft::RaftMetrics<Types>| {
            let logged = metrics.membership_config.log_id().as_ref().map(|id| id.index);
            (logged, crate::leadership::view_of(metrics, None).members)
        };
        while Instant::now() < deadline {
            let (logged, members) = logged(&self.raft.metrics().borrow_watched());
            if logged >= Some(index) && self.view.borrow().members == members {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn find(&self, id: u64) -> Result<(Member, Role), MembershipError> {
        let view = self.view.borrow();
        let found = view.members.iter().find(|(member, _)| member.id == id);
        found.cloned().ok_or(MembershipError::Unknown { id })
    }
}

fn one(member: &Member) -> BTreeMap<u64, NodeInfo> {
    BTreeMap::from([(member.id, member.node_info())])
}

fn removal(id: u64, role: Role) -> Changes {
    let ids = BTreeSet::from([id]);
    match role {
        Role::Voter => ChangeMembers::RemoveVoters(ids),
        Role::Learner => ChangeMembers::RemoveNodes(ids),
    }
}

fn change_error(error: RaftError<Types, ClientWriteError<Types>>) -> MembershipError {
    match error {
        RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => match error {
            ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_) => {
                MembershipError::InProgress
            }
            ChangeMembershipError::LearnerNotFound(error) => MembershipError::Unknown { id: error.node_id },
            ChangeMembershipError::EmptyMembership(_)
            | ChangeMembershipError::UnsupportedMembershipTransition(_)
            | ChangeMembershipError::UnprovenReadWriteIntersection(_)
            | ChangeMembershipError::WriteVoterWithoutReceiveLogs(_)
            | ChangeMembershipError::UserDefined(_)
            | ChangeMembershipError::NodeMetadataChanged(_) => MembershipError::InProgress,
        },
        RaftError::APIError(_) => MembershipError::NoLeader,
        RaftError::Fatal(_) => MembershipError::Stopped,
    }
}
