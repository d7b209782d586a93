//! The storage invariants: acknowledged writes survive a crash, and are visible to reads.
//!
//! The metrics compare every read and every recovery with the reference model, and count the
//! violations. This module only turns those counts into verdicts, and says what a run has left
//! unchecked.

use super::metrics::{EngineMetrics, Violations};
use crate::Process;
use crate::language::keywords::{CORRECT_READS, CRASH_SAFE};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::number::pluralize;
use shardlab_runtime::lab::CheckInput;
pub use shardlab_runtime::lab::NoMonitor;
use shardlab_runtime::lab::{Coverage, Invariant, InvariantKind};

/// A property that a scenario can `expect` of an engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StorageInvariant {
    /// Every acknowledged write survives a crash.
    CrashSafe,
    /// Every read returns a state that its key had while the read ran.
    CorrectReads,
}

/// These invariants are decided from metrics alone, so they need no trace monitor.
type StorageCheckInput<'p> = CheckInput<'p, NoMonitor, EngineMetrics>;

impl StorageInvariant {
    fn violations(self, input: StorageCheckInput<'_>) -> Violations {
        match self {
            Self::CrashSafe => input.metrics.lost_writes,
            Self::CorrectReads => input.metrics.wrong_reads,
        }
    }
}

impl Invariant<Process> for StorageInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        match keyword {
            CRASH_SAFE => Some(Self::CrashSafe),
            CORRECT_READS => Some(Self::CorrectReads),
            _ => None,
        }
    }

    fn kind(self) -> InvariantKind {
        InvariantKind::Safety
    }

    fn holds(self, input: StorageCheckInput<'_>) -> bool {
        self.violations(input).count == 0
    }

    fn coverage(self, input: StorageCheckInput<'_>) -> Coverage {
        Coverage::from_gap(match self {
            Self::CrashSafe => input.metrics.durability_untested_reason(),
            Self::CorrectReads => input.metrics.reads_untested_reason(),
        })
    }

    fn describe(self, clusters: &[StorageCheckInput<'_>], _: &NodeTable) -> String {
        let count: u64 = clusters.iter().map(|input| self.violations(*input).count).sum();
        match self {
            Self::CrashSafe if count > 0 => format!("{} lost", pluralize(count, "write")),
            Self::CrashSafe => describe_no_lost_writes(clusters),
            Self::CorrectReads if count > 0 => pluralize(count, "incorrect read"),
            Self::CorrectReads => describe_no_wrong_reads(clusters),
        }
    }

    /// The sequence number of each cluster's first violating trace event.
    fn evidence(self, clusters: &[StorageCheckInput<'_>]) -> Vec<u32> {
        clusters.iter().filter_map(|input| self.violations(*input).first_event_seq).collect()
    }
}

fn describe_no_lost_writes(clusters: &[StorageCheckInput<'_>]) -> String {
    let untested: u64 = clusters.iter().map(|input| input.metrics.writes_since_recovery).sum();
    if untested == 0 {
        return String::from("no writes lost");
    }
    let writes = pluralize(untested, "write");
    format!("no writes lost; not checked: {writes} since the engine last started")
}

fn describe_no_wrong_reads(clusters: &[StorageCheckInput<'_>]) -> String {
    let mut text = String::from("no incorrect reads");
    let unchecked: u64 = clusters.iter().map(|input| input.metrics.unchecked_reads).sum();
    if unchecked > 0 {
        let reads = pluralize(unchecked, "read");
        text.push_str(&format!("; not checked: {reads} that overlapped several writes of one key"));
    }
    if clusters.iter().any(|input| input.metrics.is_snapshot_unchecked()) {
        text.push_str("; not checked: the snapshot, in which no written key was read");
    }
    text
}
