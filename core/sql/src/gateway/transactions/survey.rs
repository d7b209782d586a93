//! The *survey*: a barrier that waits until every gateway has heard from the metadata service and
//! has answered it.
//!
//! Gateways do not talk to each other. Each sends the service a periodic heartbeat with a *report*
//! of its running transactions, and learns the cluster's news from the service's replies. Each
//! side's view of the other is therefore a little stale, which two kinds of statement cannot
//! accept:
//!
//! - `setval` must not return while another gateway still hands out sequence values that it
//!   reserved earlier.
//! - NOWAIT and SKIP LOCKED must not give up on a lock whose transaction has ended, and whose
//!   release is merely on the way.
//!
//! Every reply of the service has a timestamp, and every report echoes the latest one that its
//! gateway has received, as `informed_at`. A survey notes the timestamp `since` of a reply that has
//! just arrived, and polls the service until `informed_at >= since` holds for the latest report of
//! every gateway. The service then answers with the running transactions. That proves two things:
//!
//! - Every gateway has received a reply from `since` or later. Each reply carries the time of every
//!   sequence's last `setval`, and a gateway drops its older reservations on receiving it.
//! - Every report was written after `since`. A transaction that had ended by then is therefore no
//!   longer listed, and its locks are worth waiting for.
//!
//! For example, gateway A runs `setval`, and the service replies at 20. The latest report of
//! gateway B says `informed_at` 17, so A waits. B's next heartbeat still says 17, but the reply to
//! it, at 23, makes B drop its reservation. B's following heartbeat says 23, and A's `setval`
//! returns.
//!
//! The service ignores a gateway whose *lease* has expired because its reports have stopped (see
//! `metadata::liveness`). A crashed gateway thus delays a survey only until then. The price is that
//! the survey proves nothing about a gateway that has been partitioned from the service for as
//! long.

use crate::gateway::state::JobState;
use crate::gateway::{Responses, SessionContext};
use crate::metadata::{MetadataRequest, MetadataResponse};
use crate::txn::Timestamp;
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::error::protocol_error;

/// The next step of a survey. `since` is the timestamp that every gateway's report must reach.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SurveyPhase {
    /// Chooses `since`. This is a step of its own because a caller may build the state before it
    /// has sent the request whose reply provides that timestamp.
    Start,
    /// Asks the service whether all reports have reached `since`.
    Poll { since: Timestamp },
    /// Awaits the answer to a poll: either the running transactions, or a request to poll again.
    AwaitReports { since: Timestamp },
}

impl JobState {
    /// Runs a survey, and then enters `next` with the running transactions in
    /// `Transaction::surveyed`.
    ///
    /// The survey covers only the events before the gateway's latest reply from the metadata
    /// service. The job must therefore enter this state after receiving a reply that is no older
    /// than the event that it cares about. `setval` has the reply to its own update. NOWAIT and
    /// SKIP LOCKED first ask for a timestamp, just to get a reply.
    pub(crate) fn survey(next: Self) -> Self {
        Self::Survey(SurveyPhase::Start, Box::new(next))
    }
}

impl SessionContext<'_> {
    /// Takes one step of a survey. In `AwaitReports`, `input` holds the answer to the poll.
    pub(crate) fn advance_survey(
        &mut self,
        phase: SurveyPhase,
        next: Box<JobState>,
        input: &Responses,
    ) -> SqlResult<JobState> {
        match phase {
            SurveyPhase::Start => {
                let since = self.gateway.informed_at;
                Ok(JobState::Survey(SurveyPhase::Poll { since }, next))
            }
            SurveyPhase::Poll { since } => {
                // The service awaits this gateway's report too. A queued notification is sent ahead
                // of the poll in the same round, which saves waiting for the periodic heartbeat.
                // With a single gateway, the first poll therefore succeeds.
                let own_report = MetadataRequest::Heartbeat(Rc::new(self.report()));
                self.session.txn.notifications.push(own_report);
                let await_reports = JobState::Survey(SurveyPhase::AwaitReports { since }, next);
                Ok(JobState::ask(MetadataRequest::Survey(since), await_reports))
            }
            SurveyPhase::AwaitReports { since } => match input.answer() {
                Some(MetadataResponse::RetryLater) => {
                    let poll_again = JobState::Survey(SurveyPhase::Poll { since }, next);
                    Ok(JobState::Sleep(Box::new(poll_again)))
                }
                Some(MetadataResponse::Live(live)) => {
                    self.session.txn.surveyed = Some(live.clone());
                    Ok(*next)
                }
                _ => Err(protocol_error()),
            },
        }
    }
}
