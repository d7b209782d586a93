//! `now()` and the other functions that read the clock.
//!
//! They return 2026-01-01 00:00:00 UTC plus the gateway's wall clock at the start of the
//! transaction or statement. In a statement or view, the binder replaces them with literals.
//! Defaults and CHECK constraints are bound only once, so they take the time from the `Settings` of
//! each request.
//!
//! Invariant: a shard never reads its own clock, so its replicas compute the same rows.

use crate::Settings;
use crate::executor::{ColumnSlot, PhysicalExpr, SubPlan};
use crate::plan::{Expr, ExprRewriter};
use alloc::borrow::Cow;
use shardlab_base::Time;
use shardlab_sql_value::{SqlResult, Value};

const MICROS_PER_DAY: u64 = 86_400_000_000;
/// 2026-01-01, which is 9,497 days after 2000-01-01, the epoch of all timestamps.
const BASE_MICROS: u64 = 9_497 * MICROS_PER_DAY;
/// Keeps the timestamp in range under any clock fault.
const MAX_WALL_MICROS: u64 = 1_000_000 * MICROS_PER_DAY;

/// The column references that stand for the two clock readings in a [`StoredExpr`]. They have the
/// form of references to an enclosing query, which is unambiguous because there is none.
pub const CLOCK_SLOTS: [ColumnSlot; 2] =
    [ColumnSlot::Outer { depth: 0, offset: 0 }, ColumnSlot::Outer { depth: 0, offset: 1 }];

/// The start times of the transaction and the statement.
pub(crate) fn readings(settings: &Settings) -> [Value; 2] {
    [settings.txn_started_at, settings.statement_started_at].map(timestamp_at)
}

/// The TIMESTAMPTZ for a reading of the wall clock.
#[must_use]
pub fn timestamp_at(wall: Time) -> Value {
    Value::TimestampTz((BASE_MICROS + wall.0.min(MAX_WALL_MICROS)) as i64)
}

/// A compiled expression in the catalog: a column default or a CHECK constraint.
#[derive(Clone, Debug, PartialEq)]
pub struct StoredExpr {
    pub expr: PhysicalExpr,
    /// Whether `expr` may contain [`CLOCK_SLOTS`].
    reads_clock: bool,
}

impl StoredExpr {
    pub fn constant(value: Value) -> Self {
        Self { expr: Expr::Literal(value), reads_clock: false }
    }

    /// Wraps a compiled expression. If it reads the clock, it does so through two extra input
    /// columns, the first of which is at `clock_position`. Those become [`CLOCK_SLOTS`], so that
    /// they do not depend on the width of the table.
    pub(crate) fn new(mut expr: PhysicalExpr, clock_position: Option<usize>) -> SqlResult<Self> {
        if let Some(first) = clock_position {
            let slots = [first, first + 1].map(ColumnSlot::Local);
            expr = expr.rewrite(&mut Substitution {
                slots,
                replacements: CLOCK_SLOTS.map(Expr::Column),
            })?;
        }
        Ok(Self { expr, reads_clock: clock_position.is_some() })
    }

    /// The expression to evaluate in the current transaction.
    pub fn resolve(&self, settings: &Settings) -> SqlResult<Cow<'_, PhysicalExpr>> {
        if !self.reads_clock {
            return Ok(Cow::Borrowed(&self.expr));
        }
        let replacements = readings(settings).map(Expr::Literal);
        self.expr.rewrite(&mut Substitution { slots: CLOCK_SLOTS, replacements }).map(Cow::Owned)
    }
}

/// Replaces each of two column references with the corresponding expression.
struct Substitution {
    slots: [ColumnSlot; 2],
    replacements: [PhysicalExpr; 2],
}

impl ExprRewriter<ColumnSlot, SubPlan, ColumnSlot, SubPlan> for Substitution {
    fn column(&mut self, slot: &ColumnSlot) -> SqlResult<PhysicalExpr> {
        let index = self.slots.iter().position(|replaced| replaced == slot);
        Ok(index.map_or(Expr::Column(*slot), |index| self.replacements[index].clone()))
    }

    fn query(&mut self, query: &SubPlan) -> SqlResult<SubPlan> {
        Ok(query.clone())
    }
}
