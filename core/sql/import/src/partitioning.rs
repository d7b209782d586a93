//! Derives sharding from PARTITION BY (PostgreSQL, MySQL, CockroachDB), CockroachDB's LOCALITY and
//! Citus calls.
//!
//! A *draft* is a table definition that later statements may still amend. `VendorHash` shards by
//! the source database's own hash function.
//!
//! `TokenReader::at` and `eat` match a sequence of words, whereas `eat_any` and `skip_to` match any
//! one of them. `bracketed` consumes a pair of brackets and returns the tokens between them.

use crate::SchemaImporter;
use crate::draft::{ColumnDraft, PartitionBound, TableDistribution, TableDraft};
use crate::lexer::{Token, TokenKind};
use crate::reader::{QualifiedName, TokenReader, split_commas};
use crate::types::MappedType;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_query::storage::VendorHash;
use shardlab_sql_value::limits::MAX_SHARD_KEY_COLUMNS;

/// Returns `None` if unbounded.
fn range_bound(tokens: &[Token]) -> Option<Vec<Token>> {
    let is_unbounded = |it: &Token| {
        it.kind == TokenKind::Word
            && matches!(it.text.as_str(), "minvalue" | "maxvalue" | "unbounded")
    };
    // Only the first column of a composite bound is used.
    split_commas(tokens).first().filter(|it| !it.iter().any(is_unbounded)).map(|it| (*it).into())
}

