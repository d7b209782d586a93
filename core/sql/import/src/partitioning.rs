//! Derives the distribution of a table from the ways in which other databases divide it:
//! PARTITION BY in PostgreSQL, MySQL and CockroachDB, and CockroachDB's LOCALITY.
//!
//! Partitions do not become tables. Their key becomes the shard key, and their bounds are collected
//! in the draft to become the boundaries between shards. For example, MySQL's
//! `PARTITION BY RANGE (id)` with partitions below 10, 20 and MAXVALUE becomes
//! `shard by range (id) at (10, 20)`. The crate's documentation defines the terms.

use crate::SchemaImporter;
use crate::deferred::Effect;
use crate::draft::{
    CheckDraft, ColumnDraft, IndexDraft, PartitionBound, TableDistribution, TableDraft,
    UniqueKeyDraft,
};
use crate::expression::strip_parens;
use crate::lexer::{Token, TokenKind};
use crate::reader::{QualifiedName, TokenReader, split_commas};
use crate::types::MappedType;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_query::storage::VendorHash;
use shardlab_sql_value::limits::MAX_SHARD_KEY_COLUMNS;

/// Caps MySQL's `PARTITIONS n`, which is untrusted and sizes an allocation.
const MAX_HASH_PARTITIONS: usize = 2_000;

/// The tokens of a range's bound, or `None` if it is unbounded.
fn range_bound(tokens: &[Token]) -> Option<Vec<Token>> {
    // Only the first column of a composite bound is used.
    let bound = *split_commas(tokens).first()?;
    let is_unbounded =
        bound.iter().any(|token| token.is_word(&["minvalue", "maxvalue", "unbounded"]));
    (!is_unbounded).then(|| bound.into())
}

/// The column that a key expression consists of, or `None` if it is anything more.
fn column_name(expr: &[Token]) -> Option<String> {
    let [token] = expr else { return None };
    matches!(token.kind, TokenKind::Word | TokenKind::QuotedIdent).then(|| token.text.clone())
}

/// Gives a detached partition the columns, constraints and indexes that it had through its parent.
/// It gets none twice, or two tables that take turns as the parent would grow exponentially.
fn copy_definition(parent: TableDraft, child: &mut TableDraft) {
    child.add_missing_columns(&parent.columns);
    for check in parent.checks {
        let is_same = |own: &CheckDraft| {
            own.name == check.name && (own.name.is_some() || own.condition == check.condition)
        };
        if !child.checks.iter().any(is_same) {
            child.checks.push(check);
        }
    }
    for key in parent.foreign_keys {
        if child.foreign_keys.iter().all(|own| own.columns != key.columns) {
            child.foreign_keys.push(key);
        }
    }
    // The names of keys and indexes must differ from those of the parent's.
    for key in parent.unique_keys {
        if child.unique_keys.iter().all(|own| own.columns != key.columns) {
            child.unique_keys.push(UniqueKeyDraft { name: None, generated_name: None, ..key });
        }
    }
    for index in parent.indexes {
        let is_same = |own: &IndexDraft| {
            own.unique == index.unique && own.definition_sql == index.definition_sql
        };
        if !child.indexes.iter().any(is_same) {
            let name = format!("{}_{}", child.name, index.name);
            child.indexes.push(IndexDraft { name, ..index });
        }
    }
}

impl SchemaImporter {
    /// Reads the clauses after the column list of CREATE TABLE.
    pub(crate) fn read_table_options(
        &mut self,
        draft: &mut TableDraft,
        mut reader: TokenReader<'_>,
    ) {
        while reader.skip_to(&[
            "partition",
            "inherits",
            "locality",
            "regional",
            "global",
            "shard",
            "auto_increment",
        ]) {
            let line = reader.peek().map_or(draft.line, |token| token.line);
            if reader.eat(&["partition", "by"]) {
                self.read_partition_by(draft, &mut reader, line);
            } else if reader.eat(&["shard", "by"]) {
                // SHARD BY is Shardlab's own clause, so the remaining tokens are kept as SQL text.
                draft.distribution = TableDistribution::Native(self.translate(reader.tokens));
                draft.partitions.clear();
                return;
            } else if reader.eat(&["auto_increment"]) {
                self.warn(line, &draft.name, "the start value of AUTO_INCREMENT is ignored");
            } else if reader.eat(&["inherits"]) {
                self.inherit_columns(draft, reader.bracketed().unwrap_or_default());
                self.warn(
                    line,
                    &draft.name,
                    "inheritance is not supported; only the parent's columns are copied",
                );
            } else if reader.eat(&["global"]) {
                // LOCALITY GLOBAL becomes a reference table, which is copied to every shard.
                draft.distribution = TableDistribution::Reference;
                draft.partitions.clear();
            } else if reader.eat(&["regional", "by", "row"]) {
                // Each row names its home region in a column, which AS may choose.
                let column = if reader.eat(&["as"]) { reader.name() } else { None };
                self.regional_tables.push(draft.source_name.clone());
                self.partition_by_region(draft, column);
            } else if reader.eat(&["regional"]) {
                self.warn(
                    line,
                    &draft.name,
                    "REGIONAL BY TABLE is not supported; rows are distributed across all shards",
                );
                return;
            } else {
                reader.next();
            }
        }
    }

