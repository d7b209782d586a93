//! Copies the rows of a planned resharding, catches up with later commits, and cuts over.
//!
//! The gateway relays every row: it asks the source shards for a page or for their changes,
//! computes where each row belongs under the new catalog, and has the shards there import it.
//!
//! Each page is read at a different snapshot, and a page may be copied twice after a crash. Neither
//! matters, because *catching up* replays all changes since the copy began, and a change carries
//! the whole row. For example, a row goes from a to b to c, and its page is read while it is b.
//! Replaying both changes leaves the copy at c, as it would have if the page had shown a.
//!
//! The last round of catching up, the verification and the cut-over are one step of the job. If
//! that step fails, its hold ends, and the next one catches up again.

use super::plan::Movement;
use crate::gateway::SessionContext;
use crate::gateway::dml::global_index::WriteSet;
use crate::gateway::jobs::{Awaited, JobRunner, Plan, ScannedPage};
use crate::gateway::queries::change_feed::{change_requests, replay_changes};
use crate::gateway::state::{JobState, RoutedRequest, ShardRequests};
use crate::metadata::{JobPhase, ScanPurpose};
use crate::shard::{Relocation, ShardRequest, ShardResponse};
use crate::txn::Timestamp;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// Catching up ends once a round has replayed at most this many changes.
const CUTOVER_LAG_CHANGES: u64 = 100;
/// Forces the cut-over, since clients may write as fast as the changes are replayed.
const MAX_CATCH_UP_ROUNDS: u32 = 8;

impl Movement {
    /// Every destination gets a request, even an empty one. That shuts out the delayed imports of
    /// earlier steps, and waits for a new shard to start long before the cut-over needs it.
    fn imports(&self, mut writes: WriteSet) -> ShardRequests {
        self.destinations.iter().for_each(|shard| writes.include(*shard));
        writes.into_requests(ShardRequest::Import)
    }
}

/// The timestamp of the last change on each donor, by table name and shard. After the last round of
/// catching up, this is final for a donor that gives all its rows away.
#[derive(Clone, Debug, Default)]
pub(crate) struct LastChanges(BTreeMap<String, BTreeMap<usize, Timestamp>>);

impl LastChanges {
    fn record(&mut self, relocation: &Relocation, responses: &[ShardResponse]) {
        let by_shard = self.0.entry(relocation.source.name.clone()).or_default();
        for (shard, response) in relocation.donors.iter().zip(responses) {
            if let ShardResponse::Changes { last_change, .. } = response {
                by_shard.insert(*shard, *last_change);
            }
        }
    }

    /// Tells change feeds when they can stop asking a former shard. The time of the cut-over would
    /// be correct too, but the cursor of an idle feed would never pass it.
    pub(crate) fn date_former_shards(&self, catalog: &mut Catalog) {
        for (name, by_shard) in &self.0 {
            let Some(table) = catalog.tables.get_mut(name) else { continue };
            for (shard, last_change) in &mut Rc::make_mut(table).version.former_shards {
                *last_change = by_shard.get(shard).copied().unwrap_or(*last_change);
            }
        }
    }
}

impl JobRunner {
    /// Chooses the next action of a resharding.
    pub(crate) fn reshard(
        &mut self,
        cx: &mut SessionContext<'_>,
        plan: &Plan,
        movement: &Movement,
    ) -> JobState {
        let saved_scans = self.progress.scans.len();
        self.start_copies(cx, movement);
        if self.progress.is_scanning() {
            self.progress.phase = JobPhase::Copy;
            // Imports outlive a failed step, so the start of the copy is saved before the first.
            // Catching up from a later start would miss the deletion of an imported row.
            if self.progress.scans.len() > saved_scans {
                return self.checkpoint(cx);
            }
            return self.read_pages(plan);
        }
        if self.progress.phase == JobPhase::CutOver {
            if let Some(wait) = self.hold(plan) {
                return wait;
            }
            if self.step.has_caught_up {
                return self.publish(cx, plan, JobPhase::Succeeded);
            }
        } else {
            self.progress.phase = JobPhase::CatchUp;
            // Waiting comes first, so that the changes made meanwhile do not lengthen the cut-over.
            if let Some(wait) = self.retire_old_versions(cx, plan) {
                return wait;
            }
        }
        let requests = movement.relocations.iter().flat_map(|relocation| {
            let copied_at = self.progress.retained[&relocation.source.name];
            change_requests(
                &relocation.source,
                relocation.donors.iter().copied(),
                copied_at,
                /* max_bytes */ u64::MAX,
            )
        });
        JobState::send(requests.collect(), JobState::RunJob(Awaited::Changes))
    }

