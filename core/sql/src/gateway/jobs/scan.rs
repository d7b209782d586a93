//! Reads tables in pages, so that a job can save its position and leave time for other work.
//!
//! A job has one scan for each table and shard, and a round reads the next page of each. Under a
//! throttle, the pages are sized for ten rounds a second, and the job rests after each round for as
//! long as its rows should have taken. For example, at 2,000 rows a second on four shards, a round
//! reads 50 rows from each shard and is followed by a pause of 100 ms.

use super::online::unfinished_indexes;
use super::{Awaited, JobRunner, Plan};
use crate::gateway::SessionContext;
use crate::gateway::dml::global_index::WriteSet;
use crate::gateway::state::{JobState, RoutedRequest};
use crate::metadata::{JobPhase, ScanProgress, ScanPurpose};
use crate::shard::{PageRange, Relocation, ShardRequest, ShardResponse};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Duration;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::executor::report_progress;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{Row, SqlResult};

const MAX_PAGE_ROWS: u64 = 500;
/// The rows of one round may all go to one shard, as one log entry. On a slow link, a larger entry
/// would hold up the leader's heartbeats until its followers held an election.
const MAX_ROUND_BYTES: u64 = 32 << 10;
/// However many scans share a round, a page is not limited to less than this.
const MIN_PAGE_BYTES: u64 = 4 << 10;
const THROTTLED_ROUNDS_PER_SECOND: u64 = 10;

/// The requests for the next page of one scan.
#[derive(Clone, Debug)]
pub(crate) struct PageRequest {
    /// The position in `JobProgress::scans`.
    scan: usize,
    /// The number of requests sent for this page. Building a global index takes two: one fills the
    /// local index that the shard also keeps, and one exports rows for the backing table.
    request_count: usize,
    relocation: Option<Rc<Relocation>>,
}

/// The rows of one page. If they are to be copied to other shards, `relocation` says where.
pub(crate) struct ScannedPage {
    rows: Vec<Row>,
    relocation: Option<Rc<Relocation>>,
}

fn relocation_for(scan: &ScanProgress, plan: &Plan) -> Option<Rc<Relocation>> {
    match &scan.purpose {
        ScanPurpose::Read => None,
        ScanPurpose::CopyTo(target) => plan
            .edit
            .movement
            .as_ref()?
            .relocations
            .iter()
            .find(|relocation| relocation.target.name == *target)
            .cloned(),
        // Only CREATE INDEX adds a global index, so a job has at most one.
        ScanPurpose::BuildIndexes => {
            let table = plan.base.tables.get(&scan.table)?;
            unfinished_indexes(table)
                .find_map(|index| Relocation::of_index(table, index, plan.shard_count()))
                .map(Rc::new)
        }
    }
}

/// Divides rows that go to one shard into pages. There is always at least one.
pub(super) fn paginate(rows: Vec<Row>) -> Vec<Vec<Row>> {
    let (mut pages, mut page, mut bytes) = (Vec::new(), Vec::new(), 0);
    for row in rows {
        if page.len() as u64 == MAX_PAGE_ROWS || bytes >= MAX_ROUND_BYTES {
            pages.push(core::mem::take(&mut page));
            bytes = 0;
        }
        bytes += crate::shard::row_bytes(&row);
        page.push(row);
    }
    pages.push(page);
    pages
}

impl ScanProgress {
    /// Moves past a page, and returns its rows. The two requests for a global index may stop at
    /// different rows. The scan then continues from the earlier one, so that neither skips a row.
    fn advance(&mut self, responses: impl Iterator<Item = ShardResponse>) -> SqlResult<Vec<Row>> {
        let (mut page, mut page_size, mut next) = (Vec::new(), 0, None);
        for response in responses {
            let ShardResponse::Page { rows, scanned, next_row_id, last_row_id } = response else {
                return Err(protocol_error());
            };
            page.extend(rows);
            page_size = page_size.max(scanned);
            next = next.into_iter().chain(next_row_id).min();
            self.last_row_id = self.last_row_id.max(last_row_id);
        }
        // A backfill or copy stops at `last_row_id`, so that it does not chase new rows. A `Read`
        // scan has a fixed snapshot and needs no such limit. It must even ignore the limit, because
        // its snapshot may contain rows with higher IDs that have since been deleted.
        self.next_row_id = next
            .filter(|next| self.purpose == ScanPurpose::Read || Some(*next) <= self.last_row_id);
        self.scanned_rows += page_size;
        self.total_rows = self.next_row_id.map_or(0, |_| self.total_rows).max(self.scanned_rows);
        Ok(page)
    }
}

impl JobRunner {
    /// Starts a scan of the whole table.
    pub(crate) fn start_scan(
        &mut self,
        cx: &SessionContext<'_>,
        table: &Table,
        purpose: &ScanPurpose,
    ) {
        let shard_count = cx.gateway.committed_catalog.layout.shard_count();
        // Every copy of a reference table has indexes of its own.
        let shards = if *purpose == ScanPurpose::BuildIndexes {
            table.sharding.rule.all_shards(shard_count)
        } else {
            table.scanned_on(shard_count)
        };
        self.start_scan_on(cx, table, purpose, &shards);
    }

