//! Runs statements on the SQL lab's cluster by appending `run` commands to a playing scenario.
//!
//! Each session is a client, and clients alternate between the gateways.

use shardlab::LABS;
use shardlab::base::Duration;
use shardlab::labs::sql::command::to_scenario_line;
use shardlab::labs::sql::{Process, SqlEvent};
use shardlab::session::Session;
use shardlab::sim::SimEventKind;
use shardlab::sql::{Progress, Reply, SqlError, SqlResult, SqlState};

use super::database::Database;

const POLL_INTERVAL: Duration = Duration::millis(20);
/// Long enough for a released lock to reach its waiter, and for that statement to complete.
const SETTLE_TIME: Duration = Duration::millis(200);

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
        let at = self.simulation.now() + Duration::millis(1);
        self.simulation.insert_statement_at(at, &to_scenario_line(&client_name(session), sql));
        let position = self.pending.len();
        self.pending.push(PendingStatement { session, progress: None });
        while !self.pending[position].progress.as_ref().is_some_and(&is_enough) {
            let before = self.simulation.now();
            self.advance(POLL_INTERVAL);
            if self.simulation.now() == before {
                self.pending[position].progress = Some(Progress::Done(Err(no_result())));
            }
        }
    }

    fn advance(&mut self, duration: Duration) {
        self.simulation.advance(duration);
        let end = self.simulation.seq_after(self.simulation.now());
        let events = self.simulation.timeline().trace().since(self.next_event);
        for event in events.take((end - self.next_event) as usize) {
            let SimEventKind::Traced(event) = &event.kind else { continue };
            let (client, progress) = match event.get::<Process>() {
                Some(SqlEvent::Blocked { client, .. }) => (client, Progress::Blocked),
                Some(SqlEvent::Completed(it)) => (&it.client, Progress::Done(it.to_sql_result())),
                _ => continue,
            };
            if let Some(statement) =
                self.pending.iter_mut().find(|it| client_name(it.session) == **client)
            {
                statement.progress = Some(progress);
            }
        }
        self.next_event = end;
    }

    fn take_result(&mut self, session: u32) -> Option<SqlResult<Reply>> {
        let position = self.pending.iter().position(|it| it.session == session)?;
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
        if self.pending.iter().any(|it| it.progress == Some(Progress::Blocked)) {
            self.advance(SETTLE_TIME);
        }
        self.take_result(session).map_or(Progress::Blocked, Progress::Done)
    }

    fn resume_next_blocked(&mut self) -> Option<(u32, SqlResult<Reply>)> {
        let session =
            self.pending.iter().find(|it| it.progress != Some(Progress::Blocked))?.session;
        Some((session, self.take_result(session)?))
    }

    fn is_blocked(&self, session: u32) -> bool {
        self.pending.iter().any(|it| it.session == session)
    }
}
