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
/// 2026-01-01, counted from 2000-01-01 like every timestamp.
const BASE_MICROS: u64 = 9_497 * MICROS_PER_DAY;
/// Keeps the timestamp in range under any clock fault.
const MAX_WALL_MICROS: u64 = 1_000_000 * MICROS_PER_DAY;

/// Stand for the `readings` in a `StoredExpr`, which has no enclosing query.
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
    reads_clock: bool,
}

impl StoredExpr {
    pub fn constant(value: Value) -> Self {
        Self { expr: Expr::Literal(value), reads_clock: false }
    }

    /// `clock_position` is the first of the input columns that stand for the `readings`, if any.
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

struct Substitution {
    slots: [ColumnSlot; 2],
    replacements: [PhysicalExpr; 2],
}

impl ExprRewriter<ColumnSlot, SubPlan, ColumnSlot, SubPlan> for Substitution {
    fn column(&mut self, slot: &ColumnSlot) -> SqlResult<PhysicalExpr> {
        let pos = self.slots.iter().position(|it| it == slot);
        Ok(pos.map_or(Expr::Column(*slot), |pos| self.replacements[pos].clone()))
    }

    fn query(&mut self, query: &SubPlan) -> SqlResult<SubPlan> {
        Ok(query.clone())
    }
}
