//! Finds the parts of a result that may depend on the order in which a plan reads its rows.
//!
//! The shards and the reference read rows in different orders, so both can be right and still
//! disagree. LIMIT may keep either of two tied rows, `min` may return 1.0 or 1.00, and the last
//! digits of a floating-point sum depend on the order of its terms. Excusing every statement with
//! such a construct would hide real errors. The analysis therefore walks the plan from the leaves
//! up, looks at the actual data of each operator, and marks only the columns that can vary.
//!
//! For example, in `select count(*), array_agg(id) from t` the array may have any order, so its
//! column is *arbitrary*, whereas the count is exact. If a varying column decides which rows exist,
//! as in `having sum(x) = 0.3`, no part of the result can be predicted.
//!
//! A correlated subquery depends on an outer row, so it cannot be run alone to look at its data.
//! Its values are assumed to vary whenever their type allows it.

use super::compare::{are_identical, values_match};
use super::rounding;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_sql::parse::ast::FrameUnit;
use shardlab_sql::plan::{
    Aggregate, AggregateCall, Aggregation, ColumnId, ColumnInfo, Expr, LogicalOp, LogicalPlan,
    PlanExpr, WindowAggregate, WindowCall, WindowFunction,
};
use shardlab_sql::value::{Row, Type};
use shardlab_sql::{Cluster, SqlResult, Value};

/// How far the correct values of a column may differ, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Variation {
    /// The column has only one correct value in each row.
    Exact,
    /// The values are floats that differ by at most `rounding::MAX_ERROR`.
    Rounded,
    /// The values cannot be predicted.
    Arbitrary,
}

impl Variation {
    pub(super) fn arbitrary_if(condition: bool) -> Self {
        if condition { Self::Arbitrary } else { Self::Exact }
    }
}

/// The analysis of one statement's plan, on the rows of the reference.
pub(super) struct Analysis<'c> {
    cluster: &'c mut Cluster,
    columns: Vec<ColumnInfo>,
    variations: BTreeMap<ColumnId, Variation>,
}

impl<'c> Analysis<'c> {
    pub(super) fn new(cluster: &'c mut Cluster, columns: Vec<ColumnInfo>) -> Self {
        Self { cluster, columns, variations: BTreeMap::new() }
    }

    /// Valid once `has_fixed_rows` has accepted a plan that produces the column.
    pub(super) fn variation(&self, column: ColumnId) -> Variation {
        self.variations.get(&column).copied().unwrap_or(Variation::Exact)
    }

    fn mark(&mut self, column: ColumnId, variation: Variation) {
        self.variations.insert(column, self.variation(column).max(variation));
    }

    fn mark_all(&mut self, plan: &LogicalPlan, variation: Variation) {
        for column in &plan.columns {
            self.mark(*column, variation);
        }
    }

    fn has_exact_columns(&self, plan: &LogicalPlan) -> bool {
        plan.columns.iter().all(|column| self.variation(*column) == Variation::Exact)
    }

    /// Whether the plan has only one correct multiset of rows.
    pub(super) fn is_exact(&mut self, plan: &LogicalPlan) -> bool {
        self.has_fixed_rows(plan) && self.has_exact_columns(plan)
    }

