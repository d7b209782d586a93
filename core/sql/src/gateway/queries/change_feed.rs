//! Change feeds, and the asynchronous indexes that consume them.
//!
//! A consumer must see every committed change to a table in order, although the changes happen on
//! many shards. A shard's feed is simply its version history in commit timestamp order. The gateway
//! asks the table's shards for the changes between the consumer's *cursor* and a snapshot, and
//! merges them by timestamp. Like any read, this waits for prepared transactions, so no earlier
//! change can appear later.
//!
//! For example, take a cursor of 10 and a snapshot of 20. If s0 reports commits at 12 and 18, and
//! s1 one at 15, the consumer gets 12, 15 and 18. Acknowledging them moves the cursor to 20.
//!
//! A cursor is therefore one timestamp, which stays valid across failovers, moves and resharding.
//! The metadata service stores it, and holds back garbage collection of the table accordingly.
//! A shard that has given its rows away is asked until the cursor has passed its last change.
//!
//! A consumer that has fallen behind could not read its whole backlog within a timeout, and would
//! never catch up. Background work therefore reads a *page* at a time. If s0 stops at 12 above, the
//! gateway ends the page at 12, and drops the later changes of s1. An index applies all pages
//! in one transaction, so that a repeated refresh never takes it back to an earlier state.
//!
//! Within a commit, deletions come first, and a change of the primary key is a deletion and an
//! insertion. A client can thus apply the changes by key, even if two rows have swapped keys.
//!
//! Each change is reported with its table version and that version's columns. Shards install a
//! version at different moments, so s0 may apply a commit before an ADD COLUMN, and s1 after it.
//! The whole commit is then reported under the later version.

use crate::gateway::dml::global_index::WriteSet;
use crate::gateway::reply::command_complete;
use crate::gateway::state::to_shards;
use crate::gateway::state::{JobState, ShardRequests};
use crate::gateway::transactions::lock_wait::{LockAddress, LockBatch, LockResult};
use crate::gateway::{Gateway, Reply, Responses, SessionContext};
use crate::metadata::MetadataRequest;
use crate::shard::{LockTarget, Relocation, RowWrite, ShardRequest, ShardResponse, SharedChange};
use crate::txn::Timestamp;
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_mvcc::LockMode;
use shardlab_sql_query::catalog::{Feed, RowLayout, Table};
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_syntax::statement::FeedOmission;
use shardlab_sql_value::{Dialect, Row, SqlError, SqlResult, SqlState, Value, csv};

/// The result columns of FETCH CHANGES.
pub(crate) const FETCH_COLUMNS: [&str; 7] =
    ["commit_ts", "shard", "operation", "before", "after", "schema_version", "columns"];

/// A running FETCH CHANGES or REFRESH INDEX, which reads one feed from its cursor onwards.
#[derive(Clone, Debug)]
pub(crate) struct FeedRead {
    name: String,
    table: Rc<Table>,
    consumer: Consumer,
    phase: Phase,
}

/// The recipient of the changes.
#[derive(Clone, Debug)]
enum Consumer {
    /// FETCH CHANGES. Without a cursor from the client, the changes are acknowledged at once.
    Client { feed: Feed, after: Option<Timestamp> },
    /// REFRESH INDEX. The lock keeps a slow refresh from overwriting a later one. An idle feed
    /// needs none, so the refresh reads once without it.
    Index { relocation: Box<Relocation>, is_locked: bool },
}

/// The responses that a `FeedRead` is waiting for.
#[derive(Clone, Debug)]
enum Phase {
    ReadingCursor,
    /// The changes of these shards.
    ReadingChanges(Vec<usize>),
    Locking(LockBatch<()>),
    /// The acknowledgements of the writes for a page, which ended at this timestamp.
    WritingPage(Timestamp),
}

/// Asks the shards for the table's changes after `after`, up to the transaction's snapshot.
pub(crate) fn change_requests(
    table: &Table,
    shards: impl IntoIterator<Item = usize>,
    after: Timestamp,
    max_bytes: u64,
) -> ShardRequests {
    to_shards(shards, &ShardRequest::Changes { table: table.name.clone(), after, max_bytes })
}

/// Cuts all responses at the earliest commit after which a shard has more, and returns that.
fn align_pages(responses: &mut [ShardResponse]) -> Option<Timestamp> {
    let page_ends = responses.iter().filter_map(|response| match response {
        ShardResponse::Changes { changes, has_more: true, .. } => Some(changes.last()?.timestamp),
        _ => None,
    });
    let end = page_ends.min()?;
    for response in responses {
        if let ShardResponse::Changes { changes, .. } = response {
            changes.retain(|change| change.timestamp <= end);
        }
    }
    Some(end)
}

