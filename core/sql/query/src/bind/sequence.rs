//! Binds sequence functions, and moves their calls out of the plan for the gateway to perform.
//!
//! `nextval` may need a round trip to the node that keeps the sequences, for which the executor
//! cannot wait. An output that contains such a call is therefore *deferred*. The plan returns NULL
//! in its place, and the columns and subqueries that it reads, its *operands*, as additional
//! columns. The gateway then evaluates the output on each row and drops those columns.
//!
//! For example, `SELECT nextval('s') + x FROM t` is planned as `SELECT NULL, x FROM t`, with the
//! deferred output `nextval('s') + (second column)` for the first position.
//!
//! This works only if no operator needs the value. A call in a condition, a sort key or a subquery
//! is refused.

use super::call_collector::CallCollector;
use super::sequence_guards::{SubqueryOperand, subquery_operands};
use super::{Binder, CteScope, Scope};
use crate::executor::PhysicalExpr;
use crate::optimizer::{bare_literal, compile_scalar};
use crate::plan::size::NODE_BYTES;
use crate::plan::{
    ColumnId, ColumnSet, Expr, ExprRewriter, Function, LogicalOp, LogicalPlan, PlanExpr,
};
use crate::sequence::has_call;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_syntax::ast::FunctionCall;
use shardlab_sql_syntax::{SequenceFunction, quote_identifier, relation_name};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, Value};

/// The outputs of a plan that call sequence functions. The plan returns NULL in their place, and
/// their operands in additional columns.
#[derive(Debug)]
pub struct DeferredOutputs {
    /// The number of columns without the operands.
    pub width: usize,
    /// One list for all rows, or one for each row of VALUES.
    pub lists: Vec<Vec<DeferredOutput>>,
}

/// An output that the gateway computes.
#[derive(Debug)]
pub struct DeferredOutput {
    /// The position in the row that receives the result.
    pub position: usize,
    /// Evaluated on the row with its operands.
    pub expr: PhysicalExpr,
}

/// A [`DeferredOutput`] before the final positions of the columns are known.
struct ExtractedOutput {
    column: ColumnId,
    expr: PlanExpr,
}

/// One list for all rows, or one for each row of VALUES.
type OutputLists = Vec<Vec<ExtractedOutput>>;

/// Replaces the subexpressions that the plan can evaluate with consecutive columns.
struct Operands<'e> {
    first_id: ColumnId,
    exprs: &'e mut Vec<PlanExpr>,
    subqueries: Vec<SubqueryOperand<'e>>,
}

impl ExprRewriter<ColumnId, Box<LogicalPlan>, ColumnId, Box<LogicalPlan>> for Operands<'_> {
    fn column(&mut self, column: &ColumnId) -> SqlResult<PlanExpr> {
        Ok(Expr::Column(*column))
    }

    fn query(&mut self, _: &Box<LogicalPlan>) -> SqlResult<Box<LogicalPlan>> {
        Err(unsupported("comparing a sequence function with a subquery"))
    }

    fn replace_subtree(&mut self, expr: &PlanExpr) -> Option<PlanExpr> {
        // `nextval('s') IN (SELECT …)` has a subquery but also a call, so the plan cannot evaluate
        // it. The rewrite then descends into it, and fails in `query`.
        let operand = if matches!(expr, Expr::Column(_)) {
            expr
        } else {
            &self.subqueries.iter().find(|operand| core::ptr::eq(operand.original, expr))?.guarded
        };
        self.exprs.push(operand.clone());
        Some(Expr::Column(self.first_id + self.exprs.len() as ColumnId - 1))
    }
}

