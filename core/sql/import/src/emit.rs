//! Generates SQL from table drafts. Each statement is validated on a scratch cluster, so the engine
//! accepts all output.
//!
//! A *draft* is a table definition collected from the imported schema. *Deferred* statements, such
//! as views and queries, run after all tables exist. `translate` turns source tokens into this
//! engine's SQL. An `object` is the name by which a warning refers to a table, column or the like.

use crate::draft::{PartitionBound, TableDistribution, TableDraft};
use crate::emit_table::Clause;
use crate::script::Script;
use crate::{DeferredStatement, ImportedSchema, SchemaImporter};

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_sql_syntax::quote_identifier;
use shardlab_sql_syntax::scanner::scan;
use shardlab_sql_value::Value;

fn add_constraint(
    script: &mut Script,
    table: &str,
    constraint: &Clause,
) -> shardlab_sql_value::SqlResult<()> {
    script.push(&format!("alter table {} add {}", quote_identifier(table), constraint.sql))
}

fn shard_by_hash(columns: &[String]) -> String {
    let columns: Vec<_> = columns.iter().map(|it| quote_identifier(it)).collect();
    format!(" shard by hash ({})", columns.join(", "))
}

impl SchemaImporter {
    /// Emits the types and sequences, the tables in dependency order, the foreign keys that close
    /// cycles, and then the deferred statements.
    pub(crate) fn emit(mut self) -> ImportedSchema {
        let mut script = self.prerequisites.clone();
        let (mut imported, mut foreign_keys) = (ImportedSchema::default(), Vec::new());
        for position in self.creation_order() {
            let Some(postponed) = self.emit_table(self.drafts[position].clone(), &mut script)
            else {
                continue;
            };
            let draft = &self.drafts[position];
            foreign_keys.extend(postponed.into_iter().map(|it| (draft.name.clone(), it)));
            imported.table_count += 1;
            imported.max_partitions = imported.max_partitions.max(draft.partitions.len());
            if draft.name != draft.source_name.name {
                let reason =
                    format!("renamed to {}: another schema has the same table", draft.name);
                let (line, object) = (draft.line, draft.source_name.name.clone());
                self.warn(line, &object, &reason);
            }
        }
        foreign_keys.retain(|(table, key)| add_constraint(&mut script, table, key).is_err());
        for (sql, line) in core::mem::take(&mut self.sequence_owners) {
            if let Err(error) = script.push(&sql) {
                self.warn(line, &sql, &error.message);
            }
        }
        for statement in core::mem::take(&mut self.deferred) {
            self.emit_deferred(&statement, &mut script);
        }
        // A deferred statement may have created the referenced key.
        for (table, key) in foreign_keys {
            self.try_clause(key, &table, |it| add_constraint(&mut script, &table, it));
        }
        self.warnings.sort_by_key(|it| it.line);
        ImportedSchema { sql: script.sql, warnings: self.warnings, ..imported }
    }

    /// Sorts tables topologically by foreign key, breaking each cycle at one of its tables.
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
                // Following enough references from a blocked table ends within a cycle.
                let parent = |child: usize| {
                    dependencies[child]
                        .iter()
                        .copied()
                        .find(|it| *it != child && blocked.binary_search(it).is_ok())
                };
                let in_cycle =
                    (0..pending_count).fold(blocked[0], |it, _| parent(it).unwrap_or(it));
                blocked.retain(|it| *it != in_cycle);
                order.push(in_cycle);
            }
            pending = blocked;
        }
        order
    }

    /// The SHARD BY clause with a leading space; empty if unspecified.
    pub(crate) fn emit_shard_by(&mut self, draft: &TableDraft) -> String {
        match &draft.distribution {
            TableDistribution::Unspecified => String::new(),
            // The source already has this engine's SHARD BY clause.
            TableDistribution::Native(rule) => format!(" shard by {rule}"),
            // A reference table is copied to every shard.
            TableDistribution::Reference => " shard by reference".to_string(),
            TableDistribution::Hash(columns) => shard_by_hash(columns),
            TableDistribution::VendorHash(columns, vendor_hash) => {
                // The source database's hash function applies only if the key's types were imported
                // unchanged: not lossily, which sets `warning`.
                let key_type = |name: &String| {
                    let mapped = &draft.columns.iter().find(|it| it.name == *name)?.data_type;
                    vendor_hash.key_type(mapped.builtin().filter(|_| mapped.warning.is_none())?)
                };
                if columns.iter().all(|it| key_type(it).is_some()) {
                    return format!("{} using {}", shard_by_hash(columns), vendor_hash.keyword());
                }
                let reason = "the source's hash function is not supported for this key type; row \
                 placement will differ";
                self.warn(draft.line, &draft.name, reason);
                shard_by_hash(columns)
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
        shard_by_hash(&[column.into()])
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
        let sorted = self.prerequisites.cluster.clone().run(&sort_query).unwrap_or_default();
        let rows = sorted.first().map_or(&[][..], |it| &it.rows);
        let bound_of = |row: &shardlab_sql_value::Row| match row.first() {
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

    fn emit_deferred(&mut self, statement: &DeferredStatement, script: &mut Script) {
        let text = self.translate(&statement.tokens);
        // Validate queries with EXPLAIN instead of running them.
        let is_query = scan(&text).at(&["select"]) && !scan(&text).at(&["select", "setval"]);
        let probe = if is_query { format!("explain {text}") } else { text.clone() };
        if let Err(error) = script.push_if_valid(&text, &probe) {
            let object: String =
                text.split(" as ").next().unwrap_or_default().chars().take(60).collect();
            self.warn(statement.line, &object, &error.message);
        }
    }
}
