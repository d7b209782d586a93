//! Suspends an expression at a sequence function, which may need a round trip.
//!
//! The evaluator cannot wait for a message, and performing all calls in advance would consume
//! numbers in branches of CASE or COALESCE that are never taken. So evaluation stops at the first
//! call without a result. The gateway performs that call, and evaluates the expression again from
//! the start, with the results so far.
//!
//! For example, `nextval('s') + nextval('s')` takes three passes. The first stops at the left call.
//! The second replays its result and stops at the right call, and the third returns the sum.

use super::{Executor, PhysicalExpr};
use alloc::{format, vec::Vec};
use shardlab_sql_syntax::SequenceFunction;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlResult, Value};

/// The state of one pass over an expression.
#[derive(Clone, Debug, Default)]
pub(super) struct Replay {
    /// The results still to be returned, last first.
    results: Vec<Value>,
    /// The call at which this pass ran out of results.
    suspended_at: Option<Evaluation>,
}

/// The outcome of one pass over an expression.
#[derive(Clone, Debug)]
pub enum Evaluation {
    Done(Value),
    /// The caller must perform this call with these arguments, and then resume.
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
        match self.meter.sequence_calls.take().suspended_at {
            // `value` is then the error that unwound the evaluation.
            Some(call) => Ok(call),
            None => value.map(Evaluation::Done),
        }
    }

    /// Returns the next recorded result, or else records the call and fails. Under `resume`, the
    /// error only stops the evaluation. Anywhere else it reaches the user, as nobody can resume.
    pub(super) fn call_sequence(
        &self,
        function: SequenceFunction,
        args: &[PhysicalExpr],
        row: &[Value],
    ) -> SqlResult<Value> {
        let args = args.iter().map(|arg| self.evaluate(arg, row)).collect::<SqlResult<_>>()?;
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
