//! Generates SQL from table drafts. Each statement is validated on a scratch cluster, so the engine
//! accepts all output.
//!
//! A *draft* is a table definition collected from the imported schema. *Deferred* statements, such
//! as views and queries, run after all tables exist. `translate` turns source tokens into this
//! engine's SQL. An `object` is the name by which a warning refers to a table, column or the like.

use super::draft::{ColumnDraft, ForeignKeyDraft, PartitionBound, TableDistribution, TableDraft};
use super::expression::{identifier_list, quote_identifier, strip_parens};
use super::{DeferredStatement, ImportedSchema, SchemaImporter};
use crate::value::Type;
use crate::{Cluster, Dialect, Settings, Value};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// A constraint that is dropped with a warning if the engine rejects it.
struct OptionalConstraint {
    sql: String,
    /// Names the constraint in warnings.
    object: String,
    line: u32,
}

impl SchemaImporter {
    /// Emits the tables in dependency order, then the deferred statements.
    pub(super) fn emit(mut self) -> ImportedSchema {
        let mut cluster = Cluster::new(Settings::default());
        let mut imported = ImportedSchema::default();
        for position in self.creation_order() {
            let Some(text) = self.emit_table(position, &mut cluster) else { continue };
            imported.table_count += 1;
            imported.max_partitions =
                imported.max_partitions.max(self.drafts[position].partitions.len());
            imported.sql += &text;
        }
        for DeferredStatement { line, tokens, .. } in core::mem::take(&mut self.deferred) {
            let (object, text) = self.emit_deferred(&tokens);
            // Validate queries with EXPLAIN instead of running them.
            let probe =
                if text.starts_with("select") { format!("explain {text}") } else { text.clone() };
            match cluster.run(&probe) {
                Ok(_) => imported.sql += &format!("{text};\n"),
                Err(error) => self.warn(line, &object, &error.message),
            }
        }
        let mut warnings = core::mem::take(&mut self.warnings);
        warnings.sort_by_key(|it| it.line);
        imported.warnings = warnings;
        imported
    }

    /// Sorts tables topologically by foreign key. On a cycle, the first blocked table goes next.
    /// Returns indexes into `drafts`. Partitions of another table are omitted.
    fn creation_order(&self) -> Vec<usize> {
        let dependencies = |draft: &TableDraft| -> Vec<usize> {
            draft
                .foreign_keys
                .iter()
                .filter_map(|it| self.draft_index(&it.referenced_table))
                .collect()
        };
        let dependencies: Vec<Vec<usize>> = self.drafts.iter().map(dependencies).collect();
        let mut pending: Vec<usize> = (0..self.drafts.len())
            .filter(|position| !self.drafts[*position].is_partition)
            .collect();
        let mut order = Vec::with_capacity(pending.len());
        while !pending.is_empty() {
            let pending_count = pending.len();
            let mut blocked = Vec::new();
            for position in pending {
                let is_blocked = dependencies[position].iter().any(|it| {
                    *it != position && !self.drafts[*it].is_partition && !order.contains(it)
                });
                if is_blocked { blocked.push(position) } else { order.push(position) }
            }
            if blocked.len() == pending_count {
                order.push(blocked.remove(0));
            }
            pending = blocked;
        }
        order
    }