/// A change, and the shard that reported it.
struct FeedEntry {
    /// The position of the shard among those that were asked.
    source: usize,
    change: SharedChange,
}

/// Merges the feeds of all shards by timestamp. Within a commit, deletions come first, so a row
/// that moves leaves one shard before it enters the next.
fn merge_feeds(responses: impl IntoIterator<Item = ShardResponse>) -> Vec<FeedEntry> {
    let mut merged = Vec::new();
    let mut seen = BTreeSet::new();
    for (source, response) in responses.into_iter().enumerate() {
        let ShardResponse::Changes { changes, .. } = response else { continue };
        for change in changes {
            // A row that one transaction inserted and deleted again has neither image.
            let has_image = change.images().next().is_some();
            // Several shards may report the same change to a reference table, and one report is
            // kept. The two halves of a move share their timestamp and row ID, and differ in the
            // last part.
            let identity = (change.timestamp, change.row_id, change.after.row().is_some());
            if has_image && seen.insert(identity) {
                merged.push(FeedEntry { source, change });
            }
        }
    }
    // A deletion has no after image, and `false` sorts first.
    merged.sort_by_key(|FeedEntry { change, .. }| (change.timestamp, change.after.row().is_some()));
    merged
}

/// Adds the writes that apply changes to their copies, and returns the number of changes. Replaying
/// from an earlier cursor gives the same result.
pub(crate) fn replay_changes(
    relocation: &Relocation,
    responses: impl IntoIterator<Item = ShardResponse>,
    writes: &mut WriteSet,
) -> u64 {
    let changes = merge_feeds(responses);
    for FeedEntry { change, .. } in &changes {
        let change = change.upgraded(&relocation.source);
        for old in change.before.iter().flat_map(|row| relocation.copies(row)) {
            writes.push(old.shard, &relocation.target, change.row_id, RowWrite::Delete);
        }
        for new in change.after.row().into_iter().flat_map(|row| relocation.copies(row)) {
            writes.put(new.shard, &relocation.target, new.row);
        }
    }
    changes.len() as u64
}

/// Formats the changes of one commit as rows of `FETCH_COLUMNS`, all with the same layout.
fn commit_rows(feed: &Feed, commit: &[FeedEntry], shards: &[usize]) -> Vec<Row> {
    let newest = commit.iter().map(|entry| entry.change.table_version).max().unwrap_or(0);
    // A change from before a rewrite that the feed has not seen is older than the feed itself.
    let layout = feed.layout_of(newest).filter(|layout| layout.version.rewritten_in <= newest);
    let Some(layout) = layout else { return Vec::new() };
    let version = newest.max(layout.version.number);
    let schema = [Value::text(&version.to_string()), Value::text(&layout.describe())];
    let mut reported = Vec::new();
    for entry in commit {
        let upgrade =
            |row: &Row| layout.version.upgrade(row, entry.change.table_version).into_owned();
        let mut before = entry.change.before.as_ref().map(upgrade);
        let after = entry.change.after.row().map(upgrade);
        if before
            .as_ref()
            .zip(after.as_ref())
            .is_some_and(|(old, new)| keys_differ(layout, old, new))
        {
            reported.push(ReportedChange { entry, before: before.take(), after: None });
        }
        reported.push(ReportedChange { entry, before, after });
    }
    reported.sort_by_key(|change| change.after.is_some());
    let to_row = |change| change_fields(change, shards).into_iter().chain(schema.clone()).collect();
    reported.iter().map(to_row).collect()
}

/// A change as a client sees it, with images in the layout of its commit.
struct ReportedChange<'e> {
    entry: &'e FeedEntry,
    before: Option<Row>,
    after: Option<Row>,
}

fn keys_differ(layout: &RowLayout, old: &[Value], new: &[Value]) -> bool {
    let mut positions = layout.primary_key.iter().filter_map(|id| layout.position_of(*id));
    positions.any(|position| old.get(position) != new.get(position))
}