    /// Whether all correct results have the same rows apart from the columns that this call marks.
    pub(super) fn has_fixed_rows(&mut self, plan: &LogicalPlan) -> bool {
        let mut inputs = Vec::new();
        plan.for_each_input(&mut |input| inputs.push(input));
        if !inputs.iter().all(|input| self.has_fixed_rows(input)) {
            return false;
        }
        let has_exact_inputs = inputs.iter().all(|input| self.has_exact_columns(input));
        match &plan.operation {
            LogicalOp::Project(input, exprs) => {
                for (column, expr) in plan.columns.iter().zip(exprs) {
                    let variation = self.variation_of(expr, input);
                    self.mark(*column, variation);
                }
                true
            }
            LogicalOp::Filter(input, conditions) => conditions
                .iter()
                .all(|condition| self.variation_of(condition, input) == Variation::Exact),
            LogicalOp::Limit { input, offset, count } => {
                let cuts = [*offset, count.map_or(u64::MAX, |count| offset.saturating_add(count))];
                let variation = Variation::arbitrary_if(self.cuts_between_ties(input, &cuts));
                self.mark_all(plan, variation);
                true
            }
            LogicalOp::DistinctOn(input, keys) => {
                let keys = keys.iter().copied().chain(sort_columns(input)).map(Expr::Column);
                let has_ties = self.has_ties(input, keys.collect(), all_columns(input));
                self.mark_all(plan, Variation::arbitrary_if(has_ties));
                has_exact_inputs
            }
            LogicalOp::Distinct(_) | LogicalOp::Set(..) => {
                self.mark_merged_columns(plan, &inputs);
                has_exact_inputs
            }
            LogicalOp::Recursive(recursive) => {
                if !recursive.union_all {
                    self.mark_merged_columns(plan, &inputs);
                }
                // A varying value feeds the next iteration, where it may decide which rows exist.
                has_exact_inputs && self.has_exact_columns(plan)
            }
            LogicalOp::Aggregate(aggregation) => self.mark_aggregates(plan, aggregation),
            LogicalOp::Window(input, calls) => {
                // A window appends one column for each call.
                for (column, call) in plan.columns.iter().rev().zip(calls.iter().rev()) {
                    let variation = self.window_variation(plan, *column, input, call);
                    self.mark(*column, variation);
                }
                true
            }
            _ => {
                let mut exprs = Vec::new();
                plan.for_each_expr(&mut |expr| exprs.push(expr));
                exprs.into_iter().all(|expr| self.reads_exact_values(expr))
            }
        }
    }

    /// Whether no column or subquery in the expression varies.
    pub(super) fn reads_exact_values(&mut self, expr: &PlanExpr) -> bool {
        match expr {
            Expr::Column(column) => self.variation(*column) == Variation::Exact,
            Expr::Exists(query) => self.has_fixed_rows(query),
            _ => {
                expr.subquery().is_none_or(|query| self.is_exact(query))
                    && operands(expr).into_iter().all(|operand| self.reads_exact_values(operand))
            }
        }
    }

    fn variation_of(&mut self, expr: &PlanExpr, input: &LogicalPlan) -> Variation {
        if let Expr::Column(column) = expr {
            self.variation(*column)
        } else {
            rounding::of_expression(self, expr, input).unwrap_or(Variation::Arbitrary)
        }
    }

    /// Marks the keys and results of an aggregation. Returns whether its groups are fixed.
    fn mark_aggregates(&mut self, plan: &LogicalPlan, aggregation: &Aggregation) -> bool {
        let Aggregation { input, keys, calls } = aggregation;
        if !keys.iter().all(|key| self.reads_exact_values(key)) {
            return false;
        }
        for (column, key) in plan.columns.iter().zip(keys) {
            let variation =
                self.spelling_variation(*column, &[Candidates { input, expr: key.clone() }]);
            self.mark(*column, variation);
        }
        for (column, call) in plan.columns.iter().skip(keys.len()).zip(calls) {
            let variation = self.aggregate_variation(plan, *column, aggregation, call);
            self.mark(*column, variation);
        }
        true
    }

    fn aggregate_variation(
        &mut self,
        plan: &LogicalPlan,
        column: ColumnId,
        aggregation: &Aggregation,
        call: &AggregateCall,
    ) -> Variation {
        let input = &aggregation.input;
        let arguments: Vec<_> =
            call.argument.iter().chain(&call.second_argument).cloned().collect();
        let order = call.order_by.iter().map(|key| &key.expr);
        let mut exprs = arguments.iter().chain(&call.filter).chain(order.clone());
        if !exprs.all(|expr| self.reads_exact_values(expr)) {
            Variation::Arbitrary
        } else if collects_in_order(call.function) {
            let keys = aggregation.keys.iter().chain(order).cloned().collect();
            Variation::arbitrary_if(self.has_ties(input, keys, arguments))
        } else {
            let (function, distinct) = (call.function, call.distinct);
            self.fold_variation(&Fold { plan, column, input, function, distinct, arguments })
        }
    }