    /// Emits CREATE TABLE and its indexes. If the engine rejects the table, retries without the
    /// failing constraints, then without SHARD BY. Returns `None` if that fails too.
    fn emit_table(&mut self, position: usize, cluster: &mut Cluster) -> Option<String> {
        let mut draft = self.drafts[position].clone();
        let mut definitions: Vec<String> = Vec::new();
        for column in &draft.columns {
            definitions.push(self.emit_column(&draft, column));
        }
        // `emit_column` declares a single-column primary key inline.
        for key in draft.unique_keys.iter().filter(|it| it.columns.len() > 1 || !it.primary) {
            let keyword = if key.primary { "primary key" } else { "unique" };
            definitions.push(format!("{keyword} ({})", identifier_list(&key.columns)));
        }
        let mut constraints = self.emit_checks(&draft);
        for foreign_key in core::mem::take(&mut draft.foreign_keys) {
            let referenced_draft =
                self.draft_index(&foreign_key.referenced_table).filter(|it| *it != position);
            let tables = &cluster.gateway().catalog().tables;
            if referenced_draft.is_some_and(|it| !tables.contains_key(&self.drafts[it].name)) {
                let object = format!("foreign key on {}", draft.name);
                self.warn(
                    foreign_key.line,
                    &object,
                    "skipped: circular reference, or the referenced table was not imported",
                );
                continue;
            }
            constraints.push(self.emit_foreign_key(&draft, &foreign_key));
        }
        let shard_by = self.emit_shard_by(&draft);
        let quoted_name = quote_identifier(&draft.name);
        let create_table_sql = |constraints: &[OptionalConstraint], shard_by: &str| {
            let elements = definitions.iter().chain(constraints.iter().map(|it| &it.sql));
            let elements: Vec<&str> = elements.map(String::as_str).collect();
            format!("create table {quoted_name} (\n  {}\n){shard_by};\n", elements.join(",\n  "))
        };
        let mut sql = create_table_sql(&constraints, &shard_by);
        let mut result = cluster.run(&sql);
        if result.is_err() {
            // Drop each constraint that fails on its own.
            constraints.retain(|constraint| {
                let single_constraint = core::slice::from_ref(constraint);
                let error = cluster.clone().run(&create_table_sql(single_constraint, "")).err();
                if let Some(error) = &error {
                    self.warn(constraint.line, &constraint.object, &error.message);
                }
                error.is_none()
            });
            sql = create_table_sql(&constraints, &shard_by);
            result = cluster.run(&sql);
        }
        if let (Err(error), false) = (&result, shard_by.is_empty()) {
            self.warn(draft.line, &draft.name, &format!("SHARD BY skipped: {}", error.message));
            sql = create_table_sql(&constraints, "");
            result = cluster.run(&sql);
        }
        if let Err(error) = result {
            self.warn(draft.line, &draft.name, &error.message);
            return None;
        }
        for index in &draft.indexes {
            let unique = if index.unique { "unique " } else { "" };
            // GLOBAL or GLOBAL ASYNC for an index that spans all shards; empty for a local one.
            let scope = index.scope_sql;
            let included = match &*index.included {
                [] => String::new(),
                included => format!(" include ({})", identifier_list(included)),
            };
            let filter = match &*index.filter {
                [] => String::new(),
                filter => format!(" where {}", self.translate(strip_parens(filter))),
            };
            let create = |index_name: &str| {
                format!(
                    "create {unique}index {} on {quoted_name} ({}){included}{filter}{scope};\n",
                    quote_identifier(index_name),
                    identifier_list(&index.columns)
                )
            };
            // Outside PostgreSQL, index names are unique only per table.
            let mut text = create(&index.name);
            if cluster.gateway().catalog().table_of_index(&index.name).is_some() {
                text = create(&format!("{}_{}", draft.name, index.name));
            }
            match cluster.run(&text) {
                Ok(_) => sql += &text,
                Err(error) => self.warn(index.line, &index.name, &error.message),
            }
        }
        Some(sql)
    }

