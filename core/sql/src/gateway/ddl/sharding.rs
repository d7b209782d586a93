//! Binds SHARD BY clauses to sharding rules, which map a row's shard key to its shard. CREATE TABLE
//! and resharding both use this module, which also picks the sharding of a table without a clause.
//!
//! Binding resolves the key's columns, evaluates any bounds or lists, and refuses a clause that
//! would not give every key one place. For example, range bounds must increase, and no value may be
//! listed for two shards. A table that is *colocated* with another takes over that table's rule, so
//! that rows with equal keys share a shard. In a range bound, NULL sorts before every other value.
//!
//! A `Reference` table is copied to every shard, so it has no shard key. A vendor hash, selected
//! with `USING`, reproduces the hash function of another database. `Ring` is consistent hashing.
//! With subpartitioning, the *outer* rule selects a partition, and the *inner* rule one of that
//! partition's shards.

use crate::gateway::connections::options::parse_choice;
use crate::gateway::dml::plan::column_position;
use crate::gateway::{Gateway, SessionContext};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_query::DefaultSharding;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::storage::{Sharding, ShardingRule, Subpartitioning, VendorHash};
use shardlab_sql_syntax::ast::{Expr, Ident};
use shardlab_sql_syntax::statement::{ShardBy, ShardMethod, SubpartitionBy};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, Value, check_length, limits};

const MAX_SUBPARTITIONS: i64 = 4_096;

/// The sharding for a rule that looks at no column. The first column serves as a placeholder.
fn without_key(rule: ShardingRule) -> Sharding {
    Sharding::by_column(0, rule)
}

/// Whether some value is in the lists of two different shards.
fn lists_overlap(lists: &[Vec<Value>]) -> bool {
    let mut first_shards = BTreeMap::new();
    for (shard, list) in lists.iter().enumerate() {
        for value in list {
            if *first_shards.entry(value).or_insert(shard) != shard {
                return true;
            }
        }
    }
    false
}

/// Whether a shard key of `key_types` can use the rule of `other`. The keys must be stored alike,
/// or equal values could map to different shards.
fn can_colocate(other: &Table, key_types: &[Type]) -> bool {
    let Sharding { columns, rule } = &other.sharding;
    let is_compatible = |(position, data_type): (&usize, &Type)| {
        other.columns[*position].data_type.has_same_representation(*data_type)
    };
    rule.has_key()
        && columns.len() == key_types.len()
        && columns.iter().zip(key_types).all(is_compatible)
}

fn bind_vendor_hash(keyword: &Ident, clause: &ShardBy, types: &[Type]) -> SqlResult<ShardingRule> {
    let vendor = parse_choice(keyword, &VendorHash::ALL, VendorHash::keyword)?;
    let name = &keyword.text;
    if types.len() > 1 && !vendor.supports_composite_keys() {
        let message = format!("hash function \"{name}\" requires a single-column shard key");
        return Err(SqlError::at(SqlState::InvalidTableDefinition, clause.span, message));
    }
    let key_types = types.iter().zip(&clause.columns).map(|(data_type, column)| {
        vendor.key_type(*data_type).ok_or_else(|| {
            let message =
                format!("hash function \"{name}\" does not support type {}", data_type.name());
            SqlError::at(SqlState::DatatypeMismatch, column.span, message)
        })
    });
    Ok(ShardingRule::Vendor(vendor, key_types.collect::<SqlResult<_>>()?))
}

