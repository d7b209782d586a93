//! WITH before INSERT, UPDATE and DELETE: whatever such a statement asks may name these queries.

use super::Gateway;
use super::job::State;
use crate::parse::ast::Named;
use crate::problem::Outcome;

impl Gateway {
    /// Begins a change that has such queries.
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
