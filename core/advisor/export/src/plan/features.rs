//! Repairs the expressions and key lengths that the target database cannot keep.
//!
//! A schema relies on features that are simple on one server, but that a sharded database may lack.
//! Each repair tells the user what the application must now do itself. This module makes two
//! kinds:
//!
//! - Only a target that speaks PostgreSQL's dialect can evaluate the schema's expressions. The
//!   others lose CHECK constraints, generated columns and defaults, except for the simple defaults
//!   that `mysql` translates for Vitess.
//! - Vitess stores its tables in InnoDB, which limits the length of an index key. A unique `text`
//!   column, for example, becomes a `varchar` that fits.
//!
//! The parent module gives the order of the repairs, and `lookups` explains lookup tables. The
//! crate root defines *repair*.

use super::{PlannedTable, prefixed, speaks_postgres};
use crate::mysql;
use crate::quote::join;
use crate::types::scale;
use alloc::{collections::BTreeMap, format, vec::Vec};
use shardlab_advisor_model::{Column, Kind, Target};

pub(super) fn repair(table: &mut PlannedTable, target: Target) {
    if !speaks_postgres(target) {
        drop_expressions(table, target);
    }
    if target == Target::Vitess {
        limit_key_lengths(table);
        report_rounded_decimals(table);
    }
}

/// Reports the columns that declare more decimal places than MySQL keeps. MySQL rounds such values
/// without an error, even in strict mode.
fn report_rounded_decimals(table: &mut PlannedTable) {
    let is_rounded = |column: &&Column| {
        column.kind == Kind::Numeric
            && scale(column).is_some_and(|places| places > mysql::MAX_SCALE)
    };
    let names = join(table.columns.iter().filter(is_rounded), ", ", |column| column.name.clone());
    if !names.is_empty() {
        table.record_repair(
            &format!("Scale of {names}"),
            &format!("MySQL keeps at most {} decimal places.", mysql::MAX_SCALE),
            "Round the values. Store them as text instead if every digit matters.",
        );
    }
}

/// Reports the checks, generated columns and defaults that a target without PostgreSQL's
/// expressions loses, and removes the first two. The defaults stay in the plan: `mysql` prints only
/// those that it can translate, and the other targets print none.
fn drop_expressions(table: &mut PlannedTable, target: Target) {
    let reason = if target == Target::Vitess {
        "The export does not translate this expression to MySQL."
    } else {
        "The target does not evaluate SQL expressions."
    };
    for check in core::mem::take(&mut table.checks) {
        table.record_repair(
            &format!("CHECK ({check})"),
            reason,
            "Drop it. The application must check it.",
        );
    }
    let mut computed = Vec::new();
    for column in &mut table.columns {
        let is_translated = target == Target::Vitess && mysql::default(column).is_some();
        let has_default = column.default.as_ref().is_some_and(|sql| !is_null(sql));
        let was_generated = column.generated.take().is_some();
        if was_generated || (has_default && !is_translated) {
            computed.push(column.name.clone());
        }
    }
    if !computed.is_empty() {
        let constraint = format!("Default or generated value of {}", computed.join(", "));
        table.record_repair(&constraint, reason, "Drop it. The application must supply the value.");
    }
}

/// Whether a default is NULL, which is the same as having none. The keyword may have a cast and
/// parentheses, as in `(null::varchar)`.
fn is_null(default: &str) -> bool {
    let value = default.trim_start_matches('(').split([':', ')']).next().unwrap_or_default();
    value.trim().eq_ignore_ascii_case("null")
}

/// Shortens the columns of unique keys, foreign keys and lookup tables until each key fits an
/// InnoDB index. Other indexes need no repair, because they can cover a prefix of each value.
fn limit_key_lengths(table: &mut PlannedTable) {
    let unique = table.indexes.iter().filter(|index| index.is_unique && index.predicate.is_none());
    let mut keys: Vec<_> = unique.map(|index| index.columns.clone()).collect();
    keys.extend(table.foreign_keys.iter().map(|relation| relation.columns.clone()));
    for indexed in &table.design.global_indexes {
        keys.push(prefixed(core::slice::from_ref(indexed), table.primary_key()));
    }
    let mut shortened = BTreeMap::new();
    for key in keys {
        // Later repairs may add the shard key, so it must fit as well.
        let key = prefixed(table.shard_key(), &key);
        let limit = mysql::key_part_limit(table.columns_named(&key));
        let is_long = |column: &&mut Column| {
            key.contains(&column.name) && mysql::is_longer_than(column, limit)
        };
        for column in table.columns.iter_mut().filter(is_long) {
            mysql::shorten(column, limit);
            shortened.insert(column.name.clone(), limit);
        }
    }
    if !shortened.is_empty() {
        let limits = join(shortened, ", ", |(name, limit)| format!("{name} to {limit}"));
        table.record_repair(
            "Length of key columns",
            "InnoDB limits an index key to 3,072 bytes.",
            &format!("Limit the length of {limits}. Longer values are refused."),
        );
    }
}
