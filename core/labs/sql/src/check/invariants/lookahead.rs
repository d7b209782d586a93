//! Tells stuck work from slow work, by letting a copy of the cluster run past the end of the run.
//!
//! A lock that has been held for seconds may never be released, or may only be waiting for a slow
//! disk. The final state looks the same in both cases. The *lookahead* therefore simulates a copy
//! of the cluster for up to a minute, within a limit on the number of events, and lists the
//! unfinished work again. For example, a transaction that ends three seconds later was not stuck.
//! A throttled job may need hours, so it only has to scan further rows.

use super::cleanup::ACTIVE_TICKS;
use super::final_state::FinalState;
use super::unfinished::{Work, unfinished_work};
use crate::Process;
use crate::system::config::ClusterConfig;
use alloc::collections::BTreeSet;
use shardlab_base::Duration;
use shardlab_runtime::lab::ClusterView;

/// The times after the end of the run at which a copy of the cluster is searched for overdue work.
const LOOKAHEAD_SECONDS: [u64; 5] = [1, 3, 10, 30, 60];
pub(super) const LOOKAHEAD_TIME: Duration =
    Duration::seconds(LOOKAHEAD_SECONDS[LOOKAHEAD_SECONDS.len() - 1]);

/// The `suspects` that would not end even if the run went on.
///
/// A busy cluster exhausts the lookahead within seconds. That is long enough for a recovery, but a
/// slow disk may not have finished its write by then, so no work is known to be stuck in that case.
pub(super) fn stuck_work(
    mut suspects: BTreeSet<Work>,
    state: &FinalState,
    config: &ClusterConfig,
    cluster: &ClusterView<'_, Process>,
) -> BTreeSet<Work> {
    if suspects.is_empty() {
        return suspects;
    }
    let mut lookahead = cluster.look_ahead();
    for seconds in LOOKAHEAD_SECONDS {
        lookahead.run_until(cluster.now() + Duration::seconds(seconds));
        let later = state.collect_later(&lookahead.cluster());
        let remaining = unfinished_work(&later).into_iter().map(|unfinished| unfinished.work);
        suspects = remaining.filter(|work| suspects.contains(work)).collect();
        suspects.retain(|work| !has_scanned_further(work, state, &later));
        if suspects.is_empty() {
            break;
        }
    }
    if lookahead.is_exhausted() && has_slow_disk(config, &lookahead.cluster()) {
        suspects.clear();
    }
    suspects
}

/// Whether the work is a job that has saved a checkpoint with more scanned rows in the meantime.
fn has_scanned_further(work: &Work, earlier: &FinalState, later: &FinalState) -> bool {
    let scanned_rows = |state: &FinalState| {
        let job = state.metadata()?.jobs().find(|job| Work::Job(job.id) == *work)?;
        Some(job.progress.scanned_rows())
    };
    scanned_rows(later) > scanned_rows(earlier)
}

/// Whether some disk takes so long to write that the work behind it seems to stand still.
fn has_slow_disk(config: &ClusterConfig, cluster: &ClusterView<'_, Process>) -> bool {
    let active_time = config.ticks(ACTIVE_TICKS);
    cluster.nodes().any(|node| cluster.disk_write_latency(node) > active_time)
}