impl Binder<'_> {
    pub(super) fn is_sequence_function(&self, name: &str) -> bool {
        !self.dialect.is_sqlite()
            && (name == "pg_get_serial_sequence" || SequenceFunction::from_name(name).is_some())
    }

    pub(super) fn bind_sequence_call(
        &mut self,
        call: &FunctionCall,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let (name, span) = (&call.name.text, call.name.span);
        let mut args = call
            .arguments
            .iter()
            .map(|arg| self.bind_expr(arg, scope, ctes, calls))
            .collect::<SqlResult<Vec<_>>>()?;
        let Some(function) = SequenceFunction::from_name(name) else {
            return self.bind_serial_sequence(&args);
        };
        let arity = match function {
            SequenceFunction::Last => 0..=0,
            SequenceFunction::Set => 2..=3,
            _ => 1..=1,
        };
        if !arity.contains(&args.len()) {
            let message = format!("function {name} with {} argument(s) does not exist", args.len());
            return Err(SqlError::at(SqlState::UndefinedFunction, span, message));
        }
        // These are the parameter types of `setval(name, value, is_called)`. The other functions
        // take only the name, or nothing.
        for (arg, data_type) in args.iter_mut().zip([Type::Text, Type::BigInt, Type::Boolean]) {
            self.coerce_literal(arg, data_type, span)?;
        }
        // A constant name becomes a bare literal, so that it can be checked now, and so that the
        // catalog can tell which sequences a default uses.
        if let Some(Expr::Cast(name, Type::Text)) = args.first()
            && name.literal().is_some()
        {
            args[0] = (**name).clone();
        }
        if let Some(Expr::Literal(Value::Text(name))) = args.first() {
            self.catalog.sequence(&relation_name(name)?).map_err(|error| error.with_span(span))?;
        }
        self.calls_sequences = true;

        Ok(Expr::Cast(Expr::Call(Function::Sequence(function), args).into(), Type::BigInt))
    }

    /// Evaluates `pg_get_serial_sequence(table, column)`, the name of the column's own sequence.
    fn bind_serial_sequence(&self, args: &[PlanExpr]) -> SqlResult<PlanExpr> {
        let args: Vec<_> = args.iter().map(bare_literal).collect();
        let [Some(Value::Text(table)), Some(Value::Text(column))] = args[..] else {
            return Err(unsupported("pg_get_serial_sequence() without two string literals"));
        };
        let name = relation_name(table)?;
        let table = self.catalog.table(&name).ok_or_else(|| self.catalog.not_a("table", &name))?;
        if table.column_position(column).is_none() {
            return Err(SqlError::new(
                SqlState::UndefinedColumn,
                format!("column \"{column}\" does not exist"),
            ));
        }
        let name = self.catalog.owned_sequence(&table, column);
        Ok(Expr::Literal(name.map_or(Value::Null, |name| {
            Value::text(&format!("public.{}", quote_identifier(&name)))
        })))
    }

    /// Removes the sequence calls from a bound plan, or returns `None` if the statement has none.
    /// Calls that are not among the outermost outputs are refused here, before the optimizer can
    /// drop them as unused and so hide them.
    pub fn defer_sequence_calls(
        &mut self,
        plan: &mut LogicalPlan,
    ) -> SqlResult<Option<Rc<DeferredOutputs>>> {
        if !self.calls_sequences {
            return Ok(None);
        }
        let width = plan.columns.len();
        let lists = self.extract_calls(plan)?;
        if has_nested_call(plan) {
            return Err(nested_call_error());
        }
        let compile = |ExtractedOutput { column, expr }: &ExtractedOutput| {
            // The result must have exactly one place to go.
            let mut positions = (0..width).filter(|position| plan.columns[*position] == *column);
            let (Some(position), None) = (positions.next(), positions.next()) else {
                return Err(nested_call_error());
            };
            Ok(DeferredOutput { position, expr: compile_scalar(expr, &plan.columns)? })
        };
        let lists = lists
            .iter()
            .map(|list| list.iter().map(compile).collect())
            .collect::<SqlResult<_>>()?;
        Ok(Some(Rc::new(DeferredOutputs { width, lists })))
    }

    /// Descends from the root to the operator that makes the calls and removes them there. Each
    /// operator on the way passes the operands up, which are the columns from `first_id` on.
    fn extract_calls(&mut self, plan: &mut LogicalPlan) -> SqlResult<OutputLists> {
        let first_id = self.columns.len() as ColumnId;
        let lists = match &mut plan.operation {
            LogicalOp::Values(rows) => self.extract_from_rows(rows, &plan.columns)?,
            LogicalOp::Project(_, exprs) if exprs.iter().any(has_call) => {
                self.extract_from_rows(core::slice::from_mut(exprs), &plan.columns)?
            }
            LogicalOp::Project(input, exprs) => {
                // This projection may pass a deferred column on, but not compute anything from it.
                let mut used = ColumnSet::default();
                for (expr, id) in exprs.iter().zip(&plan.columns) {
                    if *expr != Expr::Column(*id) {
                        used.add_expr(expr);
                    }
                }
                let lists = self.extract_below(input, &used)?;
                exprs.extend((first_id..self.columns.len() as ColumnId).map(Expr::Column));
                lists
            }
            LogicalOp::Sort(input, keys) => {
                let keys: Vec<_> = keys.iter().map(|key| key.column).collect();
                self.extract_below(input, &ColumnSet::from_columns(&keys))?
            }
            // With an offset, PostgreSQL would also make the calls for the skipped rows.
            LogicalOp::Limit { input, offset: 0, .. } => self.extract_calls(input)?,
            // Calls cannot be moved past any other operator. They stay, and the caller refuses
            // them.
            _ => vec![Vec::new()],
        };
        plan.columns.extend(first_id..self.columns.len() as ColumnId);
        Ok(lists)
    }

    /// Extracts the calls below an operator that reads the columns `used` and may reorder rows.
    fn extract_below(
        &mut self,
        input: &mut LogicalPlan,
        used: &ColumnSet,
    ) -> SqlResult<OutputLists> {
        let lists = self.extract_calls(input)?;
        let mut outputs = lists.iter().flatten();
        // The operator would read the NULL that stands in for a result.
        let reads_deferred = outputs.clone().any(|output| used.contains(output.column));
        // The lists of VALUES are matched with the rows by their order, which must not change.
        let depends_on_order = lists.len() > 1 && outputs.next().is_some();
        if reads_deferred || depends_on_order { Err(nested_call_error()) } else { Ok(lists) }
    }

    /// Replaces each expression that makes a call with NULL, and appends its operands to its row.
    /// All rows share the columns of the operands, so the shorter ones are padded.
    fn extract_from_rows(
        &mut self,
        rows: &mut [Vec<PlanExpr>],
        columns: &[ColumnId],
    ) -> SqlResult<OutputLists> {
        let null = Expr::Literal(Value::Null);
        let mut lists = Vec::new();
        for row in rows.iter_mut() {
            let first_id = self.columns.len() as ColumnId;
            let mut exprs = Vec::new();
            let calls = row.iter_mut().zip(columns).filter(|(expr, _)| has_call(expr));
            let calls = calls.map(|(expr, id)| {
                let call = core::mem::replace(expr, null.clone());
                let subqueries = subquery_operands(&call)?;
                let mut operands = Operands { first_id, exprs: &mut exprs, subqueries };
                Ok(ExtractedOutput { column: *id, expr: call.rewrite(&mut operands)? })
            });
            lists.push(calls.collect::<SqlResult<_>>()?);
            row.append(&mut exprs);
        }
        let width = rows.iter().map(Vec::len).max().unwrap_or(0);
        if width > shardlab_sql_value::limits::MAX_COLUMNS {
            return Err(SqlError::new(
                SqlState::TooManyColumns,
                "sequence calls have too many operands",
            ));
        }
        let padding: u64 = rows.iter().map(|row| (width - row.len()) as u64).sum();
        self.memory.charge(NODE_BYTES * padding)?;
        rows.iter_mut().for_each(|row| row.resize(width, null.clone()));
        for _ in columns.len()..width {
            self.add_computed_column("operand", &null);
        }
        Ok(lists)
    }
}

fn nested_call_error() -> SqlError {
    unsupported("a sequence function in a subquery, condition or sort key")
}

fn has_nested_call(plan: &LogicalPlan) -> bool {
    let mut found = false;
    plan.for_each_expr(&mut |expr| found |= has_call(expr));
    plan.for_each_input(&mut |input| found |= has_nested_call(input));
    found
}
