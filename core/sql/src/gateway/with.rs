//! WITH clauses on INSERT, UPDATE and DELETE.

use super::Gateway;
use super::job::State;
use crate::parse::ast::Named;
use crate::problem::Outcome;

impl Gateway {
    /// Runs `begin` with the CTEs in scope.
    pub(super) fn with(
        &mut self,
        with: &[Named],
        begin: impl FnOnce(&mut Self) -> Outcome<State>,
    ) -> Outcome<State> {
        self.catalog.with = with.to_vec();
        let state = begin(self);
        self.catalog.with.clear();
        state
    }
}
