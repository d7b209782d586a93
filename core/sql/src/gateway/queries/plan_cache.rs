//! A plan cache for point lookups, which are frequent and do little work besides planning.
//!
//! Only single-table queries of the form `indexed_column = integer` are cached, under a key that
//! leaves out the integer. Reusing a plan replaces the literal and recomputes the target shard. For
//! example, the plan of `SELECT name FROM users WHERE id = 7` also serves `id = 8`, which may go to
//! another shard.
//!
//! The sessions of a gateway share the cache, and a new catalog version empties it.

use super::read::QueryExecution;
use crate::gateway::SessionContext;
use crate::gateway::dml::plan::Continuation;
use crate::gateway::state::JobState;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::distributed_planner::{DistributedPlan, SEQ_SCAN_MAX_ROWS, StageKind};
use shardlab_sql_query::executor::{ColumnSlot, PhysicalExpr, PhysicalPlan};
use shardlab_sql_query::plan::Expr;
use shardlab_sql_query::storage::AccessPath;
use shardlab_sql_syntax::ast::{
    ChainLink, Expr as AstExpr, ExprKind, Ident, Query, QueryTerm, Select, SelectItem, TableRefKind,
};
use shardlab_sql_value::operator::{BinaryOp, Comparison};
use shardlab_sql_value::{Type, Value};

/// The number of plans kept. It is small because the cache is searched linearly.
const CAPACITY: usize = 16;

/// The distributed plan of a point lookup, with the description of its result.
#[derive(Clone, Debug)]
pub(crate) struct CachedPlan {
    cache_key: String,
    /// Compared by pointer to detect schema changes.
    table: Rc<Table>,
    plan: DistributedPlan,
    column_names: Vec<String>,
    column_types: Vec<Type>,
}

/// A query of the form `SELECT columns FROM table WHERE column = parameter`.
pub(crate) struct PointLookup<'q> {
    pub(crate) select: &'q Select,
    pub(crate) table: &'q Ident,
    pub(crate) column: &'q Ident,
    parameter: i32,
}

impl<'q> PointLookup<'q> {
    /// Returns `None` unless the query has exactly this form, with an integer that fits 32 bits.
    pub(crate) fn from_query(query: &'q Query) -> Option<Self> {
        let QueryTerm::Select(select) = &query.first else { return None };
        let has_no_other_clauses = query.with.is_empty()
            && query.set_operations.is_empty()
            && query.order_by.is_empty()
            && query.limit.is_none()
            && query.offset.is_none()
            && query.locks.is_empty()
            && !select.distinct
            && select.distinct_on.is_empty()
            && select.group_by.is_empty()
            && select.grouping_sets.is_empty()
            && select.having.is_none()
            && select.windows.is_empty();
        let is_column = |item: &SelectItem| match item {
            SelectItem::Star(..) => true,
            SelectItem::Expr(expr, _) => matches!(expr.kind, ExprKind::Column { .. }),
        };
        let [from] = &select.from[..] else { return None };
        let TableRefKind::Named(table) = &from.first.kind else { return None };
        let Equality { column, parameter } = equality(select.filter.as_ref()?)?;
        let is_lookup =
            has_no_other_clauses && from.joins.is_empty() && select.items.iter().all(is_column);
        is_lookup.then_some(Self { select, table, column, parameter })
    }

    /// Encodes everything but the parameter. Each name follows a NUL and a tag for its role: table
    /// (`t`), table alias (`a`), renamed table column (`r`), filter column (`=`), qualifier of a
    /// star (`*`) or of a column (`.`), selected column (`c`) and output name (`n`).
    fn cache_key(&self) -> String {
        let mut cache_key = String::new();
        let mut append = |tag: char, name: Option<&Ident>| {
            cache_key.push('\0');
            cache_key.push(tag);
            cache_key += name.map_or("", |name| &name.text);
        };
        let source = &self.select.from[0].first;
        append('t', Some(self.table));
        append('a', source.alias.as_ref());
        source.column_aliases.iter().for_each(|alias| append('r', Some(alias)));
        append('=', Some(self.column));
        for item in &self.select.items {
            match item {
                SelectItem::Star(table, ..) => append('*', table.as_ref()),
                SelectItem::Expr(expr, alias) => {
                    if let ExprKind::Column { table, name } = &expr.kind {
                        append('.', table.as_ref());
                        append('c', Some(name));
                    }
                    append('n', alias.as_ref());
                }
            }
        }
        cache_key
    }
}

