//! WITH clauses on INSERT, UPDATE and DELETE. While such a statement is planned, its CTEs are
//! stored in the gateway's working copy of the catalog, so that every part of it can refer to them.

use crate::gateway::SessionContext;
use crate::gateway::state::JobState;
use shardlab_sql_syntax::ast::Cte;
use shardlab_sql_value::SqlResult;

impl SessionContext<'_> {
    /// Runs `plan_statement` with the CTEs in scope.
    pub(crate) fn with_ctes(
        &mut self,
        ctes: &[Cte],
        plan_statement: impl FnOnce(&mut Self) -> SqlResult<JobState>,
    ) -> SqlResult<JobState> {
        self.gateway.catalog.statement_ctes = ctes.to_vec();
        let state = plan_statement(self);
        self.gateway.catalog.statement_ctes.clear();
        state
    }
}