    fn emit_column(&mut self, draft: &TableDraft, column: &ColumnDraft) -> String {
        let object = format!("{}.{}", draft.name, column.name);
        let is_sole_primary_key =
            draft.unique_keys.iter().any(|it| it.primary && it.columns == [column.name.as_str()]);
        let quoted_name = quote_identifier(&column.name);
        let default = column.default.as_deref().unwrap_or_default();
        let is_identity = column.is_identity
            || default.iter().any(|it| matches!(it.text.as_str(), "nextval" | "unique_rowid"));
        if is_identity && is_sole_primary_key {
            let serial_type =
                if column.data_type.name == "bigint" { "bigserial" } else { "serial" };
            return format!("{quoted_name} {serial_type} primary key");
        }
        let mut sql = format!("{quoted_name} {}", column.data_type.name);
        if is_identity {
            sql += " generated by default as identity";
        } else if !default.is_empty() && default[0].text != "null" {
            let default = self.translate_default_or_bound(default);
            let probe = format!(
                "create table t (c {} default {default}); insert into t default values",
                column.data_type.name
            );
            match Cluster::new(Settings::default()).run(&probe) {
                Ok(_) => sql += &format!(" default {default}"),
                Err(error) => {
                    let reason = format!("DEFAULT skipped: {}", error.message);
                    self.warn(column.line, &object, &reason);
                }
            }
        }
        if is_sole_primary_key {
            sql += " primary key";
        } else if column.not_null {
            sql += " not null";
        }
        sql
    }

    fn emit_checks(&self, draft: &TableDraft) -> Vec<OptionalConstraint> {
        let object = || format!("check constraint on {}", draft.name);
        let declared = draft.checks.iter().map(|(check, line)| OptionalConstraint {
            sql: format!("check ({})", self.translate(strip_parens(check))),
            object: object(),
            line: *line,
        });
        let enum_checks =
            draft.columns.iter().filter(|it| !it.data_type.enum_values.is_empty()).map(|column| {
                let values = column
                    .data_type
                    .enum_values
                    .iter()
                    .map(|it| format!("'{}'", it.replace('\'', "''")));
                let values: Vec<String> = values.collect();
                let sql = format!(
                    "check ({} in ({}))",
                    quote_identifier(&column.name),
                    values.join(", ")
                );
                OptionalConstraint { sql, object: object(), line: column.line }
            });
        declared.chain(enum_checks).collect()
    }

    fn emit_foreign_key(
        &self,
        draft: &TableDraft,
        foreign_key: &ForeignKeyDraft,
    ) -> OptionalConstraint {
        let table = self
            .draft_index(&foreign_key.referenced_table)
            .map_or(&foreign_key.referenced_table.name, |position| &self.drafts[position].name);
        let targets = match &foreign_key.referenced_columns[..] {
            [] => String::new(),
            targets => format!(" ({})", identifier_list(targets)),
        };
        let sql = format!(
            "foreign key ({}) references {}{targets}{}",
            identifier_list(&foreign_key.columns),
            quote_identifier(table),
            foreign_key.actions_sql
        );
        let object = format!("foreign key on {}", draft.name);
        OptionalConstraint { sql, object, line: foreign_key.line }
    }

    /// The SHARD BY clause with a leading space; empty if unspecified.
    fn emit_shard_by(&mut self, draft: &TableDraft) -> String {
        match &draft.distribution {
            TableDistribution::Unspecified => String::new(),
            // The source already has this engine's SHARD BY clause.
            TableDistribution::Native(rule) => format!(" shard by {rule}"),
            // A reference table is copied to every shard.
            TableDistribution::Reference => " shard by reference".to_string(),
            TableDistribution::Hash(column) => {
                format!(" shard by hash ({})", quote_identifier(column))
            }
            TableDistribution::VendorHash(column, vendor_hash) => {
                // The source database's hash function applies only if the key's type was imported
                // unchanged: not lossily, which sets `warning`, and not from an enum.
                let mapped =
                    draft.columns.iter().find(|it| it.name == *column).map(|it| &it.data_type);
                let mapped = mapped.filter(|it| it.warning.is_none() && it.enum_values.is_empty());
                let data_type = mapped.and_then(|it| Type::from_name(&it.name, Dialect::Postgres));
                if data_type.and_then(|it| vendor_hash.key_type(it)).is_some() {
                    return format!(
                        " shard by hash ({}) using {}",
                        quote_identifier(column),
                        vendor_hash.keyword()
                    );
                }
                let reason = "the source's hash function is not supported for this key type; row \
                 placement will differ";
                self.warn(draft.line, &draft.name, reason);
                format!(" shard by hash ({})", quote_identifier(column))
            }
            TableDistribution::List(column) => {
                let lists = draft.partitions.iter().filter_map(|it| match it {
                    PartitionBound::List(values) => {
                        Some(format!("({})", self.translate_list(values)))
                    }
                    _ => None,
                });
                let lists: Vec<String> = lists.collect();
                if lists.is_empty() {
                    return self.fall_back_to_hash(draft, column);
                }
                format!(" shard by list ({}) in ({})", quote_identifier(column), lists.join(", "))
            }
            TableDistribution::Range(column) => {
                let bounds = self.split_points(draft, column);
                if bounds.is_empty() {
                    return self.fall_back_to_hash(draft, column);
                }
                format!(" shard by range ({}) at ({})", quote_identifier(column), bounds.join(", "))
            }
        }
    }