/// A filter of the form `column = parameter`.
struct Equality<'q> {
    column: &'q Ident,
    parameter: i32,
}

/// Matches a filter that compares a column with an integer literal or statement parameter.
fn equality(filter: &AstExpr) -> Option<Equality<'_>> {
    let ExprKind::Chain(first, rest) = &filter.kind else { return None };
    let [ChainLink { op: BinaryOp::Compare(Comparison::Equal), operand: value }] = &rest[..] else {
        return None;
    };
    let value = match &value.kind {
        ExprKind::Literal(value) => value,
        ExprKind::Parameter(parameter)
            if matches!(parameter.data_type.get(), None | Some(Type::Integer | Type::BigInt)) =>
        {
            parameter.value.as_ref()?
        }
        _ => return None,
    };
    match (&first.kind, value) {
        (ExprKind::Column { table: None, name: column }, Value::Integer(parameter)) => {
            Some(Equality { column, parameter: i32::try_from(*parameter).ok()? })
        }
        _ => None,
    }
}

fn are_columns(exprs: &[PhysicalExpr]) -> bool {
    exprs.iter().all(|expr| matches!(expr, Expr::Column(_)))
}

/// Whether the gateway does no more than select columns from the output of the first stage.
fn is_passthrough(root: &PhysicalPlan) -> bool {
    match root {
        PhysicalPlan::StageOutput(0) => true,
        PhysicalPlan::Project(input, exprs) => {
            matches!(**input, PhysicalPlan::StageOutput(0)) && are_columns(exprs)
        }
        _ => false,
    }
}

/// The two places at which the plan of a point lookup holds its parameter.
struct ParameterSlots<'p> {
    /// The position of the column that is compared with the parameter.
    column: usize,
    in_filter: &'p mut Value,
    /// The key to look up in the index.
    in_index_scan: &'p mut Value,
}

/// Finds the parameter in a plan of the form `Filter(column = 7)` over `Scan(index, key 7)`. `None`
/// if the plan has any other form, or would be wrong for another value.
fn parameter_slots<'p>(plan: &'p mut PhysicalPlan, table: &Table) -> Option<ParameterSlots<'p>> {
    let PhysicalPlan::Filter(input, exprs) = plan else { return None };
    let PhysicalPlan::Scan(scanned, AccessPath::Index { index: index_position, ranges, .. }, _) =
        &mut **input
    else {
        return None;
    };
    // A covering global index is a table of its own, which is not sharded like `table`.
    if *scanned != table.name {
        return None;
    }
    // A partial index may cover one parameter value but not another.
    if table.indexes.get(*index_position)?.predicate.is_some() {
        return None;
    }
    // The scan must be for a single key, without further bounds.
    let [range] = &mut ranges[..] else { return None };
    if !range.low.is_empty() || !range.high.is_empty() {
        return None;
    }
    let [Expr::Literal(in_index_scan)] = &mut range.prefix[..] else { return None };
    let [Expr::Compare(Comparison::Equal, operands)] = &mut exprs[..] else { return None };
    let (Expr::Column(ColumnSlot::Local(column)), Expr::Literal(in_filter)) = &mut **operands
    else {
        return None;
    };
    // If the binder has converted the literal to another type, a new one would need that too.
    if !matches!((&*in_filter, &*in_index_scan), (Value::Integer(_), Value::Integer(_))) {
        return None;
    }
    Some(ParameterSlots { column: *column, in_filter, in_index_scan })
}