impl SessionContext<'_> {
    /// Binds the SHARD BY clause, or falls back to the configured default. The resulting rule takes
    /// account of the shard splits that the cluster has already undergone.
    pub(crate) fn resolve_sharding(
        &self,
        table: &Table,
        clause: Option<&ShardBy>,
    ) -> SqlResult<Sharding> {
        let sharding = match clause {
            Some(clause) => self.bind_shard_by(table, clause)?,
            None => self.gateway.default_sharding(table),
        };
        Ok(Sharding { rule: self.gateway.catalog.layout.apply(&sharding.rule), ..sharding })
    }

    fn bind_shard_by(&self, table: &Table, clause: &ShardBy) -> SqlResult<Sharding> {
        let outer = self.bind_shard_level(table, clause)?;
        let Some(SubpartitionBy { level: sub_clause, count: count_expr }) =
            clause.subpartition.as_deref()
        else {
            return Ok(outer);
        };
        let inner = self.bind_shard_level(table, sub_clause)?;
        let forbids_subpartitioning = |rule: &ShardingRule| {
            matches!(
                rule,
                ShardingRule::Ring(_)
                    | ShardingRule::Subpartitioned(_)
                    | ShardingRule::Reference { .. }
                    | ShardingRule::Unsharded
            )
        };
        if forbids_subpartitioning(&outer.rule) || forbids_subpartitioning(&inner.rule) {
            return Err(SqlError::at(
                SqlState::InvalidTableDefinition,
                if forbids_subpartitioning(&outer.rule) { clause.span } else { sub_clause.span },
                "both partitioning levels must use HASH, RANGE or LIST",
            ));
        }
        let count = self.binder().eval_constant(count_expr)?;
        let Value::Integer(count @ 1..=MAX_SUBPARTITIONS) = count else {
            let message = format!("subpartition count must be between 1 and {MAX_SUBPARTITIONS}");
            return Err(SqlError::at(SqlState::InvalidParameterValue, count_expr.span, message));
        };
        let (outer_column_count, mut columns) = (outer.columns.len(), outer.columns);
        columns.extend(inner.columns);
        let levels = Subpartitioning {
            outer: outer.rule,
            outer_column_count,
            inner: inner.rule,
            shards_per_partition: count as usize,
        };
        Ok(Sharding { columns, rule: ShardingRule::Subpartitioned(levels.into()) })
    }

    /// Binds one method and its key columns, ignoring any subpartitioning clause.
    fn bind_shard_level(&self, table: &Table, clause: &ShardBy) -> SqlResult<Sharding> {
        let reject =
            |reason: &str| Err(SqlError::at(SqlState::InvalidTableDefinition, clause.span, reason));
        let (mut columns, mut types) = (Vec::new(), Vec::new());
        for name in &clause.columns {
            let position = column_position(table, name)?;
            columns.push(position);
            types.push(table.columns[position].data_type);
        }
        if columns.len() > limits::MAX_SHARD_KEY_COLUMNS {
            return reject(&format!(
                "a shard key can have at most {} columns",
                limits::MAX_SHARD_KEY_COLUMNS
            ));
        }
        let rule = match (&clause.method, &*types) {
            (ShardMethod::Unsharded, _) => {
                return Ok(without_key(ShardingRule::Unsharded));
            }
            (ShardMethod::Reference, _) => {
                return Ok(without_key(ShardingRule::REFERENCE));
            }
            (ShardMethod::Hash, _) => ShardingRule::Hash,
            (ShardMethod::Ring, _) => {
                ShardingRule::ring(self.gateway.catalog.layout.initial_shards)
            }
            (ShardMethod::VendorHash(keyword), _) => bind_vendor_hash(keyword, clause, &types)?,
            (ShardMethod::List(lists), [_]) => {
                let lists = self.eval_constant_lists(lists, &types)?;
                if lists_overlap(&lists) {
                    return reject("a value cannot be in the lists of two shards");
                }
                ShardingRule::List(lists)
            }
            (ShardMethod::List(_), _) => {
                return reject("LIST requires a single-column shard key");
            }
            (ShardMethod::Range(bounds), _) => {
                if bounds.iter().any(|bound| bound.len() > types.len()) {
                    return reject("a bound has more values than the key has columns");
                }
                let bounds = self.eval_constant_lists(bounds, &types)?;
                if bounds.windows(2).any(|pair| pair[0] >= pair[1]) {
                    return reject("range bounds must be strictly increasing");
                }
                ShardingRule::Range(bounds)
            }
            (ShardMethod::ColocateWith(name), _) => {
                let colocated_table = self.resolve_table(name)?;
                if !can_colocate(&colocated_table, &types) {
                    return reject(&format!(
                        "shard key does not match {} of table \"{}\"",
                        colocated_table.describe_sharding(),
                        colocated_table.name
                    ));
                }
                // `resolve_sharding` applies the cluster's splits to the declared rule again.
                colocated_table.sharding.rule.declared().clone()
            }
        };
        Ok(Sharding { columns, rule })
    }

    /// Evaluates range bounds or list values and casts them to the key's `types`. A bound has at
    /// most one value per key column, whereas all values of a list share the single key type.
    fn eval_constant_lists(
        &self,
        lists: &[Vec<Expr>],
        types: &[Type],
    ) -> SqlResult<Vec<Vec<Value>>> {
        let dialect = self.gateway.settings.dialect;
        let mut binder = self.binder();
        let mut value_lists = Vec::new();
        for list in lists {
            let mut values = Vec::new();
            for (expr, data_type) in list.iter().zip(types.iter().cycle()) {
                let key_type = self.gateway.catalog.declared_type(*data_type);
                let constant = binder.eval_constant(expr)?;
                if !dialect.is_sqlite() {
                    // The cast would silently truncate an overlong string.
                    check_length(&constant, *data_type)
                        .map_err(|error| error.with_span(expr.span))?;
                }
                let value = key_type.cast(&constant, dialect, &self.meter());
                values.push(value.map_err(|error| error.with_span(expr.span))?);
            }
            value_lists.push(values);
        }
        Ok(value_lists)
    }
}

impl Gateway {
    /// The sharding of a table without SHARD BY. All settings but the first exist so that tests and
    /// `shardlab sql --placement` can run the same SQL under every kind of rule.
    fn default_sharding(&self, table: &Table) -> Sharding {
        let primary = table.indexes.iter().find(|index| index.primary);
        // A table without a primary key is sharded by its first column.
        let key_column = primary.and_then(|index| index.columns.first()).copied().unwrap_or(0);
        let numbers =
            |numbers: &[i64]| numbers.iter().map(|number| Value::Integer(*number)).collect();
        // The range bounds and list values are arbitrary; they spread small test data over shards.
        match self.settings.default_sharding {
            DefaultSharding::HashPrimaryKey => Sharding::by_column(key_column, ShardingRule::Hash),
            DefaultSharding::HashLastColumn => {
                Sharding::by_column(table.columns.len() - 1, ShardingRule::Hash)
            }
            DefaultSharding::Ring => Sharding::by_column(
                key_column,
                ShardingRule::ring(self.catalog.layout.initial_shards),
            ),
            DefaultSharding::Range => {
                // A bound has one value per key column, so each number becomes its own list.
                let bounds = [3, 10, 40, 75, 110, 150, 200, 500, 5_000, 50_000]
                    .chunks(1)
                    .map(numbers)
                    .collect();
                Sharding::by_column(key_column, ShardingRule::Range(bounds))
            }
            DefaultSharding::List => {
                let lists = vec![
                    numbers(&[0, 3, 6, 9, 104, 107]),
                    numbers(&[1, 4, 7, 110]),
                    numbers(&[2, 5, 8]),
                ];
                Sharding::by_column(key_column, ShardingRule::List(lists))
            }
            DefaultSharding::Reference => without_key(ShardingRule::REFERENCE),
        }
    }
}
