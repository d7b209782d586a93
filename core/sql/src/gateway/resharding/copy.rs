//! Copies the rows of a planned resharding, catches up with later commits, and cuts over.
//!
//! Clients keep writing while the rows are copied from a snapshot, so the copies are out of date
//! when they arrive. Each round of *catching up* replays the commits since the previous snapshot.
//! Once few remain, the *cut-over* holds back transactions, replays the rest and installs the new
//! catalog. The parent module has an example. A `Relocation` describes how the rows of one table or
//! global index map to their copies.
//!
//! The gateway relays every row: it asks the source shards to export a page or their changes,
//! computes where each row belongs under the new catalog, and has the shards there import it.
//! `Reshard` is the state machine that does so:
//!
//! ```text
//! Start -> Export <-> AwaitPages
//!            |
//!            v
//!       ReadChanges <-> AwaitChanges -> Verify -> AwaitChecksums
//! ```
//!
//! After the checksums, other transactions are drained, and one last pass through `ReadChanges` and
//! `AwaitChanges` leads to the commit of the new catalog.

use super::{ReshardPhase, ReshardProgress};
use crate::gateway::ddl::schema_change::{SchemaOps, SchemaPhase};
use crate::gateway::dml::global_index::WriteSet;
use crate::gateway::queries::change_feed::{change_requests, replay_changes};
use crate::gateway::reply::command_complete;
use crate::gateway::state::{JobState, RoutedRequest, ShardRequests};
use crate::gateway::{Gateway, Responses, SessionContext};
use crate::metadata::MetadataRequest;
use crate::shard::{Relocation, SchemaOp, ShardRequest, ShardResponse};
use crate::txn::Timestamp;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// Catching up ends once a round has replayed at most this many changes.
const CUTOVER_LAG_CHANGES: u64 = 100;
/// Forces the cut-over, since clients may write as fast as the changes are replayed.
const MAX_CATCH_UP_ROUNDS: u32 = 8;

/// The state of a resharding statement between rounds of requests.
#[derive(Clone, Debug)]
pub(crate) struct Reshard {
    /// The new catalog, which takes effect at the cut-over.
    catalog: Rc<Catalog>,
    /// One entry for each table or global index whose rows may have to be copied.
    relocations: Vec<Rc<Relocation>>,
    command_tag: &'static str,
    step: Step,
    /// The unfinished scans of the initial copy.
    scans: Vec<Scan>,
    /// The copies reflect all commits up to this timestamp.
    copied_at: Timestamp,
    catch_up_rounds: u32,
}

/// The position of the initial copy in one source table on one shard.
#[derive(Clone, Debug)]
struct Scan {
    relocation: Rc<Relocation>,
    shard: usize,
    from_row_id: i64,
}

/// The next action of `Reshard::advance`. An `Await` step consumes the responses to the step
/// before.
#[derive(Clone, Copy, Debug)]
enum Step {
    Start,
    Export,
    AwaitPages,
    ReadChanges,
    AwaitChanges,
    Verify,
    AwaitChecksums,
}

impl Reshard {
    /// Prepares to copy the rows of `relocations` as of `snapshot`.
    pub(super) fn new(
        catalog: Catalog,
        relocations: Vec<Relocation>,
        command_tag: &'static str,
        snapshot: Timestamp,
    ) -> Self {
        Self {
            catalog: Rc::new(catalog),
            relocations: relocations.into_iter().map(Rc::new).collect(),
            command_tag,
            step: Step::Start,
            scans: Vec::new(),
            copied_at: snapshot,
            catch_up_rounds: 0,
        }
    }

    fn then(mut self: Box<Self>, step: Step) -> JobState {
        self.step = step;
        JobState::Reshard(self)
    }