    /// Partitions the existing REGIONAL BY ROW tables anew, after a region was added or dropped.
    pub(crate) fn update_region_partitions(&mut self) {
        for table in self.regional_tables.clone() {
            let Some(index) = self.draft_index(&table) else { continue };
            let mut draft = core::mem::take(&mut self.drafts[index]);
            let column = match &draft.distribution {
                TableDistribution::List(column) => Some(column.clone()),
                TableDistribution::Hash(columns) => columns.first().cloned(),
                _ => None,
            };
            if column.is_some() {
                self.partition_by_region(&mut draft, column);
            }
            self.drafts[index] = draft;
        }
    }

    /// Gives a REGIONAL BY ROW table one list partition for each region.
    fn partition_by_region(&mut self, draft: &mut TableDraft, column: Option<String>) {
        let name = column.unwrap_or_else(|| "crdb_region".into());
        let line = draft.line;
        let literal = |region: &String| {
            vec![Token { kind: TokenKind::StringLiteral, text: region.clone(), line }]
        };
        if !draft.columns.iter().any(|column| column.name == name) {
            // CockroachDB adds the region column implicitly.
            draft.columns.push(ColumnDraft {
                name: name.clone(),
                data_type: MappedType { name: "text".into(), ..MappedType::default() },
                not_null: true,
                default: self.regions.first().map(literal),
                line,
                ..ColumnDraft::default()
            });
        }
        draft.partitions =
            self.regions.iter().map(|region| PartitionBound::List(vec![literal(region)])).collect();
        // If the regions are unknown, hashing still colocates each region's rows.
        let has_regions = !self.regions.is_empty();
        draft.distribution = if has_regions {
            TableDistribution::List(name)
        } else {
            TableDistribution::Hash(vec![name])
        };
    }

    /// Reads the method and the key after PARTITION BY, and any partitions that follow.
    fn read_partition_by(
        &mut self,
        draft: &mut TableDraft,
        reader: &mut TokenReader<'_>,
        line: u32,
    ) {
        reader.eat(&["linear"]);
        let Some(method) = reader.eat_any(&["hash", "key", "range", "list"]) else {
            return self.warn(line, &draft.name, "PARTITION BY skipped: unknown method");
        };
        reader.eat(&["columns"]);
        if reader.eat(&["algorithm", "="]) {
            reader.next();
        }
        let key_exprs = reader.bracketed().map_or_default(split_commas);
        let mut columns: Vec<String> =
            key_exprs.iter().map_while(|expr| column_name(expr)).collect();
        if key_exprs.is_empty() {
            // MySQL's `KEY ()` means the primary key.
            let Some(key) = draft.unique_keys.iter().find(|key| key.primary) else {
                return self.warn(line, &draft.name, "PARTITION BY KEY skipped: no primary key");
            };
            columns.clone_from(&key.columns);
        }
        let Some(column) = columns.first().cloned() else {
            self.warn(line, &draft.name, "partitioning by an expression is not supported");
            return;
        };
        // `columns` ends before the first expression in the key. Only a hash can use several.
        let has_expression = columns.len() < key_exprs.len();
        let max_columns = if matches!(method, "hash" | "key") { MAX_SHARD_KEY_COLUMNS } else { 1 };
        if has_expression || columns.len() > max_columns {
            columns.truncate(1);
            self.warn(line, &draft.name, "only the first column of the partition key is used");
        }
        if matches!(method, "range" | "list") {
            self.warn(
                line,
                &draft.name,
                "partition bounds become shard boundaries and are not enforced",
            );
        }
        draft.distribution = match method {
            "range" => TableDistribution::Range(column),
            "list" => TableDistribution::List(column),
            _ => TableDistribution::Hash(columns),
        };
        // ALTER TABLE replaces any earlier partitioning.
        draft.partitions.clear();
        self.read_inline_partitions(draft, reader, line);
    }

