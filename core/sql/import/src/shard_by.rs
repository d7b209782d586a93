//! Turns the distribution of a draft into its SHARD BY clause.
//!
//! Other databases give each partition its own bounds, in any order, whereas SHARD BY takes one
//! sorted list of boundaries. For example, partitions from 20 to 30, from 0 to 10 and from 10 to 20
//! become `shard by range (id) at (10, 20)`. A distribution that cannot be reproduced becomes plain
//! hash sharding, with a warning. The crate's documentation defines the terms.

use crate::SchemaImporter;
use crate::draft::{PartitionBound, TableDistribution, TableDraft};
use crate::expression::identifier_list;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_sql_syntax::quote_identifier;
use shardlab_sql_value::{Row, Value};

fn shard_by_hash(columns: &[String]) -> String {
    format!(" shard by hash ({})", identifier_list(columns))
}

impl SchemaImporter {
    /// The SHARD BY clause with a leading space; empty if unspecified.
    pub(crate) fn emit_shard_by(&mut self, draft: &TableDraft) -> String {
        match &draft.distribution {
            TableDistribution::Unspecified => String::new(),
            TableDistribution::Native(rule) => format!(" shard by {rule}"),
            TableDistribution::Reference => " shard by reference".to_string(),
            TableDistribution::Hash(columns) => shard_by_hash(columns),
            TableDistribution::VendorHash(columns, vendor_hash) => {
                // The source database's hash function applies only if the key's types were imported
                // unchanged. A type that was approximated has a `warning`.
                let key_type = |name: &String| {
                    let mapped =
                        &draft.columns.iter().find(|column| column.name == *name)?.data_type;
                    if mapped.warning.is_some() {
                        return None;
                    }
                    vendor_hash.key_type(mapped.builtin()?)
                };
                if columns.iter().all(|name| key_type(name).is_some()) {
                    return format!("{} using {}", shard_by_hash(columns), vendor_hash.keyword());
                }
                let reason = "the source's hash function is not supported for this key type; row \
                 placement will differ";
                self.warn(draft.line, &draft.name, reason);
                shard_by_hash(columns)
            }
            TableDistribution::List(column) => {
                let lists = draft.partitions.iter().filter_map(|partition| match partition {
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

    /// The sorted boundaries between range partitions. The outermost bounds are omitted unless an
    /// unbounded or DEFAULT partition holds rows beyond them. For example, partitions from 0 to 10
    /// and from 10 to 20 become two ranges with the one boundary 10.
    fn split_points(&self, draft: &TableDraft, column: &str) -> Vec<String> {
        let Some(column) = draft.columns.iter().find(|other| other.name == column) else {
            return Vec::new();
        };
        let (mut lows, mut highs) = (Vec::new(), Vec::new());
        let (mut unbounded_below, mut unbounded_above) = (false, false);
        for partition in &draft.partitions {
            match partition {
                PartitionBound::Range { lower: low, upper: high } => {
                    unbounded_below |= low.is_none();
                    unbounded_above |= high.is_none();
                    lows.extend(low.as_ref().map(|bound| self.translate_default_or_bound(bound)));
                    highs.extend(high.as_ref().map(|bound| self.translate_default_or_bound(bound)));
                }
                PartitionBound::Default => (unbounded_below, unbounded_above) = (true, true),
                PartitionBound::List(_) | PartitionBound::Hash => {}
            }
        }
        let all_bounds: Vec<String> = lows.into_iter().chain(highs).collect();
        let mut bounds = self.sort_bounds(&all_bounds, &column.data_type.name);
        // The first and last shard are open-ended, so an outer bound would add an empty shard.
        if !unbounded_below && !bounds.is_empty() {
            bounds.remove(0);
        }
        if !unbounded_above {
            bounds.pop();
        }
        bounds
    }

    /// Sorts and deduplicates SQL expressions by their values as `type_name`. Only the engine can
    /// evaluate them, so it is asked for the positions in order. If it cannot, the result is empty.
    fn sort_bounds(&self, bounds: &[String], type_name: &str) -> Vec<String> {
        let numbered = bounds.iter().enumerate();
        let rows: Vec<String> = numbered
            .map(|(position, bound)| format!("({position}, {bound}::{type_name})"))
            .collect();
        let sort_query = format!(
            "select min(i), b from (values {}) as v (i, b) group by b order by b",
            rows.join(", ")
        );
        let results = self.prerequisites.cluster.clone().run(&sort_query).unwrap_or_default();
        let Some(sorted) = results.first() else { return Vec::new() };
        let bound_of = |row: &Row| match row.first() {
            Some(Value::Integer(position)) => bounds.get(*position as usize).cloned(),
            _ => None,
        };
        sorted.rows.iter().filter_map(bound_of).collect()
    }
}