/// The values of `FETCH_COLUMNS` up to the images.
fn change_fields(
    ReportedChange { entry, before, after }: &ReportedChange<'_>,
    shards: &[usize],
) -> [Value; 5] {
    let FeedEntry { source, change } = entry;
    let image = |row: Option<&Row>| {
        let Some((_row_id, values)) = row.and_then(|row| row.split_last()) else {
            return Value::Null;
        };
        let record = csv::format_record(values, Dialect::Postgres);
        Value::text(&format!("({})", record.trim_end_matches(['\r', '\n'])))
    };
    let operation = match (before, after) {
        (None, _) => "insert",
        (_, None) => "delete",
        _ => "update",
    };
    let (timestamp, shard) = (change.timestamp.to_string(), format!("s{}", shards[*source]));
    [
        Value::text(&timestamp),
        Value::text(&shard),
        Value::text(operation),
        image(before.as_ref()),
        image(after.as_ref()),
    ]
}

impl SessionContext<'_> {
    pub(crate) fn create_feed(
        &mut self,
        name: &Ident,
        table: &Ident,
        omission: Option<FeedOmission>,
    ) -> SqlResult<JobState> {
        self.gateway.check_name_conflict(name, /* if_not_exists */ false)?;
        let table = self.resolve_table(table)?.name.clone();
        let feed = Feed::new(table, self.txn_id(), omission);
        self.gateway.catalog.feeds.insert(name.text.clone(), feed);
        Ok(command_complete("CREATE CHANGEFEED"))
    }

    pub(crate) fn fetch_changes(
        &self,
        name: &Ident,
        after: Option<Timestamp>,
    ) -> SqlResult<JobState> {
        let catalog = &self.gateway.catalog;
        let feed = catalog.feeds.get(&name.text).filter(|feed| !feed.is_for_index);
        let table = feed.and_then(|feed| catalog.tables.get(&feed.table));
        let Some((feed, table)) = feed.zip(table) else {
            return Err(SqlError::at(
                SqlState::UndefinedObject,
                name.span,
                format!("changefeed \"{}\" does not exist", name.text),
            ));
        };
        self.check_visible(&table.name).map_err(|error| error.with_span(name.span))?;
        if after > Some(self.gateway.oracle_time) {
            return Err(SqlError::new(
                SqlState::InvalidParameterValue,
                "the cursor is in the future",
            ));
        }
        Ok(FeedRead::new(name, table, Consumer::Client { feed: feed.clone(), after })
            .request_cursor(after.unwrap_or_default()))
    }
}

impl Gateway {
    /// Plans REFRESH INDEX, which applies pending changes to an asynchronous index. Any other index
    /// is always up to date.
    pub(crate) fn refresh_index(&self, name: &Ident) -> SqlResult<JobState> {
        let Some((table, index)) =
            self.catalog.table_of_index(&name.text).zip(self.catalog.index(&name.text))
        else {
            return Err(SqlError::at(
                SqlState::UndefinedObject,
                name.span,
                format!("index \"{}\" does not exist", name.text),
            ));
        };
        let is_asynchronous = self.catalog.feeds.contains_key(&name.text);
        // The feed of an unfinished index waits, so that its changes are applied on top of the
        // backfill.
        let relocation = Relocation::of_index(table, index, self.settings.shards);
        let Some(relocation) = relocation.filter(|_| is_asynchronous && index.state.is_public())
        else {
            return Ok(command_complete("REFRESH INDEX"));
        };
        Ok(FeedRead::new(
            name,
            table,
            Consumer::Index { relocation: relocation.into(), is_locked: false },
        )
        .request_cursor(Timestamp::ZERO))
    }
}

impl FeedRead {
    fn new(name: &Ident, table: &Rc<Table>, consumer: Consumer) -> Box<Self> {
        Box::new(Self {
            name: name.text.clone(),
            table: Rc::clone(table),
            consumer,
            phase: Phase::ReadingCursor,
        })
    }

    fn acknowledge(&self, acknowledged: Timestamp) -> MetadataRequest {
        MetadataRequest::AdvanceFeed { name: self.name.clone(), acknowledged }
    }

    /// Advances the stored cursor to at least `acknowledged`, and asks for its value. With
    /// `Timestamp::ZERO`, the request only reads the cursor.
    fn request_cursor(mut self: Box<Self>, acknowledged: Timestamp) -> JobState {
        self.phase = Phase::ReadingCursor;
        JobState::ask(self.acknowledge(acknowledged), JobState::Feed(self))
    }

