//! Waits until every gateway is up to date, and learns which transactions they are running.
//!
//! Gateways exchange state with the metadata service in periodic heartbeats, so each side's view of
//! the other is normally a little stale. Two kinds of statement cannot accept that:
//!
//! - `setval` must not return while another gateway still hands out values that it reserved
//!   earlier.
//! - NOWAIT and SKIP LOCKED must not mistake a lock for held if its transaction has ended and its
//!   release is merely on the way.
//!
//! A *survey* polls the service until each gateway has sent a report after receiving a recent
//! reply. With one gateway this takes one round trip. A gateway that has died is awaited until its
//! lease ends.

use crate::gateway::state::JobState;
use crate::gateway::{Responses, SessionContext};
use crate::metadata::{MetadataRequest, MetadataResponse};
use crate::txn::Timestamp;
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::error::protocol_error;

/// The progress of a survey. The timestamps are those of the metadata service's reply that every
/// gateway must have caught up with.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SurveyPhase {
    /// Must directly follow a reply of the metadata service. The survey covers all that preceded
    /// it.
    Start,
    Poll(Timestamp),
    AwaitReports(Timestamp),
}

impl JobState {
    /// Starts a survey, and then enters `next` with the result in `Transaction::surveyed`.
    pub(crate) fn survey(next: Self) -> Self {
        Self::Survey(SurveyPhase::Start, Box::new(next))
    }
}

impl SessionContext<'_> {
    pub(crate) fn advance_survey(
        &mut self,
        phase: SurveyPhase,
        next: Box<JobState>,
        input: &Responses,
    ) -> SqlResult<JobState> {
        Ok(match (phase, input.answer()) {
            (SurveyPhase::Start, _) => {
                JobState::Survey(SurveyPhase::Poll(self.gateway.informed_at), next)
            }
            (SurveyPhase::Poll(since), _) => {
                let own_report = MetadataRequest::Heartbeat(Rc::new(self.report()));
                self.session.txn.notifications.push(own_report);
                let next = JobState::Survey(SurveyPhase::AwaitReports(since), next);
                JobState::ask(MetadataRequest::Survey(since), next)
            }
            (SurveyPhase::AwaitReports(since), Some(MetadataResponse::RetryLater)) => {
                JobState::Sleep(Box::new(JobState::Survey(SurveyPhase::Poll(since), next)))
            }
            (SurveyPhase::AwaitReports(_), Some(MetadataResponse::Live(live))) => {
                self.session.txn.surveyed = Some(live.clone());
                *next
            }
            (SurveyPhase::AwaitReports(_), _) => return Err(protocol_error()),
        })
    }
}
