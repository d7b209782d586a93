//! Checks a residency rule: learns the personal values from the table's rows, and searches for them
//! in every message and on every disk.
//!
//! A value often travels before any row has it. For example, `insert into people values ('eu',
//! 'Kim')` may pass through a gateway in `us` while `Kim` is still just a text. The checker
//! therefore *records* every text that it sees, with its place. Once it *learns* from a row that
//! `Kim` is personal and belongs in `eu`, `sightings` turns the earlier record into a leak.
//!
//! Only text can be recognized. The number 42 in a message may be an age, but just as well a row
//! count or a key. A rule that names a column of another type is therefore untested unless a leak
//! is found. The same goes for a run that computes new text from a personal column (`derivations`).
//!
//! # Which rows can be learned from
//!
//! A row does not say which columns it has. After `drop column plan`, an old row in a log may have
//! its plan where the name is now, and learning from it would make `gold` a personal value. Logs,
//! transfers and results are therefore only searched. Values are learned from these sources:
//!
//! - Writes, as they are sent to a shard, applied there, or reported to the metadata service by a
//!   serializable transaction. They name their table's version, and so can be converted to the
//!   present columns. Those from before a rewrite cannot, and are skipped.
//! - Commits, which observers receive with the present columns.
//! - The table's committed rows at deployment and after each schema change, which are read under
//!   the same catalog as the positions of the columns.
//!
//! The parent module defines a value's *home*. The crate root defines *untested*, *standby* and
//! *row event*.

