//! The replicated record of a schema job, which has all that a gateway needs to resume it.
//!
//! `jobs` stores the records, and `gateway::jobs` advances them.

use crate::txn::{Timestamp, TxnId};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql_query::table_version::{ConstraintSet, TableId};
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// Jobs are numbered from 1 in the order of their creation.
pub type JobId = u32;

/// A DDL statement or a resharding, from its acceptance until some time after its end.
#[derive(Clone, Debug, Default)]
pub struct SchemaJob {
    pub id: JobId,
    /// `None` once the job has ended, since a statement can be large.
    pub statement: Option<Rc<Statement>>,
    /// The command and the objects that it changes, such as `CREATE INDEX (orders)`.
    pub description: String,
    /// The command tag with which the job replies.
    pub(crate) command_tag: String,
    /// The client that sent the statement.
    pub client: Rc<str>,
    /// The client's wall clock, so that `now()` means the same after the job is resumed.
    pub(crate) started_at: Time,
    /// The temporary relations that the client's session may see.
    pub(crate) temporaries: Vec<Timestamp>,
    pub(crate) created_at: Timestamp,
    /// The transaction of the current step. `None` if no gateway is running the job.
    pub step: Option<TxnId>,
    /// How often a gateway has taken the job over.
    pub resumptions: u32,
    /// The locks that the job has asked for. It is queued until it holds them all.
    pub(crate) wanted: JobLocks,
    /// The objects that no other job may change meanwhile.
    pub(crate) held: BTreeSet<SchemaObject>,
    /// The job is a queued resharding that lets later DDL go first (see `is_blocked_by`).
    pub(crate) can_be_overtaken: bool,
    pub is_cancelled: bool,
    /// The throttle: the most rows that the job scans in a second, on all shards together.
    pub rows_per_second: Option<u32>,
    pub progress: JobProgress,
}

/// A part of the catalog that one job at a time may change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SchemaObject {
    /// The relation or type with this name, which need not exist yet.
    Named(String),
    /// The assignment of keys to shards.
    Layout,
}

/// The objects that a job needs for itself, and the number of shards that must exist for it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JobLocks {
    pub(crate) objects: BTreeSet<SchemaObject>,
    pub(crate) shard_count: usize,
}

/// The work that a job is doing. `gateway::jobs` shows which phases each kind of job has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum JobPhase {
    /// Nothing has changed yet. The job may be waiting for other jobs or for transactions.
    #[default]
    Pending,
    /// The new indexes are delete-only, and the job waits for all gateways to know that.
    DeleteOnly,
    /// The new indexes are write-only, and the job waits for all gateways to know that.
    WriteOnly,
    Backfill,
    /// Checking the existing rows against the new constraints and indexes.
    Validate,
    /// Reading and replacing the rows of a table that is held back.
    Rewrite,
    /// Copying rows to their new shards, page by page.
    Copy,
    /// Replaying the changes that clients have committed since the copy began.
    CatchUp,
    /// Comparing the checksums of the rows and their copies.
    Verify,
    /// Holding back the keys that move, replaying the last changes and publishing the new catalog.
    CutOver,
    /// Removing what the job has added, after an error or a cancellation.
    RollingBack,
    Succeeded,
    Failed,
    Cancelled,
}

impl JobPhase {
    /// The name of the phase in SHOW JOBS.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::DeleteOnly => "delete-only",
            Self::WriteOnly => "write-only",
            Self::Backfill => "backfill",
            Self::Validate => "validation",
            Self::Rewrite => "rewrite",
            Self::Copy => "copy",
            Self::CatchUp => "catch-up",
            Self::Verify => "verification",
            Self::CutOver => "cut-over",
            Self::RollingBack => "rolling back",
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
        }
    }

    #[must_use]
    pub fn has_ended(self) -> bool {
        matches!(self, Self::Succeeded | Self::Failed | Self::Cancelled)
    }
}

