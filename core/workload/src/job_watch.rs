//! Keeps a client from repeating a schema change whose job is still running.
//!
//! DDL that times out has an unknown outcome, because its job goes on in the background. Every
//! retry would queue one more job behind that one. For example, a client that retries CREATE TABLE
//! while a shard is down would pile up jobs until the shard returns. The client therefore polls
//! SHOW JOBS, and repeats its statement only when the job has ended.

use shardlab_sql::metadata::JobPhase;
use shardlab_sql::value::Row;
use shardlab_sql::{Reply, SqlResult, SqlState, Value};

/// Remembers whether a client's last DDL statement may have left a job behind.
#[derive(Clone, Copy, Debug, Default)]
pub struct JobWatch {
    is_waiting: bool,
}

impl JobWatch {
    /// The statement that the client sends instead of DDL while it is waiting.
    pub const POLL: &'static str = "show jobs";

    #[must_use]
    pub fn is_waiting(self) -> bool {
        self.is_waiting
    }

    /// Takes the result of the DDL statement or, while waiting, of [`Self::POLL`]. The client does
    /// not know its job's number, so it waits for all jobs on `table`, or with `None` for all jobs.
    pub fn on_result(&mut self, result: &SqlResult<Reply>, table: Option<&str>) {
        match result {
            Ok(reply) => self.is_waiting &= reply.rows.iter().any(|job| is_unfinished(job, table)),
            Err(error) => self.is_waiting |= error.state == SqlState::StatementCompletionUnknown,
        }
    }
}

fn is_unfinished(job: &Row, table: Option<&str>) -> bool {
    let [_number, Value::Text(description), Value::Text(state), ..] = &job[..] else {
        return false;
    };
    let final_phases = [JobPhase::Succeeded, JobPhase::Failed, JobPhase::Cancelled];
    final_phases.iter().all(|phase| phase.name() != &**state)
        && table.is_none_or(|table| description.contains(table))
}