use super::Rule;
use super::contents::{catalog_in, visit_message};
use super::derivations::Derivations;
use super::jobs::JobTexts;
use super::schema::{Schema, Source};
use super::sightings::{Medium, RETAINED_TEXTS, Sighting, Sightings, Stored};
use super::texts::visit_value;
use crate::geography::Geography;
use crate::pruning::PRUNING_INTERVAL;
use crate::{
    AppliedRequest, ClusterState, LogPositions, Observation, Observer, Redirected, SentMessage,
    Status, StatusLine, Tables, Verdict,
};
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{Duration, NodeId, NodeTable, Role, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_runtime::lab::hooks::Transmission;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::metadata::{MetadataRequest, WrittenRow};
use shardlab_sql::shard::{ShardRequest, ShardResponse};
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::value::Row;
use shardlab_sql::{Dialect, Value};

/// The least time for which a text is remembered after it has reached a new place.
const TEXT_RETENTION: Duration = Duration::seconds(30);
/// The least time for which a personal value is remembered after it was last stored or seen. It
/// exceeds `TEXT_RETENTION`, so that a value's leaks are confirmed before it expires.
const VALUE_RETENTION: Duration = Duration::seconds(60);

/// The text of a value, without the padding of CHAR(n).
fn unpadded_text(value: &Value) -> Option<Rc<str>> {
    match value {
        Value::Text(text) => Some(Rc::clone(text)),
        Value::Padded(text) => Some(text.trim_end_matches(' ').into()),
        _ => None,
    }
}

fn describe_count(count: usize) -> String {
    pluralize(count, "personal value")
}

/// Classifies a message by whether a row that does not exist yet could justify its texts.
///
/// Suppose that a European Kim is known, and an American Kim is being inserted in `us`. The INSERT,
/// the gateway's request and the shard's receipt can each carry the name before the checker learns
/// of the new row. They look like leaks until then, so `sightings` *excuses* them, that is,
/// withdraws those leaks, once the row appears. A query result in `us` must have taken the name
/// from the European row, and remains a leak whatever is inserted later.
fn medium_of(message: &SentMessage<'_>) -> Medium {
    match message {
        SentMessage::Statement { .. }
        | SentMessage::ShardRequest { .. }
        | SentMessage::ShardResponse(ShardResponse::Receipt(_)) => Medium::WritePath,
        _ => Medium::OtherMessage,
    }
}

/// The observer of a `residency` rule, which checks `resident-data`.
#[derive(Clone, Debug, Default)]
pub(super) struct Checker {
    rule: Rc<Rule>,
    geography: Rc<Geography>,
    nodes: NodeTable,
    schema: Schema,
    /// The rows after the latest deployment or schema change, until `inspect` knows the regions.
    reloaded_rows: Vec<Row>,
    /// Whether a standby has replaced the table, so that new rows go where they are not learned.
    is_replaced: bool,
    /// The personal values of rows that name no region.
    values_without_region: Rc<BTreeSet<Rc<str>>>,
    /// The number of such values that have left the tables and been forgotten.
    expired_without_region: usize,
    derivations: Derivations,
    job_texts: JobTexts,
    /// The statements with text that could not be decoded, and so was not searched.
    unreadable_statements: u64,
    sightings: Sightings,
    /// How far the nodes' Raft logs have been searched.
    scanned: LogPositions,
    /// The version of the last catalog that each node has sent or received.
    catalog_versions: BTreeMap<NodeId, Timestamp>,
    /// The latest trace event, to which new sightings are attributed.
    last_seq: u32,
    /// The value of `last_seq` at each pruning within `TEXT_RETENTION`, oldest first.
    pruning_seqs: VecDeque<u32>,
    has_pruned_texts: bool,
    /// The time of the latest call of `expire_values`.
    swept_at: Time,
}

impl Checker {
    pub(super) fn new(rule: Rc<Rule>) -> Self {
        Self { schema: Schema::new(&rule), rule, ..Self::default() }
    }

    /// Finds the rule's columns after a schema change, and notes anything that leaves it untested.
    fn follow_schema(&mut self, tables: Tables<'_>) {
        self.derivations.on_catalog(tables.catalog());
        let knows_values = self.sightings.personal_count() > 0;
        self.schema.follow(&self.rule, tables, knows_values);
    }

    /// Learns the personal values of a row, if it belongs to the rule's table.
    fn learn(&mut self, table: Option<&str>, row: &[Value]) {
        let is_source = |source: &&Source| table == Some(&*source.table.name);
        let Some(source) = self.schema.source.as_ref().filter(is_source) else { return };
        let home_name = row.get(source.home).map(|home| home.to_text(Dialect::Postgres));
        let home = home_name.and_then(|name| self.geography.find(name.trim_end_matches(' ')));
        // The row ID follows the declared columns, if the row has one.
        let row_id = row.get(source.table.columns.len());
        for value in source.personal.iter().filter_map(|position| row.get(*position)) {
            let Some(text) = unpadded_text(value).filter(|text| !text.is_empty()) else { continue };
            if let Some(home) = home {
                self.sightings.add_home(&text, home, row_id);
            } else if !self.values_without_region.contains(&text) {
                Rc::make_mut(&mut self.values_without_region).insert(text);
            }
        }
    }

    /// Learns the values that an UPDATE has written but not committed. Its transaction can already
    /// read them, and may yet roll them back.
    fn learn_uncommitted(&mut self, applied: AppliedRequest<'_>) {
        if let ShardRequest::Modify(modification) = applied.request {
            for row in &applied.effects.uncommitted_rows {
                self.learn_planned(&modification.table, row);
            }
        }
    }

    /// Learns from a row with the columns of `planned`, which may be an old definition.
    fn learn_planned(&mut self, planned: &Table, row: &Row) {
        if self
            .schema
            .followed
            .table
            .as_ref()
            .is_some_and(|table| table.created_at == planned.created_at)
        {
            self.learn_written(row, planned.version.number);
        }
    }

    /// Learns from a row that was written to the rule's table under its version `written_in`.
    fn learn_written(&mut self, row: &Row, written_in: u32) {
        if let Some(table) = self.schema.followed.table.clone()
            && (table.version.rewritten_in..=table.version.number).contains(&written_in)
        {
            self.learn(Some(&table.name), &table.version.upgrade(row, written_in));
        }
    }

    /// Learns from the written rows in a message.
    fn learn_sent(&mut self, message: &SentMessage<'_>) {
        match message {
            SentMessage::ShardRequest { context, request: ShardRequest::Write { writes, .. } } => {
                for write in writes {
                    let used = context.tables.iter().find(|used| *used.table.name == *write.table);
                    let Some(used) = used else { continue };
                    for row in write.rows.iter().filter_map(|written| written.write.row()) {
                        self.learn_planned(&used.table, row);
                    }
                }
            }
            SentMessage::MetadataRequests(requests) => {
                for request in requests {
                    if let MetadataRequest::Certify { txn, writes, .. } = request {
                        writes.iter().for_each(|written| self.learn_certified(*txn, written));
                    }
                }
            }
            _ => {}
        }
    }

    fn learn_certified(&mut self, txn: TxnId, written: &WrittenRow) {
        // A transaction that is older than the table may have written to a dropped namesake.
        if let Some(table) = &self.schema.followed.table
            && *table.name == *written.table
            && table.created_at <= txn
            && let Some(row) = &written.image
        {
            self.learn_written(row, written.row_format);
        }
    }

    /// Records that the texts in `values` have appeared on `node`.
    fn record(&mut self, node: NodeId, medium: Medium, table: Option<&str>, values: &[Value]) {
        let region = self.geography.region_of(node);
        // Without a region, `clients` stands for users everywhere.
        if region.is_none() && self.nodes.get(node).is_none_or(|info| info.role == Role::Client) {
            return;
        }
        let seq = self.last_seq;
        let sighting =
            Sighting { seq, node, region, medium, table: table.map(Rc::from), within: None };
        for value in values {
            visit_value(value, &mut |text| self.sightings.record(text, &sighting));
        }
    }

    /// Records the constants of a catalog, unless the node has just seen this version. They came
    /// from statements, and a default is a value of future rows, so they are on the write path.
    fn record_catalog(&mut self, node: NodeId, catalog: &Catalog) {
        if self.catalog_versions.insert(node, catalog.version) != Some(catalog.version) {
            catalog
                .visit_values(&mut |_, values| self.record(node, Medium::WritePath, None, values));
        }
    }

    /// Searches all tables, because a copy stays personal after its original has been deleted.
    fn find_stored(&self, tables: Tables<'_>) -> Stored {
        let mut stored = Stored::default();
        let rows = tables.catalog().tables.values().flat_map(|table| tables.rows(&table.name));
        for value in rows.flat_map(|stored_row| stored_row.row.iter()) {
            visit_value(value, &mut |text| {
                if self.sightings.is_personal(text) || self.values_without_region.contains(text) {
                    stored.values.insert(text.into());
                } else {
                    let mentioned = self.sightings.mentions_in(text);
                    stored.values.extend(mentioned.into_iter().map(Rc::<str>::from));
                }
            });
        }
        let own_rows = tables.rows(self.schema.followed.name());
        stored.row_ids = own_rows.filter_map(|stored_row| stored_row.row.last().cloned()).collect();
        stored
    }

    /// Forgets the personal values that have left the tables, if many are remembered.
    fn expire_values(&mut self, tables: Tables<'_>) {
        self.swept_at = tables.now();
        if self.sightings.owner_count() + self.values_without_region.len() <= RETAINED_TEXTS {
            return;
        }
        let stored = self.find_stored(tables);
        Rc::make_mut(&mut self.values_without_region).retain(|value| {
            let is_stored = stored.values.contains(value);
            if !is_stored && !self.sightings.is_personal(value) {
                self.expired_without_region += 1;
            }
            is_stored
        });
        self.sightings.sweep(&stored);
    }

    fn describe_leak(&self, value: &str, leak: &Sighting) -> String {
        let region = leak.region.map_or("no region", |region| &self.geography.names[region]);
        let place = if leak.medium == Medium::Disk { "on the disk" } else { "in a message" };
        let source = leak.table.as_ref().map_or_default(|name| format!(", in a row of {name}"));
        format!("'{value}' {place} of {} ({region}){source}", self.nodes.name(leak.node))
    }

    /// The verdict of a run without leaks, which admits to everything that was not searched.
    fn passing_verdict(&self) -> Verdict {
        let sightings = &self.sightings;
        let mut checked = format!("{} stayed at home", describe_count(sightings.personal_count()));
        // Another row may have given the same value a home.
        let without_region =
            self.values_without_region.iter().filter(|value| !sightings.is_personal(value)).count()
                + self.expired_without_region;
        if without_region > 0 {
            checked += &format!("; {} without a region unchecked", describe_count(without_region));
        }
        if self.has_pruned_texts {
            checked += &format!("; each traced from {TEXT_RETENTION} before a row had it");
        }
        if sightings.expired_count() > 0 {
            let expired = describe_count(sightings.expired_count());
            checked += &format!(
                "; {expired} traced only until {VALUE_RETENTION} after leaving the tables"
            );
        }
        let too_short = sightings.short_count();
        if too_short > 0 {
            checked +=
                &format!("; {} too short to find inside other text", describe_count(too_short));
        }
        let unchecked = self.unreadable_statements + self.derivations.unchecked_statements();
        Verdict::holds_except(checked, unchecked, "statement")
    }

    /// The reason why the absence of leaks would prove nothing, if there is one.
    fn untested_reason(&self) -> Option<&'static str> {
        if self.schema.has_other_type {
            return Some(
                "a personal column is not text, and only text can be recognized in other places",
            );
        }
        self.derivations
            .untested_reason()
            .or_else(|| self.lost_track_reason())
            .or_else(|| self.nothing_to_leak_reason())
    }

    /// The reason why new personal values may have gone where the checker does not learn them.
    fn lost_track_reason(&self) -> Option<&'static str> {
        if self.schema.has_lost_column {
            Some("one of the columns was dropped")
        } else if self.is_replaced {
            Some("a standby has replaced the table")
        } else if self.schema.has_reused_name {
            Some("another table or column has taken over a name in the rule")
        } else {
            None
        }
    }

    /// The reason why no database, however careless, could have broken the rule in this run.
    fn nothing_to_leak_reason(&self) -> Option<&'static str> {
        let has_values = self.sightings.personal_count() > 0;
        if !has_values && self.schema.source.is_none() {
            Some("the table or one of the columns does not exist")
        } else if !has_values {
            Some("no row has personal text and names a region")
        } else if self.geography.names.len() < 2 {
            Some("the cluster has no other region")
        } else {
            None
        }
    }

    fn inspect(&mut self, ClusterState { nodes, disks, geography, .. }: ClusterState<'_>) {
        self.geography = Rc::clone(geography);
        self.nodes = nodes.clone();
        // The rule may come after the data. A value must be known before its copies are visited.
        if let Some(table) = self.schema.followed.table.clone() {
            for row in core::mem::take(&mut self.reloaded_rows) {
                self.learn(Some(table.name.as_str()), &row);
            }
        }
        let mut scanned = core::mem::take(&mut self.scanned);
        disks.visit_new_values(&mut scanned, &mut |node, table, values| {
            self.record(node, Medium::Disk, table, values);
        });
        self.scanned = scanned;
    }
}