    /// Starts a scan of the table's rows on `shards` only.
    pub(crate) fn start_scan_on(
        &mut self,
        cx: &SessionContext<'_>,
        table: &Table,
        purpose: &ScanPurpose,
        shards: &[usize],
    ) {
        let row_counts = cx.gateway.row_counts(&table.name).unwrap_or_default();
        self.progress.scans.extend(shards.iter().map(|&shard| ScanProgress {
            table: table.name.clone(),
            shard,
            purpose: purpose.clone(),
            next_row_id: Some(i64::MIN),
            last_row_id: None,
            scanned_rows: 0,
            total_rows: row_counts.get(shard).copied().unwrap_or(0),
        }));
    }

    /// Requests the next pages of the unfinished scans, once the throttle allows it.
    pub(crate) fn read_pages(&mut self, plan: &Plan) -> JobState {
        if let Some(pause) = self.pause.take().filter(|_| self.job.rows_per_second.is_some()) {
            return JobState::Throttle(pause, Box::new(JobState::RunJob(Awaited::Nothing)));
        }
        let budget = self.job.rows_per_second.map_or(u64::from(u32::MAX), |rate| {
            u64::from(rate).div_ceil(THROTTLED_ROUNDS_PER_SECOND)
        });
        let unfinished = self
            .progress
            .scans
            .iter()
            .enumerate()
            .filter_map(|(position, scan)| Some((position, scan, scan.next_row_id?)));
        let unfinished: Vec<_> = unfinished.take(budget as usize).collect();
        let max_rows = (budget / unfinished.len().max(1) as u64).min(MAX_PAGE_ROWS);
        let max_bytes = (MAX_ROUND_BYTES / unfinished.len().max(1) as u64).max(MIN_PAGE_BYTES);
        let (mut requests, mut pages) = (Vec::new(), Vec::new());
        for (position, scan, from_row_id) in unfinished {
            let (page, relocation) = (
                PageRange { table: scan.table.clone(), from_row_id, max_rows, max_bytes },
                relocation_for(scan, plan),
            );
            let (first, builds_indexes) =
                (requests.len(), scan.purpose == ScanPurpose::BuildIndexes);
            if builds_indexes {
                requests
                    .push(RoutedRequest::new(scan.shard, ShardRequest::BuildIndexes(page.clone())));
            }
            if !builds_indexes || relocation.is_some() {
                requests.push(RoutedRequest::new(
                    scan.shard,
                    ShardRequest::Export { page, relocation: relocation.clone() },
                ));
            }
            pages.push(PageRequest {
                scan: position,
                request_count: requests.len() - first,
                relocation,
            });
        }
        JobState::send(requests, JobState::RunJob(Awaited::Pages(pages)))
    }

    /// Advances the scans, and passes their rows to the code for the current phase.
    pub(super) fn on_pages(
        &mut self,
        cx: &mut SessionContext<'_>,
        requests: Vec<PageRequest>,
        responses: Vec<ShardResponse>,
    ) -> SqlResult<JobState> {
        let (mut responses, mut pages) = (responses.into_iter(), Vec::new());
        let scanned_before = self.progress.scanned_rows();
        for PageRequest { scan, request_count, relocation } in requests {
            let rows = self.progress.scans[scan].advance(responses.by_ref().take(request_count))?;
            pages.push(ScannedPage { rows, relocation });
        }
        let scanned = self.progress.scanned_rows() - scanned_before;
        report_progress(cx.gateway.settings.budget, scanned)?;
        self.pause = self
            .job
            .rows_per_second
            .map(|rate| Duration(Duration::seconds(scanned).0 / u64::from(rate)));

        let plan = self.current_plan()?;
        if let Some(movement) = &plan.edit.movement {
            return Ok(self.import_pages(movement, &pages));
        }
        if self.progress.phase == JobPhase::Backfill {
            return Ok(self.backfill_pages(&pages));
        }
        let rows: Vec<Row> = pages.into_iter().flat_map(|page| page.rows).collect();
        if self.progress.phase == JobPhase::Validate {
            self.validate_rows(cx, &rows)
        } else {
            self.collect_rows(cx, &plan, rows)
        }
    }

    /// The copies or index entries that the pages call for.
    pub(crate) fn copies_of(&mut self, pages: &[ScannedPage]) -> WriteSet {
        let mut writes = WriteSet::default();
        for ScannedPage { rows, relocation } in pages {
            let Some(relocation) = relocation else { continue };
            for copy in rows.iter().flat_map(|row| relocation.copies(row)) {
                self.progress.copied_rows += 1;
                writes.put(copy.shard, &relocation.target, copy.row);
            }
        }
        writes
    }
}