impl CachedPlan {
    /// Substitutes the parameter, and routes the plan to the shard of the new value. Returns `None`
    /// unless the plan has one stage, which consists of an index scan for one key, a filter on that
    /// key and at most a selection of columns.
    fn rebind(&mut self, parameter: i32, shard_count: usize) -> Option<()> {
        let [stage] = &mut self.plan.stages[..] else { return None };
        let StageKind::Remote { physical_plan: fragment, shards: target_shards, exchanges, .. } =
            &mut stage.kind
        else {
            return None;
        };
        if !is_passthrough(&self.plan.root) || !exchanges.is_empty() {
            return None;
        }
        let mut fragment = Rc::make_mut(fragment);
        if let PhysicalPlan::Project(input, exprs) = fragment {
            if !are_columns(exprs) {
                return None;
            }
            fragment = input;
        }
        let slots = parameter_slots(fragment, &self.table)?;
        let value = Value::Integer(parameter.into());
        slots.in_filter.clone_from(&value);
        slots.in_index_scan.clone_from(&value);
        // Unless the column is in the shard key, the plan's shards do not depend on the value.
        let sharding = &self.table.sharding;
        if !sharding.rule.is_reference() && sharding.columns.contains(&slots.column) {
            // Part of a composite shard key does not determine the shard.
            if sharding.columns.len() > 1 {
                return None;
            }
            *target_shards = vec![sharding.rule.shard(core::slice::from_ref(&value), shard_count)];
        }
        Some(())
    }
}

impl SessionContext<'_> {
    /// The cache is bypassed if planning must also produce an EXPLAIN tree or the predicate locks
    /// of SERIALIZABLE, under ON SHARD, and if the enclosing statement has CTEs, which could shadow
    /// the table.
    fn bypasses_plan_cache(&self) -> bool {
        self.gateway.settings.keep_explain_trees
            || self.is_serializable()
            || self.target_shard.is_some()
            || !self.gateway.catalog.statement_ctes.is_empty()
    }

    /// Starts `query` from a cached plan, if there is one.
    pub(crate) fn start_from_cached_plan(&mut self, query: &Query) -> Option<JobState> {
        if self.bypasses_plan_cache() {
            return None;
        }
        let lookup = PointLookup::from_query(query)?;
        let table = self.gateway.catalog.tables.get(&lookup.table.text)?;
        let cache_key = lookup.cache_key();
        let settings = self.settings();
        let cached =
            self.gateway.plan_cache.iter_mut().find(|cached| cached.cache_key == cache_key)?;
        let is_schema_unchanged = Rc::ptr_eq(table, &cached.table);
        // The planner prefers a sequential scan once the table is small.
        let rows: u64 = self.gateway.estimates.row_counts.get(&lookup.table.text)?.iter().sum();
        if !is_schema_unchanged || rows <= SEQ_SCAN_MAX_ROWS {
            return None;
        }
        cached.rebind(lookup.parameter, settings.shards)?;
        let mut read = QueryExecution::new(cached.plan.clone(), settings);
        read.column_types.clone_from(&cached.column_types);
        Some(JobState::Read(read.into(), Continuation::Return(cached.column_names.clone())))
    }

    /// Caches the plan of a point lookup, evicting the oldest entry if necessary.
    pub(crate) fn cache_plan(
        &mut self,
        query: &Query,
        read: &QueryExecution,
        column_names: &[String],
    ) {
        if self.bypasses_plan_cache() {
            return;
        }
        let Some(lookup) = PointLookup::from_query(query) else { return };
        let Some(table) = self.gateway.catalog.tables.get(&lookup.table.text) else { return };
        let mut cached = CachedPlan {
            cache_key: lookup.cache_key(),
            table: Rc::clone(table),
            plan: read.distributed_plan().clone(),
            column_names: column_names.to_vec(),
            column_types: read.column_types.clone(),
        };
        // Sessions share the cache, but not their temporary tables.
        if !table.is_temporary
            && cached.rebind(lookup.parameter, self.gateway.settings.shards).is_some()
        {
            self.gateway.plan_cache.retain(|other| other.cache_key != cached.cache_key);
            self.gateway.plan_cache.truncate(CAPACITY - 1);
            self.gateway.plan_cache.insert(0, cached);
        }
    }
}
