//! Storage invariants: acknowledged writes are durable and visible to reads.

use super::keywords::{CRASH_SAFE, INVARIANTS};
use super::metrics::{EngineMetrics, Violations};
use crate::Process;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::number::pluralize;
use shardlab_runtime::lab::CheckInput;
use shardlab_runtime::lab::Invariant;
pub use shardlab_runtime::lab::NoMonitor;

/// An index into `INVARIANTS`, which lists two: durability (`CRASH_SAFE`) and correct reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StorageInvariant(usize);

/// These invariants are decided from metrics alone, so they need no trace monitor.
type StorageCheckInput<'p> = CheckInput<'p, NoMonitor, EngineMetrics>;

impl StorageInvariant {
    fn is_durability(self) -> bool {
        INVARIANTS[self.0].keyword == CRASH_SAFE
    }

    fn violations(self, input: StorageCheckInput<'_>) -> Violations {
        if self.is_durability() { input.metrics.lost_writes } else { input.metrics.wrong_reads }
    }
}

impl Invariant<Process> for StorageInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        INVARIANTS.iter().position(|invariant| invariant.keyword == keyword).map(Self)
    }

    fn is_checked_at_end(self) -> bool {
        false
    }

    fn holds(self, input: StorageCheckInput<'_>) -> bool {
        self.violations(input).count == 0
    }

    fn vacuous_reason(self, input: StorageCheckInput<'_>) -> Option<&'static str> {
        match self.is_durability() {
            true => input.metrics.durability_untested_reason(),
            false => input.metrics.reads_untested_reason(),
        }
    }

    fn describe(self, clusters: &[StorageCheckInput<'_>], _: &NodeTable) -> String {
        let sum = |counter: fn(&EngineMetrics) -> u64| -> u64 {
            clusters.iter().map(|input| counter(input.metrics)).sum()
        };
        let count: u64 = clusters.iter().map(|input| self.violations(*input).count).sum();
        match (self.is_durability(), count) {
            (true, 0) => match sum(|metrics| metrics.writes_since_recovery) {
                0 => String::from("no writes lost"),
                untested => format!(
                    "no writes lost; not checked: {} since the engine last started",
                    pluralize(untested, "write")
                ),
            },
            (true, _) => format!("{} lost", pluralize(count, "write")),
            (false, 0) => {
                let mut text = match sum(|metrics| metrics.unchecked_reads) {
                    0 => String::from("no incorrect reads"),
                    unchecked => format!(
                        "no incorrect reads; not checked: {} that overlapped several writes of one key",
                        pluralize(unchecked, "read")
                    ),
                };
                if clusters.iter().any(|input| input.metrics.is_snapshot_unchecked()) {
                    text.push_str("; not checked: the snapshot, in which no written key was read");
                }
                text
            }
            (false, _) => pluralize(count, "incorrect read"),
        }
    }

    /// The sequence number of each cluster's first violating trace event.
    fn evidence(self, clusters: &[StorageCheckInput<'_>]) -> Vec<u32> {
        clusters.iter().filter_map(|input| self.violations(*input).first_event_seq).collect()
    }
}