    fn window_variation(
        &mut self,
        plan: &LogicalPlan,
        column: ColumnId,
        input: &LogicalPlan,
        call: &WindowCall,
    ) -> Variation {
        let order = call.order_by.iter().map(|key| &key.expr);
        let keys = call.partition_by.iter().chain(order).cloned().collect();
        if !call.exprs().all(|expr| self.reads_exact_values(expr))
            || (depends_on_peer_order(call) && self.has_ties(input, keys, all_columns(input)))
        {
            return Variation::Arbitrary;
        }
        let Some(WindowAggregate { function, distinct }) = call.aggregate else {
            return Variation::Exact;
        };
        let arguments = call.args.clone();
        self.fold_variation(&Fold { plan, column, input, function, distinct, arguments })
    }

    /// The variation of an aggregate that does not expose the order of its input. It may still
    /// choose among equal values, or round.
    fn fold_variation(&mut self, fold: &Fold<'_>) -> Variation {
        use Aggregate::{Max, Min, Mode, Percentile};
        let chooses =
            fold.distinct || matches!(fold.function, Min | Max | Mode | Percentile { .. });
        let arguments = if chooses { &fold.arguments[..] } else { &[] };
        let sources: Vec<_> = arguments
            .iter()
            .map(|argument| Candidates { input: fold.input, expr: argument.clone() })
            .collect();
        let spelling = self.spelling_variation(fold.column, &sources);
        spelling.max(rounding::of_aggregate(self, fold))
    }

    /// Marks the columns of DISTINCT or a set operation, which keep one of several equal rows.
    fn mark_merged_columns(&mut self, plan: &LogicalPlan, inputs: &[&LogicalPlan]) {
        for (position, column) in plan.columns.iter().enumerate() {
            let mut sources = Vec::new();
            for input in inputs {
                if let Some(id) = input.columns.get(position) {
                    sources.push(Candidates { input, expr: Expr::Column(*id) });
                }
            }
            let variation = self.spelling_variation(*column, &sources);
            self.mark(*column, variation);
        }
    }

    /// An operator that merges equal values into `column` may keep any of them. That matters if
    /// they print differently, like 1.0 and 1.00.
    fn spelling_variation(&mut self, column: ColumnId, sources: &[Candidates<'_>]) -> Variation {
        use Type::{BigInt, Boolean, Date, Integer, SmallInt, Text, Uuid, Varchar};
        if let Some(Boolean | SmallInt | Integer | BigInt | Text | Varchar(_) | Uuid | Date) =
            self.data_type(column)
        {
            return Variation::Exact;
        }
        let mut values: Vec<Row> = Vec::new();
        for Candidates { input, expr } in sources {
            let Ok(rows) = self.project(input, Vec::from([expr.clone()])) else {
                return Variation::Arbitrary;
            };
            values.extend(rows);
        }
        values.sort_unstable();
        let differ = |pair: &[Row]| pair[0] == pair[1] && !are_identical(&pair[0], &pair[1]);
        Variation::arbitrary_if(values.windows(2).any(differ))
    }

    /// Whether two rows of `input` have equal `keys` but different `values`.
    fn has_ties(
        &mut self,
        input: &LogicalPlan,
        keys: Vec<PlanExpr>,
        values: Vec<PlanExpr>,
    ) -> bool {
        let key_positions: Vec<usize> = (0..keys.len()).collect();
        let Ok(mut rows) = self.project(input, keys.into_iter().chain(values).collect()) else {
            return true;
        };
        rows.sort_unstable();
        let mut ties = rows.chunk_by(|left, right| is_tie(left, right, &key_positions));
        ties.any(has_different_rows)
    }

    /// Whether LIMIT or OFFSET separates different rows that tie. A cut is a number of rows.
    fn cuts_between_ties(&mut self, input: &LogicalPlan, cuts: &[u64]) -> bool {
        let Ok(rows) = self.run(input) else { return true };
        let keys = self.reliable_sort_positions(input);
        let mut start = 0;
        for peers in rows.chunk_by(|left, right| is_tie(left, right, &keys)) {
            let end = start + peers.len() as u64;
            if cuts.iter().any(|cut| start < *cut && *cut < end) && has_different_rows(peers) {
                return true;
            }
            start = end;
        }
        false
    }

    /// The positions of the columns by which the plan sorts, up to the first arbitrary one.
    pub(super) fn reliable_sort_positions(&self, plan: &LogicalPlan) -> Vec<usize> {
        let position = |key| plan.columns.iter().position(|column| *column == key);
        let keys = sort_columns(plan).into_iter();
        keys.take_while(|key| self.variation(*key) != Variation::Arbitrary)
            .map_while(position)
            .collect()
    }

    pub(super) fn data_type(&self, column: ColumnId) -> Option<Type> {
        self.columns.get(column as usize)?.data_type
    }

    /// Fails for a correlated plan, which cannot run alone.
    pub(super) fn run(&mut self, plan: &LogicalPlan) -> SqlResult<Vec<Row>> {
        self.cluster.run_plan(plan.clone(), &self.columns)
    }

    /// Evaluates `exprs` on each row of `input`.
    pub(super) fn project(
        &mut self,
        input: &LogicalPlan,
        exprs: Vec<PlanExpr>,
    ) -> SqlResult<Vec<Row>> {
        let first_id = self.columns.len();
        let column = ColumnInfo { name: "key".into(), data_type: None, source: None };
        self.columns.resize(first_id + exprs.len(), column);
        let plan = LogicalPlan {
            columns: (first_id as ColumnId..self.columns.len() as ColumnId).collect(),
            operation: LogicalOp::Project(input.clone().into(), exprs),
        };
        self.cluster.run_plan(plan, &self.columns)
    }
}

/// The values of an expression over the rows of a plan, among which an operator chooses.
struct Candidates<'p> {
    input: &'p LogicalPlan,
    expr: PlanExpr,
}

