//! Binds the key lists of the statements that the gateway generates to check foreign keys.
//!
//! Such a statement asks whether `(a, b)` is one of possibly thousands of keys. An IN list would
//! need an expression for each value, so the keys are passed as plain values and become a hash set.

use super::Binder;
use crate::executor::{KeyInterner, evaluate_constant};
use crate::optimizer::compile_scalar;
use crate::plan::{Expr, PlanExpr};
use alloc::vec::Vec;
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlResult, Value};

impl Binder<'_> {
    /// `keys` holds the keys one after another, each with one value for each operand. The values
    /// are coerced as if each were compared with its operand.
    pub(super) fn bind_key_list(
        &self,
        mut operands: Vec<PlanExpr>,
        keys: &[Value],
        span: Span,
    ) -> SqlResult<PlanExpr> {
        let (mut coerced_keys, mut coerced) = (KeyInterner::default(), Vec::new());
        for key in keys.chunks(operands.len()) {
            coerced.clear();
            for (operand, value) in operands.iter_mut().zip(key) {
                let mut literal = Expr::Literal(value.clone());
                self.coerce_comparison(operand, &mut literal, span)?;
                coerced.push(match literal {
                    Expr::Literal(value) => value,
                    cast => {
                        evaluate_constant(&compile_scalar(&cast, &[])?, self.dialect, &self.memory)?
                    }
                });
            }
            coerced_keys.intern(&coerced);
        }
        Ok(Expr::InKeys(operands, coerced_keys.into()))
    }
}
