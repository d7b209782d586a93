//! Evaluates an expression for a whole batch of rows (see `batch`).
//!
//! Arithmetic and comparisons on primitive vectors run as plain loops over `i64`s. Those loops have
//! no overflow checks. Instead, each vector carries `max_abs`, a bound on its absolute values, and
//! the bound of the result is checked once. For example, if prices are at most 10^7 and quantities
//! at most 50, no product exceeds 5 × 10^8, so all of them fit. A constant is a vector of length
//! one.
//!
//! Where this fast path does not apply, it returns `None`, and the row-at-a-time evaluator takes
//! over. If the expression reads only one dictionary column, as `country LIKE 'n%'` may, that
//! evaluator runs once for each dictionary entry instead of once for each row.

use super::batch::{Batch, collect_columns, has_correlated_subquery};
use super::column_vector::{ColumnVector, PrimitiveType, PrimitiveVector, gather, is_null};
use super::{ColumnSlot, Executor, PhysicalExpr, SubPlan};
use crate::plan::{ChainStep, Expr, Function};
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Ordering;
use shardlab_sql_value::operator::{BinaryOp, Comparison};
use shardlab_sql_value::{SqlResult, Type, Value};

/// A call for a whole batch holds one vector for each argument, and only the long strings in those
/// are charged to the memory budget. A call with more arguments is therefore evaluated row by row.
const MAX_BATCH_ARGUMENTS: usize = 8;

// A predicate yields one of these bytes per row. They are ordered so that AND is the minimum, OR is
// the maximum, and NOT is the difference from `TRUE`.
pub(super) const FALSE: u8 = 0;
pub(super) const UNKNOWN: u8 = 1;
pub(super) const TRUE: u8 = 2;

/// Products with this many decimal places or more are left to the row-at-a-time path.
const PRODUCT_SCALE_LIMIT: u16 = 100;

/// Whether `expr` has one value for a whole batch, and takes no work to evaluate. A column of an
/// enclosing query is such a constant.
pub(super) fn is_constant(expr: &PhysicalExpr) -> bool {
    matches!(
        expr,
        Expr::Literal(_)
            | Expr::Column(ColumnSlot::Outer { .. })
            | Expr::ScalarSubquery(SubPlan::Materialized(_))
    )
}

pub(super) fn encode_truth(truth: Option<bool>) -> u8 {
    match truth {
        Some(true) => TRUE,
        Some(false) => FALSE,
        None => UNKNOWN,
    }
}

