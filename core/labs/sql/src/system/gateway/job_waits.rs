//! Exposes the requests on which a schema job is waiting, for the page. Nothing here affects a run.
//!
//! A job waits for shards within one round, but for leases by polling: it asks the metadata
//! service, sleeps, and asks again. Its task therefore remembers the query between the polls.

use super::Gateway;
use super::round::PendingRound;
use crate::system::event::Peer;
use alloc::boxed::Box;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql::gateway::Round;
use shardlab_sql::metadata::{JobId, JobRequest, LeaseQuery, MetadataRequest, StepRequest};
use shardlab_sql::shard::ShardRequest;

/// The answers and leases for which a schema job is waiting.
pub(crate) struct JobWaits<'g> {
    /// The recipients of the current round that have not answered.
    pub(crate) unanswered: Vec<Peer>,
    /// The round has lasted longer than an ordinary statement would wait.
    pub(crate) is_overdue: bool,
    pub(crate) leases: Option<&'g LeaseWait>,
}

/// An unbroken series of polls for leases.
#[derive(Clone, Debug)]
pub(crate) struct LeaseWait {
    /// The query of the latest poll.
    pub(crate) query: LeaseQuery,
    /// The time of the first poll, on the gateway's clock.
    pub(crate) since: Time,
}

impl LeaseWait {
    /// Begins, continues or ends a task's wait, according to the round that the task is sending.
    pub(super) fn update(wait: &mut Option<Box<Self>>, round: &Round, now: Time) {
        let query = round.metadata.iter().find_map(|request| match request {
            MetadataRequest::Job(JobRequest::Step(_, StepRequest::AwaitLeases(query))) => {
                Some(query)
            }
            _ => None,
        });
        // A job that has a hold places it again before each poll.
        let renews_hold =
            round.shards.iter().any(|routed| matches!(routed.request, ShardRequest::Hold(_)));
        if let Some(query) = query {
            let since = wait.as_ref().map_or(now, |earlier| earlier.since);
            *wait = Some(Box::new(Self { query: query.clone(), since }));
        } else if !renews_hold {
            *wait = None;
        }
    }
}

impl Gateway {
    /// `None` unless this gateway runs the job. `now` is the time on the gateway's clock.
    pub(crate) fn job_waits(&self, id: JobId, now: Time) -> Option<JobWaits<'_>> {
        let mut newest_first = self.tasks.values().rev();
        let task = newest_first.find(|task| task.job.progress().is_some_and(|job| job.id == id))?;
        let round = task.pending_round();
        let timeout = self.config.statement_timeout();
        Some(JobWaits {
            unanswered: round.map_or_default(PendingRound::unresponsive),
            is_overdue: round.is_some_and(|round| now.since(round.started_at) >= timeout),
            leases: task.lease_wait.as_deref(),
        })
    }
}
