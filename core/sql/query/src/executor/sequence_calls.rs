//! Suspends an expression at a sequence function, which may need a round trip.
//!
//! The gateway performs the call and evaluates the expression again with the results so far, so
//! CASE and COALESCE stay lazy.

use super::{Executor, PhysicalExpr};
use alloc::{format, vec::Vec};
use shardlab_sql_syntax::SequenceFunction;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlResult, Value};

#[derive(Clone, Debug, Default)]
pub(super) struct Replay {
    /// The results still to be returned, last first.
    results: Vec<Value>,
    suspended_at: Option<Evaluation>,
}

#[derive(Clone, Debug)]
pub enum Evaluation {
    Done(Value),
    Call(SequenceFunction, Vec<Value>),
}

impl Executor<'_> {
    /// Evaluates `expr` up to its first sequence call beyond those that returned `results`.
    pub fn resume(
        &self,
        expr: &PhysicalExpr,
        row: &[Value],
        results: &[Value],
    ) -> SqlResult<Evaluation> {
        self.meter.sequence_calls.borrow_mut().results = results.iter().rev().cloned().collect();
        let value = self.evaluate(expr, row);
        self.meter.sequence_calls.take().suspended_at.map_or(value.map(Evaluation::Done), Ok)
    }

    pub(super) fn call_sequence(
        &self,
        function: SequenceFunction,
        args: &[PhysicalExpr],
        row: &[Value],
    ) -> SqlResult<Value> {
        let args = args.iter().map(|it| self.evaluate(it, row)).collect::<SqlResult<_>>()?;
        let mut replay = self.meter.sequence_calls.borrow_mut();
        replay.results.pop().ok_or_else(|| {
            replay.suspended_at = Some(Evaluation::Call(function, args));
            unsupported(format!(
                "{}() outside a default or the outermost select list, VALUES or SET",
                function.name()
            ))
        })
    }
}