    fn fall_back_to_hash(&mut self, draft: &TableDraft, column: &str) -> String {
        let reason = "no partition bounds found; using hash sharding";
        self.warn(draft.line, &draft.name, reason);
        format!(" shard by hash ({})", quote_identifier(column))
    }

    /// Sorted boundaries between range partitions. The outermost bounds are omitted unless an
    /// unbounded or DEFAULT partition holds rows beyond them.
    fn split_points(&self, draft: &TableDraft, column: &str) -> Vec<String> {
        let Some(column) = draft.columns.iter().find(|it| it.name == column) else {
            return Vec::new();
        };
        let (mut lows, mut highs) = (Vec::new(), Vec::new());
        let (mut unbounded_below, mut unbounded_above) = (false, false);
        for partition in &draft.partitions {
            match partition {
                PartitionBound::Range { lower: low, upper: high } => {
                    unbounded_below |= low.is_none();
                    unbounded_above |= high.is_none();
                    lows.extend(low.as_ref().map(|it| self.translate_default_or_bound(it)));
                    highs.extend(high.as_ref().map(|it| self.translate_default_or_bound(it)));
                }
                PartitionBound::Default => (unbounded_below, unbounded_above) = (true, true),
                PartitionBound::List(_) | PartitionBound::Hash => {}
            }
        }
        let all_bounds: Vec<&String> = lows.iter().chain(&highs).collect();
        let rows = all_bounds
            .iter()
            .enumerate()
            .map(|(position, it)| format!("({position}, {it}::{})", column.data_type.name));
        let rows: Vec<String> = rows.collect();
        // Let the engine sort and deduplicate the bounds as values of the column's type.
        let sort_query = format!(
            "select min(i), b from (values {}) as v (i, b) group by b order by b",
            rows.join(", ")
        );
        let sorted = Cluster::new(Settings::default()).run(&sort_query).unwrap_or_default();
        let rows = sorted.first().map_or(&[][..], |it| &it.rows);
        let bound_of = |row: &crate::value::Row| match row.first() {
            Some(Value::Integer(position)) => {
                all_bounds.get(*position as usize).map(|it| (*it).clone())
            }
            _ => None,
        };
        let mut bounds: Vec<String> = rows.iter().filter_map(bound_of).collect();
        if !unbounded_below && !bounds.is_empty() {
            bounds.remove(0);
        }
        if !unbounded_above {
            bounds.pop();
        }
        bounds
    }

    /// Returns a short label for warnings, and the SQL.
    fn emit_deferred(&self, tokens: &[super::lexer::Token]) -> (String, String) {
        let text = self.translate(tokens);
        let object = text.split(" as ").next().unwrap_or_default();
        let object: String = object.chars().take(60).collect();
        (object, text)
    }
}
