//! Refuses the statements whose plan would evaluate a volatile function too often.
//!
//! The binder implements some features by copying an expression or a plan. Copies of a volatile
//! call disagree: `ROLLUP (g)` over `WHERE random() < 0.5` would take one sample for the groups and
//! another for their total. A plan cannot share a result between operators, but the user can, by
//! moving the call into a WITH query, which runs only once (see `cte`).
//!
//! No check is needed where PostgreSQL makes copies too, as for the operand of BETWEEN.

use super::{Binder, SubstatementMode};
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::error::{Span, unsupported};

impl Binder<'_> {
    /// Reports that a volatile call in `context` would be copied. EXPLAIN is exempt, because it
    /// inlines volatile CTEs, and would otherwise refuse queries that run correctly.
    pub(super) fn reject_volatile_copy(&self, context: &str, span: Span) -> SqlResult<()> {
        if self.catalog.substatements.mode == SubstatementMode::Explain {
            return Ok(());
        }
        Err(unsupported(format_args!("a volatile function in {context}"))
            .with_span(span)
            .hint("compute the volatile values in a WITH query"))
    }
}