    /// A request that lets the job notice a cancellation. Its reply also refreshes the gateway's
    /// `oracle_time`, which becomes the snapshot of the next round of catching up.
    fn check_in(&self, cx: &SessionContext<'_>) -> MetadataRequest {
        let shard_count = self.catalog.layout.shard_count();
        MetadataRequest::ContinueSchemaChange { txn: cx.txn_id(), shard_count }
    }

    /// Takes the current step, and records in `progress` how far the statement has come.
    pub(crate) fn advance(
        mut self: Box<Self>,
        cx: &mut SessionContext<'_>,
        input: Responses,
        progress: &mut ReshardProgress,
    ) -> SqlResult<JobState> {
        let shard_count = self.catalog.layout.shard_count();
        let check_in = self.check_in(cx);
        Ok(match self.step {
            Step::Start => {
                self.start_scans(cx.gateway, progress);
                // The last shard may be new. An empty import is answered only once it is running,
                // so that the cut-over does not have to wait for that.
                let probe =
                    vec![RoutedRequest::new(shard_count - 1, ShardRequest::Import(Vec::new()))];
                JobState::ask(check_in, JobState::send(probe, self.then(Step::Export)))
            }
            Step::Export if self.scans.is_empty() => {
                progress.phase = ReshardPhase::CatchUp;
                JobState::ask(check_in, self.then(Step::ReadChanges))
            }
            Step::Export => {
                cx.session.txn.notifications.push(check_in);
                let export = |Scan { relocation, shard, from_row_id }| {
                    RoutedRequest::new(shard, ShardRequest::Export { relocation, from_row_id })
                };
                JobState::send(
                    self.scans.iter().cloned().map(export).collect(),
                    self.then(Step::AwaitPages),
                )
            }
            Step::AwaitPages => {
                JobState::send(self.import_pages(input.shards, progress)?, self.then(Step::Export))
            }
            Step::ReadChanges => self.read_changes(cx, progress.phase),
            Step::AwaitChanges => self.import_changes(cx, input.shards, progress),
            Step::Verify => {
                progress.phase = ReshardPhase::Verify;
                let verify = |shard| {
                    RoutedRequest::new(
                        shard,
                        ShardRequest::Verify { relocations: self.relocations.clone(), shard },
                    )
                };
                JobState::send(
                    (0..shard_count).map(verify).collect(),
                    self.then(Step::AwaitChecksums),
                )
            }
            Step::AwaitChecksums => {
                verify_checksums(&input.shards)?;
                progress.phase = ReshardPhase::CutOver;
                JobState::Schema(SchemaPhase::Drain(Box::new(self.then(Step::ReadChanges))))
            }
        })
    }

    /// Moves to a newer snapshot, and asks the source shards for the changes since the last one.
    fn read_changes(
        mut self: Box<Self>,
        cx: &mut SessionContext<'_>,
        phase: ReshardPhase,
    ) -> JobState {
        // At the cut-over, the drain has already set a snapshot that follows every commit.
        if phase != ReshardPhase::CutOver {
            cx.session.txn.set_snapshot(cx.gateway.oracle_time);
        }
        let after = core::mem::replace(&mut self.copied_at, cx.session.txn.snapshot);
        let requests = self.relocations.iter().flat_map(|relocation| {
            change_requests(&relocation.source, relocation.shards_to_read(), after)
        });
        JobState::send(requests.collect(), self.then(Step::AwaitChanges))
    }

    /// Applies one round of changes to the copies. Afterwards the statement cuts over if this was
    /// the final round, verifies the copies if it has caught up, and otherwise reads more changes.
    fn import_changes(
        mut self: Box<Self>,
        cx: &SessionContext<'_>,
        responses: Vec<ShardResponse>,
        progress: &mut ReshardProgress,
    ) -> JobState {
        let mut writes = WriteSet::default();
        let count = self.replay_feeds(responses, &mut writes);
        let imports = writes.into_requests(ShardRequest::Import);
        progress.replayed_changes += count;
        self.catch_up_rounds += 1;
        if progress.phase == ReshardPhase::CutOver {
            let cut_over = self.cut_over(&cx.gateway.catalog);
            // The planted bug drops the last imports, and with them the latest commits.
            let skips_imports = cx.gateway.settings.bugs.skip_final_catch_up;
            return if skips_imports { cut_over } else { JobState::send(imports, cut_over) };
        }
        if count <= CUTOVER_LAG_CHANGES || self.catch_up_rounds >= MAX_CATCH_UP_ROUNDS {
            return JobState::send(imports, self.then(Step::Verify));
        }
        let check_in = self.check_in(cx);
        JobState::send(imports, JobState::ask(check_in, self.then(Step::ReadChanges)))
    }