    /// Starts the scans of the tables that have none yet, including those created during the job.
    fn start_copies(&mut self, cx: &SessionContext<'_>, movement: &Movement) {
        for relocation in &movement.relocations {
            let (source, purpose) =
                (&relocation.source, ScanPurpose::CopyTo(relocation.target.name.clone()));
            if self.progress.scans.iter().all(|scan| scan.purpose != purpose) {
                self.progress.retained.entry(source.name.clone()).or_insert(cx.gateway.oracle_time);
                self.start_scan_on(cx, source, &purpose, &relocation.donors);
            }
        }
    }

    pub(crate) fn import_pages(&mut self, movement: &Movement, pages: &[ScannedPage]) -> JobState {
        let writes = self.copies_of(pages);
        JobState::send(movement.imports(writes), JobState::RunJob(Awaited::StepDone))
    }

    /// Applies one round of changes to the copies. The responses are those of each relocation's
    /// source shards in turn.
    pub(crate) fn import_changes(
        &mut self,
        cx: &SessionContext<'_>,
        plan: &Plan,
        responses: Vec<ShardResponse>,
    ) -> SqlResult<JobState> {
        let movement = plan.edit.movement.as_ref().ok_or_else(protocol_error)?;
        let (mut writes, mut responses) = (WriteSet::default(), responses.into_iter());
        let mut count = 0;
        for relocation in &movement.relocations {
            let of_table: Vec<_> = responses.by_ref().take(relocation.donors.len()).collect();
            self.step.last_changes.record(relocation, &of_table);
            count += replay_changes(relocation, of_table, &mut writes);
        }
        let progress = &mut self.progress;
        progress.retained.values_mut().for_each(|copied_at| *copied_at = cx.session.txn.snapshot);
        progress.replayed_changes += count;
        progress.catch_up_rounds += 1;
        let next = if progress.phase == JobPhase::CutOver {
            self.step.has_caught_up = true;
            // The planted bug drops the last imports, and with them the latest commits.
            if cx.gateway.settings.bugs.skip_final_catch_up {
                writes = WriteSet::default();
            }
            JobState::RunJob(Awaited::Nothing)
        } else if count <= CUTOVER_LAG_CHANGES || progress.catch_up_rounds >= MAX_CATCH_UP_ROUNDS {
            progress.phase = JobPhase::Verify;
            let verify = |shard| {
                RoutedRequest::new(
                    shard,
                    ShardRequest::Verify { relocations: movement.relocations.clone(), shard },
                )
            };
            JobState::send(
                movement.participants().into_iter().map(verify).collect(),
                JobState::RunJob(Awaited::Checksums),
            )
        } else {
            JobState::RunJob(Awaited::StepDone)
        };
        Ok(JobState::send(movement.imports(writes), next))
    }

    pub(crate) fn accept_checksums(&mut self, responses: &[ShardResponse]) -> SqlResult<()> {
        verify_checksums(responses)?;
        self.progress.phase = JobPhase::CutOver;
        Ok(())
    }
}

/// Checks that every copy has arrived intact, without sending the rows again.
///
/// Each shard adds up the hashes of the copies that its rows require, and subtracts those of the
/// copies that it has imported. For example, a row that moves from s0 to s4 counts positively on s0
/// and negatively on s4. The sum over all shards is therefore zero, unless a copy is missing, stale
/// or superfluous.
fn verify_checksums(responses: &[ShardResponse]) -> SqlResult<()> {
    let sum = responses.iter().try_fold(0_u64, |sum, response| match response {
        ShardResponse::Checksum(checksum) => Ok(sum.wrapping_add(*checksum)),
        _ => Err(protocol_error()),
    });
    match sum? {
        0 => Ok(()),
        _ => Err(SqlError::new(
            SqlState::InternalError,
            "resharding was rolled back because the copied rows failed verification",
        )),
    }
}
