//! The two databases that PostgreSQL's isolation tests (*specs*) run on, behind one interface.
//!
//! A spec interleaves the statements of several sessions on one thread, so a statement that waits
//! for a lock must not block its caller. [`Database::start`] instead reports that it is blocked,
//! and the caller later collects its result from [`Database::resume_next_blocked`].
//!
//! The in-process [`Cluster`] tests the SQL engine alone. The replicated one adds the simulated
//! network and Raft, and is much slower.

use shardlab::sql::parse::parse;
use shardlab::sql::{Cluster, Dialect, Progress, Reply, Settings, SqlResult};

use super::replicated::ReplicatedCluster;

/// The cluster to run a spec on.
#[derive(Debug, Clone, Copy)]
pub struct Backend {
    pub shards: usize,
    /// Use the SQL lab's networked cluster instead of the in-process one.
    pub replicated: bool,
}

impl Backend {
    /// Creates an empty database.
    pub(super) fn open(self) -> Box<dyn Database> {
        if self.replicated {
            Box::new(ReplicatedCluster::new(self.shards))
        } else {
            Box::new(Cluster::new(Settings { shards: self.shards, ..Settings::default() }))
        }
    }
}

/// A statement that was blocked and has now completed.
pub(super) struct Unblocked {
    pub(super) session: u32,
    pub(super) result: SqlResult<Reply>,
}

/// Numbered sessions that each run one statement at a time.
pub(super) trait Database {
    /// Runs a statement to completion in session 0.
    fn run(&mut self, sql: &str) -> SqlResult<Reply>;

    /// Runs a statement until it completes or waits for another session. `sql` must not contain
    /// more than one statement, and the session must not be blocked.
    fn start(&mut self, session: u32, sql: &str) -> Progress;

    /// Completes the oldest blocked statement that can now complete, if there is one.
    fn resume_next_blocked(&mut self) -> Option<Unblocked>;

    fn is_blocked(&self, session: u32) -> bool;
}

// `Self::run(self, ..)` and the like call the inherent methods of `Cluster`, not this trait's.
impl Database for Cluster {
    fn run(&mut self, sql: &str) -> SqlResult<Reply> {
        Ok(Self::run(self, sql)?.pop().unwrap_or_default())
    }

    fn start(&mut self, session: u32, sql: &str) -> Progress {
        match parse(sql, Dialect::Postgres).map(|mut statements| statements.pop()) {
            Ok(Some(parsed)) => Self::start(self, session, &parsed.statement),
            Ok(None) => Progress::Done(Ok(Reply::default())),
            Err(error) => Progress::Done(Err(error)),
        }
    }

    fn resume_next_blocked(&mut self) -> Option<Unblocked> {
        let resumed = Self::resume_next_blocked(self)?;
        Some(Unblocked { session: resumed.session, result: resumed.result })
    }

    fn is_blocked(&self, session: u32) -> bool {
        Self::is_blocked(self, session)
    }
}
