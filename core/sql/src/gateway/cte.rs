//! WITH clauses on INSERT, UPDATE and DELETE.

use super::Gateway;
use super::job::JobState;
use crate::error::SqlResult;
use crate::parse::ast::Cte;

impl Gateway {
    /// Runs `begin` with the CTEs in scope.
    pub(super) fn with_ctes(
        &mut self,
        ctes: &[Cte],
        begin: impl FnOnce(&mut Self) -> SqlResult<JobState>,
    ) -> SqlResult<JobState> {
        self.catalog.statement_ctes = ctes.to_vec();
        let state = begin(self);
        self.catalog.statement_ctes.clear();
        state
    }
}