impl PrimitiveVector<'_> {
    /// The mask for reading `values[row & mask]`. For a constant it maps every row to 0, so that
    /// one loop without branches serves both constants and columns.
    fn index_mask(&self) -> usize {
        if self.values.len() == 1 { 0 } else { usize::MAX }
    }

    /// The number of decimal places; `None` unless the values are exact numbers.
    fn scale(&self) -> Option<u16> {
        match self.data_type {
            PrimitiveType::Integer => Some(0),
            PrimitiveType::Decimal(scale) => Some(scale),
            _ => None,
        }
    }

    /// Raises the decimal scale to `other`'s if lower. `None` on overflow or unsupported types.
    fn align_scale(&mut self, other: &PrimitiveVector<'_>) -> Option<()> {
        if self.data_type == other.data_type {
            // Floats cannot be added or compared as `i64`s.
            return (self.data_type != PrimitiveType::Real).then_some(());
        }
        let (scale, other_scale) = (self.scale()?, other.scale()?);
        if scale <= other_scale {
            let factor = 10_i64.checked_pow((other_scale - scale).into())?;
            let max_abs = self.max_abs.checked_mul(factor as u64)?;
            if i64::try_from(max_abs).is_err() {
                return None;
            }
            self.max_abs = max_abs;
            self.values.to_mut().iter_mut().for_each(|raw| *raw = raw.wrapping_mul(factor));
            self.data_type = PrimitiveType::Decimal(other_scale);
        }
        Some(())
    }

    /// Adds, subtracts or multiplies; `None` if overflow is possible.
    fn apply_arithmetic(
        mut self,
        op: BinaryOp,
        mut other: PrimitiveVector<'_>,
    ) -> Option<PrimitiveVector<'static>> {
        let product_scale = self.scale()? + other.scale()?;
        let (data_type, max_abs) = match op {
            BinaryOp::Multiply if product_scale < PRODUCT_SCALE_LIMIT => {
                let is_integer = self.data_type == PrimitiveType::Integer
                    && other.data_type == PrimitiveType::Integer;
                let data_type =
                    if is_integer { self.data_type } else { PrimitiveType::Decimal(product_scale) };
                (data_type, self.max_abs.checked_mul(other.max_abs)?)
            }
            BinaryOp::Add | BinaryOp::Subtract => {
                self.align_scale(&other)?;
                other.align_scale(&self)?;
                (self.data_type, self.max_abs.checked_add(other.max_abs)?)
            }
            _ => return None,
        };
        // If the bound fits, none of the wrapping operations below can actually wrap.
        if i64::try_from(max_abs).is_err() {
            return None;
        }
        let (lhs, lhs_mask) = (&self.values[..], self.index_mask());
        let (rhs, rhs_mask) = (&other.values[..], other.index_mask());
        let row_count = lhs.len().max(rhs.len());
        let mut values = vec![0; row_count];
        let out = &mut values[..];
        if op == BinaryOp::Multiply {
            for pos in 0..row_count {
                out[pos] = lhs[pos & lhs_mask].wrapping_mul(rhs[pos & rhs_mask]);
            }
        } else {
            let sign = if op == BinaryOp::Add { 1 } else { -1 };
            for pos in 0..row_count {
                out[pos] = lhs[pos & lhs_mask].wrapping_add(rhs[pos & rhs_mask].wrapping_mul(sign));
            }
        }
        // A vector without NULLs has an empty null mask.
        let len = self.nulls.len().max(other.nulls.len());
        let nulls = (0..len).map(|pos| is_null(&self.nulls, pos) || is_null(&other.nulls, pos));
        Some(PrimitiveVector { data_type, max_abs, values: values.into(), nulls: nulls.collect() })
    }

    /// The truth of `self op other` for each of `len` rows; `None` if the types do not allow it.
    fn compare(
        mut self,
        op: Comparison,
        mut other: PrimitiveVector<'_>,
        len: usize,
    ) -> Option<Vec<u8>> {
        other.align_scale(&self)?;
        self.align_scale(&other)?;
        let holds = |order| encode_truth(Some(op.holds(order)));
        // Indexed without branching by `(left >= right) + (left > right)`.
        let truth_by_ordering =
            [holds(Ordering::Less), holds(Ordering::Equal), holds(Ordering::Greater)];
        let (lhs, lhs_mask) = (&self.values[..], self.index_mask());
        let (rhs, rhs_mask) = (&other.values[..], other.index_mask());
        let mut truths = vec![UNKNOWN; len];
        let out = &mut truths[..];
        // Comparing a column with a constant is the most common case, and gets a loop of its own.
        if rhs_mask == 0 && lhs.len() == len {
            let constant = rhs[0];
            for pos in 0..len {
                out[pos] = truth_by_ordering
                    [usize::from(lhs[pos] >= constant) + usize::from(lhs[pos] > constant)];
            }
        } else {
            for pos in 0..len {
                let (left, right) = (lhs[pos & lhs_mask], rhs[pos & rhs_mask]);
                out[pos] =
                    truth_by_ordering[usize::from(left >= right) + usize::from(left > right)];
            }
        }
        for nulls in [&self.nulls, &other.nulls] {
            for (truth, _) in out.iter_mut().zip(nulls.iter()).filter(|(_, is_null)| **is_null) {
                *truth = UNKNOWN;
            }
        }
        Some(truths)
    }
}

/// Replaces each truth value by its minimum with `other`'s for AND, or the maximum for OR.
fn combine_truths(truths: &mut [u8], other: &[u8], is_and: bool) {
    for (truth, other) in truths.iter_mut().zip(other) {
        *truth = if is_and { (*truth).min(*other) } else { (*truth).max(*other) };
    }
}

fn not(truths: Vec<u8>) -> Vec<u8> {
    truths.into_iter().map(|truth| TRUE - truth).collect()
}

fn not_if(negated: bool, truths: Vec<u8>) -> Vec<u8> {
    if negated { not(truths) } else { truths }
}

/// What a fallback to the row-at-a-time evaluator has produced one result for.
enum Visited {
    Rows,
    /// The entries of a dictionary. `codes` holds the index of each row's entry.
    DictionaryEntries {
        codes: Vec<u32>,
    },
}

