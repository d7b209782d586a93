//! Runs the statements of an isolation spec on the SQL lab's simulated, replicated cluster.
//!
//! A simulation has no call that sends a statement and returns its result; its only input is a
//! scenario. Each statement is therefore added to the running scenario, as a line such as
//! `session1: run "commit"`. The simulation then advances in small steps, until its trace shows
//! that the statement has completed or is waiting for a lock.
//!
//! Each session is a client of the lab, and clients alternate between the gateways. Here `Session`
//! is the engine's type for one simulation, not a database session.

use shardlab::LABS;
use shardlab::base::Duration;
use shardlab::labs::sql::language::command::to_scenario_line;
use shardlab::labs::sql::{Process, SqlEvent};
use shardlab::session::Session;
use shardlab::sim::SimEventKind;
use shardlab::sql::{Progress, Reply, SqlError, SqlResult, SqlState};

use super::database::{Database, Unblocked};

/// The simulated time between two looks at the trace.
const POLL_INTERVAL: Duration = Duration::millis(20);
/// Long enough for a released lock to reach its waiter, and for that statement to complete.
const SETTLE_TIME: Duration = Duration::millis(200);

/// A running simulation of the SQL lab, and the statements that were sent to it.
pub(super) struct ReplicatedCluster {
    simulation: Session,
    /// The sequence number of the first trace event that has not been examined.
    next_event: u32,
    /// The statements whose results have not been taken, oldest first.
    pending: Vec<PendingStatement>,
}

struct PendingStatement {
    session: u32,
    /// `None` until the statement blocks or completes.
    progress: Option<Progress>,
}

fn client_name(session: u32) -> String {
    format!("session{session}")
}

fn no_result() -> SqlError {
    SqlError::new(SqlState::QueryCanceled, "the simulation ended before the statement did")
}

impl ReplicatedCluster {
    pub(super) fn new(shards: usize) -> Self {
        let scenario =
            format!("sql {shards} shards, 3 replicas, 2 gateways, timeout 30s\nend 120s\n");
        Self { simulation: Session::open(LABS, &scenario), next_event: 0, pending: Vec::new() }
    }

    /// Sends a statement, and simulates until its progress satisfies `is_enough` or the run ends.
    fn submit(&mut self, session: u32, sql: &str, is_enough: impl Fn(&Progress) -> bool) {
        let send_time = self.simulation.now() + Duration::millis(1);
        self.simulation
            .insert_statement_at(send_time, &to_scenario_line(&client_name(session), sql));
        let position = self.pending.len();
        self.pending.push(PendingStatement { session, progress: None });
        while !self.pending[position].progress.as_ref().is_some_and(&is_enough) {
            let before = self.simulation.now();
            self.advance(POLL_INTERVAL);
            // Time stands still once the scenario has reached its end.
            if self.simulation.now() == before {
                self.pending[position].progress = Some(Progress::Done(Err(no_result())));
            }
        }
    }

    /// Simulates, and updates the pending statements from the new events of the trace.
    fn advance(&mut self, duration: Duration) {
        self.simulation.advance(duration);
        let end = self.simulation.seq_after(self.simulation.now());
        let events = self.simulation.trace().since(self.next_event);
        for event in events.take((end - self.next_event) as usize) {
            let SimEventKind::Traced(event) = &event.kind else { continue };
            let (client, progress) = match event.get::<Process>() {
                Some(SqlEvent::Blocked { client, .. }) => (client, Progress::Blocked),
                Some(SqlEvent::Completed(completion)) => {
                    (&completion.client, Progress::Done(completion.to_sql_result()))
                }
                _ => continue,
            };
            if let Some(statement) =
                self.pending.iter_mut().find(|pending| client_name(pending.session) == **client)
            {
                statement.progress = Some(progress);
            }
        }
        self.next_event = end;
    }

    /// Returns `None` unless the session has a statement that has completed.
    fn take_result(&mut self, session: u32) -> Option<SqlResult<Reply>> {
        let position = self.pending.iter().position(|pending| pending.session == session)?;
        let Progress::Done(result) = self.pending[position].progress.clone()? else { return None };
        self.pending.remove(position);
        Some(result)
    }
}

impl Database for ReplicatedCluster {
    fn run(&mut self, sql: &str) -> SqlResult<Reply> {
        self.submit(0, sql, |progress| *progress != Progress::Blocked);
        self.take_result(0).ok_or_else(no_result)?
    }

    fn start(&mut self, session: u32, sql: &str) -> Progress {
        self.submit(session, sql, |_| true);
        // This statement may have released a lock that another one is waiting for.
        if self.pending.iter().any(|pending| pending.progress == Some(Progress::Blocked)) {
            self.advance(SETTLE_TIME);
        }
        self.take_result(session).map_or(Progress::Blocked, Progress::Done)
    }

    fn resume_next_blocked(&mut self) -> Option<Unblocked> {
        let session = self
            .pending
            .iter()
            .find(|pending| pending.progress != Some(Progress::Blocked))?
            .session;
        Some(Unblocked { session, result: self.take_result(session)? })
    }

    fn is_blocked(&self, session: u32) -> bool {
        self.pending.iter().any(|pending| pending.session == session)
    }
}