    /// Reads the partitions that MySQL and CockroachDB define within PARTITION BY.
    fn read_inline_partitions(
        &mut self,
        draft: &mut TableDraft,
        reader: &mut TokenReader<'_>,
        line: u32,
    ) {
        if reader.eat(&["partitions"]) {
            let count = reader.next().and_then(|token| token.text.parse().ok()).unwrap_or(0_usize);
            draft.partitions = vec![PartitionBound::Hash; count.min(MAX_HASH_PARTITIONS)];
        }
        if reader.at(&["subpartition"]) {
            self.warn(line, &draft.name, "SUBPARTITION is ignored");
            // The first parentheses hold the key of the subpartitions, and the next the partitions.
            reader.skip_to(&["("]);
            reader.bracketed();
            if reader.eat(&["subpartitions"]) {
                reader.next();
            }
        }
        // A list describes the same partitions that `PARTITIONS n` has counted.
        if reader.at(&["("]) {
            draft.partitions.clear();
        }
        // With VALUES LESS THAN, each range starts where the previous one ends.
        let mut lower = None;
        for partition in reader.bracketed().map_or_default(split_commas) {
            let mut partition = TokenReader::new(partition);
            partition.eat(&["partition"]);
            partition.name();
            if !partition.eat(&["values"]) {
                draft.partitions.push(PartitionBound::Hash);
            } else if partition.eat(&["less", "than"]) {
                let upper = partition.bracketed().and_then(range_bound);
                draft.partitions.push(PartitionBound::Range { lower, upper: upper.clone() });
                lower = upper;
            } else {
                self.read_partition_bound(draft, partition);
            }
        }
    }

    /// Reads FOR VALUES or DEFAULT and adds the partition to `parent`. `child` is the index of the
    /// partition's own draft, if it has one.
    pub(crate) fn attach_partition(
        &mut self,
        parent: &QualifiedName,
        child: Option<usize>,
        mut reader: TokenReader<'_>,
        line: u32,
    ) {
        if let Some(child) = child {
            self.drafts[child].is_partition = true;
        }
        if reader.at(&["partition"]) || reader.skip_to(&["for", "default"]) {
            reader.eat(&["for", "values"]);
        }
        let Some(index) = self.draft_index(parent) else {
            self.warn(line, &parent.name, "partition skipped: parent table does not exist");
            return;
        };
        let mut draft = core::mem::take(&mut self.drafts[index]);
        self.read_partition_bound(&mut draft, reader);
        if draft.is_partition {
            self.warn(line, &draft.name, "nested partitions are ignored");
        }
        let bound = draft.partitions.last().cloned();
        self.drafts[index] = draft;
        if let Some(child) = child {
            self.drafts[child].bound = bound;
        }
    }

    /// Turns the partition `name` of the draft at index `parent` into a table of its own.
    pub(crate) fn detach_partition(&mut self, parent: usize, name: &QualifiedName, line: u32) {
        let Some(child) = self.draft_index(name).filter(|child| self.drafts[*child].is_partition)
        else {
            return self.warn(line, &name.name, "DETACH PARTITION skipped: no such partition");
        };
        if self.follows(Effect::Load) {
            let reason = "DETACH PARTITION moves no rows; any earlier ones stay in the parent";
            self.warn(line, &name.name, reason);
        }
        let bound = self.drafts[child].bound.take();
        let bounds = &mut self.drafts[parent].partitions;
        if let Some(position) = bounds.iter().position(|other| Some(other) == bound.as_ref()) {
            bounds.remove(position);
        }
        let definition = self.drafts[parent].clone();
        copy_definition(definition, &mut self.drafts[child]);
        self.drafts[child].is_partition = false;
    }

    /// Reads `FROM … TO …`, `IN …`, `WITH …` or DEFAULT, and adds that partition to `draft`.
    fn read_partition_bound(&mut self, draft: &mut TableDraft, mut reader: TokenReader<'_>) {
        let partition = if reader.eat(&["from"]) {
            let from = reader.bracketed().and_then(range_bound);
            reader.eat(&["to"]);
            PartitionBound::Range { lower: from, upper: reader.bracketed().and_then(range_bound) }
        } else if reader.eat(&["in"]) {
            let values = reader.bracketed().map_or_default(split_commas);
            if values.iter().copied().flatten().any(|token| token.is_word(&["default"])) {
                PartitionBound::Default
            } else {
                PartitionBound::List(
                    values.iter().map(|value| strip_parens(value).to_vec()).collect(),
                )
            }
        } else if reader.eat(&["with"]) {
            // Only PostgreSQL writes WITH (MODULUS …), so use its hash function.
            if let TableDistribution::Hash(columns) = &draft.distribution {
                draft.distribution =
                    TableDistribution::VendorHash(columns.clone(), VendorHash::Postgres);
            }
            PartitionBound::Hash
        } else {
            PartitionBound::Default
        };
        draft.partitions.push(partition);
    }
}