/// A call of an aggregate function, over groups or over a window.
pub(super) struct Fold<'p> {
    /// The operator that contains the call, and the column that holds its results.
    pub(super) plan: &'p LogicalPlan,
    pub(super) column: ColumnId,
    pub(super) input: &'p LogicalPlan,
    pub(super) function: Aggregate,
    distinct: bool,
    pub(super) arguments: Vec<PlanExpr>,
}

pub(super) fn operands(expr: &PlanExpr) -> Vec<&PlanExpr> {
    let mut operands = Vec::new();
    expr.for_each_child(&mut |operand| operands.push(operand));
    operands
}

pub(super) fn is_tie(left: &[Value], right: &[Value], keys: &[usize]) -> bool {
    keys.iter().all(|key| values_match(&left[*key], &right[*key]))
}

fn has_different_rows(rows: &[Row]) -> bool {
    rows.windows(2).any(|pair| !are_identical(&pair[0], &pair[1]))
}

fn sort_columns(plan: &LogicalPlan) -> Vec<ColumnId> {
    match &plan.operation {
        LogicalOp::Sort(_, keys) => keys.iter().map(|key| key.column).collect(),
        LogicalOp::DistinctOn(input, _) => sort_columns(input),
        _ => Vec::new(),
    }
}

fn all_columns(plan: &LogicalPlan) -> Vec<PlanExpr> {
    plan.columns.iter().copied().map(Expr::Column).collect()
}

fn collects_in_order(function: Aggregate) -> bool {
    use Aggregate::{ArrayAgg, JsonAgg, JsonObjectAgg, StringAgg};
    matches!(function, StringAgg | ArrayAgg(_) | JsonAgg { .. } | JsonObjectAgg(_))
}

/// Whether a window function can tell apart the rows that tie under its ORDER BY.
fn depends_on_peer_order(call: &WindowCall) -> bool {
    use WindowFunction::{CumeDist, DenseRank, PercentRank, Rank};
    match call.aggregate {
        Some(aggregate) => {
            collects_in_order(aggregate.function) || call.frame.unit == FrameUnit::Rows
        }
        None => !matches!(call.function, Rank | DenseRank | PercentRank | CumeDist),
    }
}
