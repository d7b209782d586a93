//! Timers and trace events of a storage engine, which receives no messages.
//!
//! `tagged!` implements `Hash` with a fixed number per variant, which keeps trace hashes stable.

use super::workload::EngineWorkload;
use alloc::rc::Rc;
use core::hash::{Hash, Hasher};
use shardlab_base::Duration;
use shardlab_base::MessageClass;
use shardlab_base::hash::tagged;
use shardlab_storage::disk::{BackgroundEvent, Entry, IoCost, Key, StorageResponse};
use shardlab_storage::mvcc::Timestamp;

/// Has no values, because the engine's node talks to no other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Message {}

impl Hash for Message {
    fn hash<H: Hasher>(&self, _: &mut H) {
        match *self {}
    }
}

impl Message {
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match *self {}
    }

    #[must_use]
    pub fn class(&self) -> MessageClass {
        match *self {}
    }
}

/// A command of the scenario to a node, which generates its own load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// Requests per second, in millionths. `None` restores the declared load.
    SetRate(Option<u64>),
    /// The whole workload, after a `change-workload`.
    SetWorkload(EngineWorkload),
}

tagged!(Request { 0 SetRate(rate), 1 SetWorkload(workload) });

/// A wake-up that the node schedules for itself. Disk completions arrive this way too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The startup reads have finished.
    Recovered,
    /// A worker issues its next operation.
    NextOp {
        worker: u32,
    },
    ReadCompleted {
        read_id: u32,
    },
    WriteCompleted,
}

tagged!(Timer { 0 Recovered, 1 NextOp { worker }, 2 ReadCompleted { read_id }, 3 WriteCompleted });

/// An event that an engine's node records in the trace, from which all metrics and checks are
/// derived.
#[derive(Clone, Debug)]
pub enum EngineEvent {
    /// The engine started, for the first time or after a crash.
    Opened(Rc<RecoveryReport>),
    /// A worker's operation finished.
    Completed(Rc<CompletedStorageOp>),
    /// Background work. `compaction_debt` is the number of bytes that await compaction.
    Background { event: BackgroundEvent, compaction_debt: u64 },
    /// An MVCC snapshot was opened at this timestamp, or released (`None`).
    Snapshot(Option<Timestamp>),
    /// `change-rate` moved a worker's next operation. The worker is idle, not stalled, until then.
    Rescheduled { worker: u32, pause: Duration },
}

tagged!(EngineEvent {
    0 Opened(payload),
    1 Completed(payload),
    2 Background { event, compaction_debt },
    3 Snapshot(payload),
    4 Rescheduled { worker, pause },
});

/// The data that an engine found on its disk when it started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveryReport {
    /// False only for the first start on a disk that has never held data.
    pub is_restart: bool,
    pub bytes_read: u64,
    /// The newest recovered entry of each key.
    pub entries: Rc<[Entry]>,
    /// The writes that recovery took from the WAL.
    pub replayed_writes: u64,
}

/// Leaves `replayed_writes` out of the trace hash, because the earlier operations determine it.
impl Hash for RecoveryReport {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.is_restart.hash(state);
        self.bytes_read.hash(state);
        self.entries.hash(state);
    }
}

/// A finished operation with its result and cost. For a write, this is the acknowledgement.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CompletedStorageOp {
    pub worker: u32,
    /// For a scan, the start key.
    pub key: Key,
    pub latency: Duration,
    pub response: StorageResponse,
    pub cost: IoCost,
    /// All disk writes since the previous completed operation.
    pub bytes_written: u64,
    /// All disk reads since the previous completed operation.
    pub bytes_read: u64,
    /// Current total size of the engine's files.
    pub file_bytes: u64,
    pub context: OpContext,
}

/// The circumstances of an operation, which the checker and the metrics need to interpret it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OpContext {
    /// Number of stored versions; `None` without MVCC.
    pub version_count: Option<u64>,
    /// The maximum number of keys that a scan may return; zero for other operations.
    pub scan_limit: u32,
    /// Whether the operation scanned the open MVCC snapshot.
    pub is_snapshot_scan: bool,
    /// Whether the workload asks for a snapshot at some time, which the run may never reach.
    pub has_snapshot_window: bool,
    /// Number of writes that were acknowledged while the operation ran. Unlike the latency, this
    /// count does not depend on the node's clock.
    pub overlapping_writes: u64,
    /// The time for which a worker rests before its next operation.
    pub think_time: Duration,
}

/// Excluded from the trace hash, because the operations determine it.
impl Hash for OpContext {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