/// Returns `None` for any expression but a column.
fn column_name(expr: &[Token]) -> Option<String> {
    let [token] = expr else { return None };
    matches!(token.kind, TokenKind::Word | TokenKind::QuotedIdent).then(|| token.text.clone())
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
            let line = reader.peek().map_or(draft.line, |it| it.line);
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
                let parents = reader.bracketed().map(split_commas).unwrap_or_default();
                for parent in parents {
                    let parent = TokenReader::new(parent)
                        .qualified_name()
                        .and_then(|it| self.find_draft_mut(&it).cloned());
                    let columns = parent.into_iter().flat_map(|it| it.columns);
                    draft.columns.splice(0..0, columns);
                }
                self.warn(
                    line,
                    &draft.name,
                    "inheritance is not supported; only the parent's columns are copied",
                );
            } else if reader.eat(&["global"]) {
                // LOCALITY GLOBAL becomes a reference table, which is copied to every shard.
                draft.distribution = TableDistribution::Reference;
            } else if reader.eat(&["regional", "by", "row"]) {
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

    /// REGIONAL BY ROW: one list partition per region.
    fn partition_by_region(&mut self, draft: &mut TableDraft, column: Option<String>) {
        let name = column.unwrap_or_else(|| "crdb_region".into());
        if !draft.columns.iter().any(|it| it.name == name) {
            // CockroachDB adds the region column implicitly.
            let string_token = |text: &String| Token {
                kind: TokenKind::StringLiteral,
                text: text.clone(),
                line: draft.line,
            };
            draft.columns.push(ColumnDraft {
                name: name.clone(),
                data_type: MappedType { name: "text".into(), ..MappedType::default() },
                not_null: true,
                default: self.regions.first().map(|it| vec![string_token(it)]),
                line: draft.line,
                ..ColumnDraft::default()
            });
        }
        draft.partitions = self
            .regions
            .iter()
            .map(|it| {
                let text =
                    Token { kind: TokenKind::StringLiteral, text: it.clone(), line: draft.line };
                PartitionBound::List(vec![vec![text]])
            })
            .collect();
        // If the regions are unknown, hashing still colocates each region's rows.
        let has_regions = !self.regions.is_empty();
        draft.distribution = if has_regions {
            TableDistribution::List(name)
        } else {
            TableDistribution::Hash(vec![name])
        };
    }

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
        let key_exprs = reader.bracketed().map(split_commas).unwrap_or_default();
        let mut columns: Vec<String> = key_exprs.iter().map_while(|it| column_name(it)).collect();
        if key_exprs.is_empty() {
            // MySQL's `KEY ()` means the primary key.
            let Some(key) = draft.unique_keys.iter().find(|it| it.primary) else {
                return self.warn(line, &draft.name, "PARTITION BY KEY skipped: no primary key");
            };
            columns.clone_from(&key.columns);
        }
        let Some(column) = columns.first().cloned() else {
            self.warn(line, &draft.name, "partitioning by an expression is not supported");
            return;
        };
        let max_columns = if matches!(method, "hash" | "key") { MAX_SHARD_KEY_COLUMNS } else { 1 };
        if columns.len() < key_exprs.len() || columns.len() > max_columns {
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
        if reader.eat(&["partitions"]) {
            let count = reader.next().and_then(|it| it.text.parse().ok()).unwrap_or(0_usize);
            // The count is untrusted and sizes an allocation, so cap it; any modest limit would do.
            draft.partitions =
                vec![PartitionBound::Hash; count.min(shardlab_sql_value::limits::MAX_COLUMNS)];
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
        let mut lower = None;
        for partition in reader.bracketed().map(split_commas).unwrap_or_default() {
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

    /// Reads FOR VALUES or DEFAULT and adds the partition to `parent`.
    pub(crate) fn attach_partition(
        &mut self,
        parent: &QualifiedName,
        mut reader: TokenReader<'_>,
        line: u32,
    ) {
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
        self.drafts[index] = draft;
    }

    /// FROM … TO …, IN …, WITH … or DEFAULT.
    fn read_partition_bound(&mut self, draft: &mut TableDraft, mut reader: TokenReader<'_>) {
        let partition = if reader.eat(&["from"]) {
            let from = reader.bracketed().and_then(range_bound);
            reader.eat(&["to"]);
            PartitionBound::Range { lower: from, upper: reader.bracketed().and_then(range_bound) }
        } else if reader.eat(&["in"]) {
            let values = reader.bracketed().map(split_commas).unwrap_or_default();
            if values.iter().any(|it| it.iter().any(|it| it.text == "default")) {
                PartitionBound::Default
            } else {
                // Unwrap a parenthesized value.
                let unwrap_value = |value: &&[Token]| {
                    TokenReader::new(value).bracketed().map_or_else(|| (*value).into(), Into::into)
                };
                PartitionBound::List(values.iter().map(unwrap_value).collect())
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

    /// Returns false if the statement is not a Citus distribution call.
    pub(crate) fn read_citus_call(&mut self, mut reader: TokenReader<'_>, line: u32) -> bool {
        let calls = [
            "create_distributed_table",
            "create_distributed_table_concurrently",
            "create_reference_table",
        ];
        if !reader.skip_to(&calls) {
            return false;
        }
        let is_reference = reader.at(&["create_reference_table"]);
        reader.next();
        let args = reader.bracketed().map(split_commas).unwrap_or_default();
        let string_arg = |index: usize| -> Option<&String> {
            args.get(index)?
                .iter()
                .find(|it| it.kind == TokenKind::StringLiteral)
                .map(|it| &it.text)
        };
        // The string argument holds a possibly quoted table name.
        let tokens = crate::lexer::tokenize(string_arg(0).map_or("", String::as_str));
        let path = TokenReader::new(&tokens).qualified_name();
        let Some(index) = path.as_ref().and_then(|it| self.draft_index(it)) else {
            let name = path.map_or_else(String::new, |it| it.name);
            self.warn(line, &name, "cannot distribute a table that does not exist");
            return true;
        };
        let name = self.drafts[index].name.clone();
        let named_arg = |arg_name: &str| {
            // A named argument, `name => value`, has at least three tokens.
            let has_name = |it: &&&[Token]| it.len() > 2 && it[0].text == arg_name;
            args.iter().find(has_name).and_then(|it| it.last()).map(|it| it.text.as_str())
        };
        if named_arg("colocate_with") == Some("none") {
            let reason = "colocate_with is ignored; hash-sharded tables are always colocated";
            self.warn(line, &name, reason);
        }
        if !self.drafts[index].partitions.is_empty() && !is_reference {
            self.warn(line, &name, "PARTITION BY is ignored on a distributed table");
        }
        let distribution = if is_reference {
            TableDistribution::Reference
        } else {
            // The positional arguments are the table, the shard key column and the method.
            let is_third_arg_named = args.get(2).is_some_and(|it| it.len() > 1);
            let method = named_arg("distribution_type")
                .or_else(|| string_arg(2).map(String::as_str).filter(|_| !is_third_arg_named));
            if method.is_some_and(|it| it != "hash") {
                self.warn(line, &name, "distribution type is not supported; using hash sharding");
            }
            match string_arg(1) {
                Some(column) => TableDistribution::VendorHash(
                    vec![column.trim_matches('"').into()],
                    VendorHash::Citus,
                ),
                None => TableDistribution::Unspecified,
            }
        };
        self.set_distribution(index, distribution);
        true
    }
}