    /// Starts a scan of each source shard of each relocation, and estimates their total rows.
    fn start_scans(&mut self, gateway: &Gateway, progress: &mut ReshardProgress) {
        for relocation in &self.relocations {
            let row_counts = gateway.row_counts(&relocation.source.name).unwrap_or_default();
            for shard in 0..relocation.shards_to_read() {
                progress.total_rows += row_counts.get(shard).copied().unwrap_or(0);
                self.scans.push(Scan {
                    relocation: Rc::clone(relocation),
                    shard,
                    from_row_id: i64::MIN,
                });
            }
        }
    }

    /// Turns one exported page per scan into import requests, and keeps the scans that have more
    /// pages.
    fn import_pages(
        &mut self,
        pages: Vec<ShardResponse>,
        progress: &mut ReshardProgress,
    ) -> SqlResult<ShardRequests> {
        let mut writes = WriteSet::default();
        for (scan, page) in core::mem::take(&mut self.scans).into_iter().zip(pages) {
            let ShardResponse::Page { rows, scanned, next_row_id } = page else {
                return Err(protocol_error());
            };
            progress.scanned_rows += scanned;
            for copy in rows.iter().flat_map(|row| scan.relocation.copies(row)) {
                progress.copied_rows += 1;
                writes.put(copy.shard, &scan.relocation.target, copy.row);
            }
            self.scans.extend(next_row_id.map(|from_row_id| Scan { from_row_id, ..scan }));
        }
        Ok(writes.into_requests(ShardRequest::Import))
    }

    /// Adds the writes that bring the copies up to date, and returns the number of changes. The
    /// responses are those of each relocation's source shards in turn.
    fn replay_feeds(&self, responses: Vec<ShardResponse>, writes: &mut WriteSet) -> u64 {
        let mut responses = responses.into_iter();
        let mut count = 0;
        for relocation in &self.relocations {
            let feeds = responses.by_ref().take(relocation.shards_to_read());
            count += replay_changes(relocation, feeds, writes);
        }
        count
    }

    /// Stages the new table definitions on all shards, each of which prunes the rows it has lost.
    fn cut_over(&self, old_catalog: &Catalog) -> JobState {
        let shard_count = self.catalog.layout.shard_count();
        let mut ops = SchemaOps::new(shard_count);
        // An unchanged shard count means a new shard key, which replaces the old index tables.
        if shard_count == old_catalog.layout.shard_count() {
            // The relocation without an `index` is that of the table itself.
            let rekeyed = self.relocations.iter().filter(|relocation| relocation.index.is_none());
            for index_table in rekeyed.flat_map(|relocation| relocation.source.index_tables()) {
                ops.push_to_all(&SchemaOp::Drop(index_table.name.clone()));
            }
        }
        for table in self.relocations.iter().map(|relocation| &relocation.target) {
            ops.push_to_all(&SchemaOp::Define(Rc::clone(table)));
            for (shard, ops) in ops.by_shard.iter_mut().enumerate() {
                ops.push(SchemaOp::Prune { table: table.name.clone(), shard, shard_count });
            }
        }
        JobState::Schema(SchemaPhase::Stage(
            Rc::clone(&self.catalog),
            ops,
            Box::new(command_complete(self.command_tag)),
        ))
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