    fn request_changes(
        mut self: Box<Self>,
        cx: &SessionContext<'_>,
        cursor: Timestamp,
    ) -> JobState {
        let shards =
            self.table.shards_changed_after(cursor, cx.statement_catalog().layout.shard_count());
        let page_bytes = cx.gateway.feed_page_bytes.unwrap_or(u64::MAX);
        let share = page_bytes.div_ceil(shards.len().max(1) as u64);
        let requests = change_requests(&self.table, shards.iter().copied(), cursor, share);
        self.phase = Phase::ReadingChanges(Vec::from_iter(shards));
        JobState::send(requests, JobState::Feed(self))
    }

    fn request_lock(mut self: Box<Self>, cx: &mut SessionContext<'_>) -> JobState {
        let mut batch = LockBatch::default();
        // All gateways must use the same shard for the lock, and the first always exists.
        let address = LockAddress { shard: 0, target: LockTarget::Feed(self.name.as_str().into()) };
        batch.push(cx, /* purpose */ (), address, LockMode::Update);
        let requests = batch.requests(/* wait */ true);
        self.phase = Phase::Locking(batch);
        JobState::send(requests, JobState::Feed(self))
    }

    pub(crate) fn advance(
        mut self: Box<Self>,
        cx: &mut SessionContext<'_>,
        input: Responses,
    ) -> SqlResult<JobState> {
        Ok(match core::mem::replace(&mut self.phase, Phase::ReadingCursor) {
            Phase::ReadingCursor => {
                let cursor = input.timestamp()?;
                // A client may pass zero to read from the stored cursor, whatever that is.
                if let Consumer::Client { after: Some(after), .. } = self.consumer
                    && after < cursor
                    && after != Timestamp::ZERO
                {
                    return Err(SqlError::new(
                        SqlState::InvalidParameterValue,
                        format!("the changes up to {cursor} were already acknowledged"),
                    ));
                }
                // The reply has just advanced `oracle_time`, so it is not behind the cursor.
                cx.session.txn.set_snapshot(cx.gateway.oracle_time);
                self.request_changes(cx, cursor)
            }
            Phase::ReadingChanges(shards) => self.consume(cx, &shards, input.shards),
            Phase::WritingPage(end) => self.request_changes(cx, end),
            Phase::Locking(batch) => {
                let mut results = batch.results(input.shards);
                match results.find(|result| !result.status.blockers.is_empty()) {
                    Some(LockResult { lock, status }) => {
                        let retry = self.request_lock(cx);
                        cx.wait_for_lock(lock.shard, status.blockers, retry)
                    }
                    None => self.request_cursor(Timestamp::ZERO),
                }
            }
        })
    }

    /// Returns the changes to the client, or writes them to the index.
    fn consume(
        mut self: Box<Self>,
        cx: &mut SessionContext<'_>,
        shards: &[usize],
        mut responses: Vec<ShardResponse>,
    ) -> JobState {
        let page_end = align_pages(&mut responses);
        let acknowledge = self.acknowledge(page_end.unwrap_or(cx.session.txn.snapshot));

        match &mut self.consumer {
            Consumer::Client { feed, after } => {
                let changes = merge_feeds(responses);
                let commits =
                    changes.chunk_by(|left, right| left.change.timestamp == right.change.timestamp);
                let rows: Vec<Row> =
                    commits.flat_map(|commit| commit_rows(feed, commit, shards)).collect();
                let (columns, command_tag) =
                    (FETCH_COLUMNS.map(String::from).into(), format!("FETCH {}", rows.len()));
                let has_more = page_end.is_some();
                let done = JobState::Done(Reply {
                    columns,
                    rows,
                    command_tag,
                    has_more,
                    ..Reply::default()
                });
                if after.is_some() { done } else { JobState::ask(acknowledge, done) }
            }
            Consumer::Index { relocation, is_locked } => {
                let (mut writes, done) = (WriteSet::default(), command_complete("REFRESH INDEX"));
                let has_written = !cx.session.txn.participants.written.is_empty();
                if replay_changes(relocation, responses, &mut writes) == 0 && !has_written {
                    return done;
                }
                // There is work to do, so take the lock and read the changes again under it.
                if !*is_locked {
                    *is_locked = true;
                    return self.request_lock(cx);
                }
                let requests = writes.into_requests(|writes| ShardRequest::Write {
                    writes,
                    claim_keys: false,
                    commit: false,
                });
                if let Some(end) = page_end {
                    self.phase = Phase::WritingPage(end);
                    return JobState::send(requests, JobState::Feed(self));
                }
                // The cursor advances only after the commit. A crash in between is harmless,
                // because the next refresh replays the same changes.
                JobState::send(requests, JobState::commit(JobState::ask(acknowledge, done)))
            }
        }
    }
}