/// How far a job has come. Each step ends by saving this as a *checkpoint*.
#[derive(Clone, Debug, Default)]
pub struct JobProgress {
    pub phase: JobPhase,
    /// The table to which the job has added indexes or constraints that are not public yet.
    pub table: Option<TableId>,
    /// The constraints of that table against which its rows must be checked.
    pub(crate) constraints: ConstraintSet,
    /// The scans of the current phase, including the finished ones.
    pub scans: Vec<ScanProgress>,
    /// For each table, the timestamp from which shards must keep its version history. A validation
    /// reads at this snapshot, and a resharding replays the changes after it.
    pub(crate) retained: BTreeMap<String, Timestamp>,
    /// The rows and index entries that scans have sent to other shards.
    pub copied_rows: u64,
    pub replayed_changes: u64,
    pub(crate) catch_up_rounds: u32,
    /// The reason why the job is rolling back, or has done so.
    pub error: Option<SqlError>,
}

/// The position of a job in one table on one shard.
#[derive(Clone, Debug)]
pub struct ScanProgress {
    pub table: String,
    pub shard: usize,
    pub(crate) purpose: ScanPurpose,
    /// `None` once the scan has finished.
    pub next_row_id: Option<i64>,
    /// The highest row ID when the scan began. Without this end, a throttled scan could chase new
    /// rows for ever.
    pub(crate) last_row_id: Option<i64>,
    pub scanned_rows: u64,
    /// The planner's estimate until the scan has finished. It is never below `scanned_rows`.
    pub total_rows: u64,
}

/// The use that a job makes of the rows of a scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ScanPurpose {
    /// The gateway validates or rewrites them.
    Read,
    /// They get entries in the indexes that are being built.
    BuildIndexes,
    /// The gateway derives the rows of the named table or global index from them.
    CopyTo(String),
}

impl JobProgress {
    #[must_use]
    pub fn scanned_rows(&self) -> u64 {
        self.scans.iter().map(|scan| scan.scanned_rows).sum()
    }

    #[must_use]
    pub fn total_rows(&self) -> u64 {
        self.scans.iter().map(|scan| scan.total_rows).sum()
    }

    pub(crate) fn is_scanning(&self) -> bool {
        self.scans.iter().any(|scan| scan.next_row_id.is_some())
    }
}

impl SchemaJob {
    /// Fails if the job has been cancelled, unless it is already rolling back.
    pub(crate) fn check_not_cancelled(&self) -> SqlResult<()> {
        if self.is_cancelled && self.progress.error.is_none() {
            return Err(SqlError::new(SqlState::QueryCanceled, "the schema change was canceled"));
        }
        Ok(())
    }

    /// Whether the job moves rows between shards.
    #[must_use]
    pub fn is_resharding(&self) -> bool {
        self.wanted.objects.contains(&SchemaObject::Layout)
    }

    /// Whether the job is waiting for another one that changes the same objects.
    #[must_use]
    pub fn is_queued(&self) -> bool {
        !self.wanted.objects.is_subset(&self.held)
    }

    /// Whether `other` holds an object that this job wants, or is ahead of it in the queue for one.
    #[must_use]
    pub fn is_blocked_by(&self, other: &Self) -> bool {
        let wanted = &self.wanted.objects;
        // Jobs normally get their locks in the order of their creation. But a resharding wants many
        // tables, so ordinary DDL may overtake it for as long as it waits for an older job anyway.
        // After that it keeps its place, or overlapping DDL could starve it. A job that already
        // holds locks ignores the queue, since older jobs may be waiting for it.
        let keeps_place = !other.can_be_overtaken || self.is_resharding();
        let has_priority = other.id < self.id && self.held.is_empty() && keeps_place;
        (other.id != self.id && !other.held.is_disjoint(wanted))
            || (has_priority && !other.wanted.objects.is_disjoint(wanted))
    }

    /// The names of the relations and types that the job changes.
    pub fn object_names(&self) -> impl Iterator<Item = &str> {
        self.wanted.objects.iter().filter_map(|object| match object {
            SchemaObject::Named(name) => Some(name.as_str()),
            SchemaObject::Layout => None,
        })
    }
}