impl Executor<'_> {
    /// The value of `expr` for each row of the batch.
    pub(super) fn evaluate_vector<'b>(
        &self,
        expr: &PhysicalExpr,
        batch: &'b Batch<'_>,
    ) -> SqlResult<ColumnVector<'b>> {
        let vector = self.compute_vector(expr, batch)?;
        self.charge_decoded_strings(&vector)?;
        Ok(vector)
    }

    /// Uses the fastest method that applies to `expr`, and the row-at-a-time evaluator at worst.
    fn compute_vector<'b>(
        &self,
        expr: &PhysicalExpr,
        batch: &'b Batch<'_>,
    ) -> SqlResult<ColumnVector<'b>> {
        if let Expr::Column(ColumnSlot::Local(pos)) = expr {
            return Ok(batch.column(*pos));
        }
        // A constant comes back with a single value, but the caller needs one for each row.
        if let Some(primitives) =
            self.evaluate_primitive(expr, batch).filter(|vector| vector.values.len() == batch.len)
        {
            return Ok(ColumnVector::Primitive(primitives));
        }
        if let Expr::Call(function, args) = expr
            && !matches!(function, Function::Coalesce | Function::Sequence(_))
            && args.len() <= MAX_BATCH_ARGUMENTS
            && !args.iter().all(is_constant)
            && !batch.reads_small_dictionary(expr)
        {
            return self.call_for_batch(*function, args, batch);
        }
        let mut values = Vec::new();
        let visited = self.for_each_input_row(expr, batch, &mut |row| {
            values.push(self.evaluate(expr, row)?);
            Ok(())
        })?;
        let vector = ColumnVector::from_values(values);
        let Visited::DictionaryEntries { codes } = visited else { return Ok(vector) };
        // Expand the results from one per dictionary entry to one per row. The selection borrows
        // from the local `vector`, so it is copied into `owned`.
        let mut owned = ColumnVector::default();
        owned.append(&vector.select(Some(&codes)));
        Ok(owned)
    }

    /// Evaluates each argument for the whole batch, and then calls the function once for each row.
    /// This would be wrong for a function such as COALESCE, which may skip some of its arguments.
    fn call_for_batch(
        &self,
        function: Function,
        args: &[PhysicalExpr],
        batch: &Batch<'_>,
    ) -> SqlResult<ColumnVector<'static>> {
        let (mut arguments, mut varying) = (vec![Value::Null; args.len()], Vec::new());
        for (position, arg) in args.iter().enumerate() {
            if is_constant(arg) {
                arguments[position] = self.evaluate(arg, &[])?;
            } else {
                varying.push((position, self.evaluate_vector(arg, batch)?));
            }
        }
        let mut results = Vec::with_capacity(batch.len);
        for row in 0..batch.len {
            for (position, vector) in &varying {
                arguments[*position] = vector.value(row);
            }
            results.push(self.apply_function(function, &arguments)?);
        }
        Ok(ColumnVector::from_values(results))
    }

    pub(super) fn evaluate_vectors<'b>(
        &self,
        exprs: &mut dyn Iterator<Item = &PhysicalExpr>,
        batch: &'b Batch<'_>,
    ) -> SqlResult<Vec<ColumnVector<'b>>> {
        let mut vectors = Vec::new();
        for expr in exprs {
            vectors.push(self.evaluate_vector(expr, batch)?);
        }
        Ok(vectors)
    }

    /// Visits the inputs on which `expr` must be evaluated, which are usually the batch's rows.
    ///
    /// If `expr` reads only one column with a small dictionary, its entries suffice. An `expr` that
    /// reads no column is treated as reading a dictionary with one entry. Neither shortcut applies
    /// to a correlated subquery, which must run only for the rows that are really in the batch.
    ///
    /// Sharing a result between rows would be wrong for a volatile call, such as `random()`. None
    /// arrives here: the planner keeps those at the gateway, which has no tables and so no batches.
    fn for_each_input_row(
        &self,
        expr: &PhysicalExpr,
        batch: &Batch<'_>,
        visit: &mut dyn FnMut(&[Value]) -> SqlResult<()>,
    ) -> SqlResult<Visited> {
        let mut columns = Vec::new();
        collect_columns(expr, &mut columns);
        let mut row = vec![Value::Null; batch.width()];
        match columns[..] {
            _ if has_correlated_subquery(expr) => {}
            [] => {
                visit(&row)?;
                return Ok(Visited::DictionaryEntries { codes: vec![0; batch.len] });
            }
            [column] => {
                if let Some(dictionary) = batch.column(column).small_dictionary() {
                    for value in dictionary.entries {
                        row[column] = value.clone();
                        visit(&row)?;
                    }
                    return Ok(Visited::DictionaryEntries { codes: dictionary.codes.to_vec() });
                }
            }
            _ => {}
        }
        batch.for_each_row(&columns, &mut |_, row| visit(row))?;
        Ok(Visited::Rows)
    }

    /// The fast path for values stored as `i64`s. Never fails or counts against the work limit.
    fn evaluate_primitive<'b>(
        &self,
        expr: &PhysicalExpr,
        batch: &'b Batch<'_>,
    ) -> Option<PrimitiveVector<'b>> {
        let (first, rest, max_allowed_abs) = match expr {
            Expr::Column(ColumnSlot::Local(pos)) => return batch.primitives(*pos),
            _ if is_constant(expr) => {
                let value = self.evaluate(expr, &[]).ok().filter(|value| !value.is_null())?;
                return PrimitiveVector::from_values(&[value]);
            }
            Expr::Chain { first, rest } => (first, rest, u64::MAX),
            // Every intermediate result of the operator chain must fit the target integer type.
            Expr::Coerce(operand, data_type) if !self.dialect.is_sqlite() => {
                match (&**operand, data_type) {
                    (Expr::Chain { first, rest }, Type::SmallInt) => (first, rest, i16::MAX as u64),
                    (Expr::Chain { first, rest }, Type::Integer) => (first, rest, i32::MAX as u64),
                    _ => return None,
                }
            }
            _ => return None,
        };
        let mut primitives = self.evaluate_primitive(first, batch)?;
        for ChainStep { op, operand } in rest {
            primitives = primitives
                .apply_arithmetic(*op, self.evaluate_primitive(operand, batch)?)
                .filter(|result| result.max_abs <= max_allowed_abs)?;
        }
        Some(primitives)
    }

    fn compare_primitive(
        &self,
        left: &PhysicalExpr,
        op: Comparison,
        right: &PhysicalExpr,
        batch: &Batch<'_>,
    ) -> Option<Vec<u8>> {
        let right = self.evaluate_primitive(right, batch)?;
        self.evaluate_primitive(left, batch)?.compare(op, right, batch.len)
    }

    /// The truth of `expr` for each row of the batch.
    pub(super) fn evaluate_predicate_batch(
        &self,
        expr: &PhysicalExpr,
        batch: &Batch<'_>,
    ) -> SqlResult<Vec<u8>> {
        let vectorized = match expr {
            // This evaluates every term for every row, so it excludes correlated subqueries, which
            // must run only for the rows that earlier terms leave undecided.
            Expr::And(terms) | Expr::Or(terms) if !has_correlated_subquery(expr) => {
                let is_and = matches!(expr, Expr::And(_));
                let mut truths = vec![encode_truth(Some(is_and)); batch.len];
                for term in terms {
                    combine_truths(
                        &mut truths,
                        &self.evaluate_predicate_batch(term, batch)?,
                        is_and,
                    );
                }
                Some(truths)
            }
            Expr::Not(operand) => Some(not(self.evaluate_predicate_batch(operand, batch)?)),
            Expr::Compare(op, operands) => {
                let (left, right) = &**operands;
                self.compare_primitive(left, *op, right, batch)
            }
            Expr::Between { operands, negated } => {
                let (value, lower, upper) = &**operands;
                let low = self.compare_primitive(value, Comparison::GreaterEqual, lower, batch);
                let high = self.compare_primitive(value, Comparison::LessEqual, upper, batch);
                low.zip(high).map(|(mut low, high)| {
                    combine_truths(&mut low, &high, /* is_and */ true);
                    not_if(*negated, low)
                })
            }
            Expr::InSubquery { operand, query: SubPlan::Materialized(stage), negated } => {
                self.in_stage_output(operand, *stage, batch)?.map(|truths| not_if(*negated, truths))
            }
            Expr::In { operand, list, negated } => {
                self.in_literal_list(operand, list, batch)?.map(|truths| not_if(*negated, truths))
            }
            Expr::Like(operands, options) if !options.case_insensitive => match &**operands {
                (text, pattern, None) => self
                    .like_constant(text, pattern, batch)
                    .map(|truths| not_if(options.negated, truths)),
                _ => None,
            },
            _ => None,
        };
        if let Some(truths) = vectorized {
            return Ok(truths);
        }
        let mut truths = Vec::new();
        let visited = self.for_each_input_row(expr, batch, &mut |row| {
            truths.push(encode_truth(self.evaluate_predicate(expr, row)?));
            Ok(())
        })?;
        Ok(match visited {
            Visited::Rows => truths,
            Visited::DictionaryEntries { codes } => gather(&truths, Some(&codes)).into_owned(),
        })
    }
}