impl Observer for Checker {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        self.last_seq = self.last_seq.max(meta.seq);
        match observation {
            Observation::Committed { changes, .. } => {
                for change in changes {
                    change.visit_values(&mut |table, row| {
                        self.learn(table, row);
                        self.record(meta.node, Medium::Disk, table, row);
                    });
                }
            }
            Observation::Applied(applied) => self.learn_uncommitted(applied),
            Observation::OtherPart(event) => {
                if let Some(Redirected { from, .. }) = event.get::<Redirected>() {
                    // The standby's command uses the table's name at that time, which a rename may
                    // have made different from the name in the rule.
                    self.is_replaced |=
                        *from == self.rule.table || **from == *self.schema.followed.name();
                }
            }
            Observation::Cluster(state) => self.inspect(state),
            _ => {}
        }
    }

    fn on_sent(&mut self, message: &SentMessage<'_>, Transmission { sent, to, .. }: Transmission) {
        self.last_seq = sent.seq;
        let medium = medium_of(message);
        self.learn_sent(message);
        // Like the constants of a catalog, the texts of a job may be values of future rows.
        let mut job_values = Vec::new();
        self.job_texts.on_sent(message, &mut |text| job_values.push(Value::text(text)));
        self.record(to, Medium::WritePath, None, &job_values);
        self.record(sent.node, Medium::WritePath, None, &job_values);
        let is_readable = visit_message(message, &mut |table, values| {
            self.record(to, medium, table, values);
            self.record(sent.node, medium, table, values);
        });
        self.unreadable_statements += u64::from(!is_readable);
        if let SentMessage::Statement { text, .. } = message {
            self.derivations.on_statement(text, &self.rule, &self.schema);
        }
        if let Some(catalog) = catalog_in(message) {
            self.record_catalog(to, catalog);
            self.record_catalog(sent.node, catalog);
        }
    }

    /// ADD COLUMN and ALTER COLUMN can give a row a personal value without a row event.
    fn reload_rows(&mut self, tables: Tables<'_>) {
        self.follow_schema(tables);
        self.reloaded_rows = self.schema.followed.rows(tables).cloned().collect();
    }

    fn prune(&mut self, tables: Tables<'_>) {
        self.pruning_seqs.push_back(self.last_seq);
        if self.pruning_seqs.len() as u64 > TEXT_RETENTION.0 / PRUNING_INTERVAL.0
            && let Some(cutoff) = self.pruning_seqs.pop_front()
        {
            self.sightings.prune_leaks(cutoff);
            if self.sightings.prune_pending(cutoff) {
                self.has_pruned_texts = true;
                // The constants of the catalog must be recorded again.
                self.catalog_versions.clear();
            }
        }
        if tables.now().since(self.swept_at) >= VALUE_RETENTION {
            self.expire_values(tables);
        }
    }

    fn metric(&self, keyword: &str, _: Time) -> Option<Number> {
        let count = match keyword {
            "residency-violations" => self.sightings.leaked_count(),
            "stored-abroad" => self.sightings.stored_abroad_count(),
            _ => return None,
        };
        let is_known = self.untested_reason().is_none() || count > 0;
        is_known.then(|| Number::count(count as u64))
    }

    fn unknown_value_reason(&self, keyword: &str) -> Option<&'static str> {
        let is_own_metric = matches!(keyword, "residency-violations" | "stored-abroad");
        if is_own_metric { self.untested_reason() } else { None }
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        if keyword != "resident-data" || self.rule.is_report_only {
            return None;
        }
        // A leak that was found is real, however many others the checker may have missed.
        if let Some(leak) = self.sightings.first_leak() {
            if !tables.has_run_ended() && !self.sightings.has_confirmed_leak() {
                return Some(Verdict::Untested("a new row may yet explain a value seen abroad"));
            }
            let values = describe_count(self.sightings.leaked_count());
            let first = self.describe_leak(leak.value, leak.sighting);
            let text = format!("{values} leaked; first: {first}");
            return Some(Verdict::Violated(text, leak.sighting.seq));
        }
        Some(match self.untested_reason() {
            Some(reason) => Verdict::Untested(reason),
            None => self.passing_verdict(),
        })
    }

    fn status(&self, _: Time) -> Status {
        if self.sightings.leaked_count() == 0
            && let Some(reason) = self.untested_reason()
        {
            return vec![StatusLine::new("Waiting", reason.into())];
        }
        let format_count = |count: usize| Number::count(count as u64).format();
        let mut status = vec![
            StatusLine::new("Personal values", format_count(self.sightings.personal_count())),
            StatusLine::new("Seen abroad", format_count(self.sightings.leaked_count())),
            StatusLine::new("Stored abroad", format_count(self.sightings.stored_abroad_count())),
        ];
        if let Some(leak) = self.sightings.first_leak() {
            status
                .push(StatusLine::new("First leak", self.describe_leak(leak.value, leak.sighting)));
        }
        status
    }
}
