//! WITH clauses on INSERT, UPDATE and DELETE. While such a statement is planned, its CTEs are
//! stored in the gateway's working copy of the catalog, so that every part of it can refer to them.

use crate::gateway::Gateway;
use crate::gateway::state::JobState;
use shardlab_sql_syntax::ast::Cte;
use shardlab_sql_value::SqlResult;

impl Gateway {
    /// Runs `plan_statement` with the CTEs in scope.
    pub(crate) fn with_ctes(
        &mut self,
        ctes: &[Cte],
        plan_statement: impl FnOnce(&mut Self) -> SqlResult<JobState>,
    ) -> SqlResult<JobState> {
        self.catalog.statement_ctes = ctes.to_vec();
        let state = plan_statement(self);
        self.catalog.statement_ctes.clear();
        state
    }
}
