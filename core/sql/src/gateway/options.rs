//! Session options, such as `SET scatter = off`. Unlike in PostgreSQL, ROLLBACK does not undo them.

use super::Gateway;
use super::change::Then;
use super::define::{chosen, done};
use super::job::State;
use crate::parse::ast::Name;
use crate::problem::{Outcome, Problem};
use crate::spread::{JoinStrategy, Rewrites};

pub const SCATTERS: &str = "this would ask all shards, and scatter is off";

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Options {
    /// Reject statements that read from all shards.
    strict: bool,
    pub(super) join: Option<JoinStrategy>,
    pub(super) rewrites: Rewrites,
}

impl Gateway {
    /// Returns the current session's options.
    pub(super) fn options(&self) -> Options {
        self.options.get(&self.session).copied().unwrap_or_default()
    }

    /// Clears all sessions' options, as on a gateway restart.
    pub fn reset_options(&mut self) {
        self.options.clear();
    }

    /// SET; without a value, RESET.
    pub(super) fn set(&mut self, name: &Name, value: Option<&Name>) -> Outcome<State> {
        let options = self.options.entry(self.session).or_default();
        let is_on =
            |usual| value.map_or(Ok(usual), |it| chosen(it, &[("on", true), ("off", false)]));
        chosen(
            name,
            &["scatter", "join_strategy", "semi_join", "eager_aggregate"].map(|it| (it, true)),
        )?;
        match name.text.as_str() {
            "scatter" => options.strict = !is_on(true)?,
            "semi_join" => options.rewrites.semi = is_on(false)?,
            "eager_aggregate" => options.rewrites.eager = is_on(false)?,
            _ => options.join = value.map_or(Ok(None), |it| chosen(it, &JoinStrategy::ALL))?,
        }
        Ok(done("SET"))
    }

    /// Whether a planned statement reads from all shards. DDL is exempt.
    pub(super) fn scatters(&self, state: &State) -> bool {
        let State::Read(read, then) = state else { return false };
        !matches!(then, Then::Index(..) | Then::Reshape(_))
            && read.schedule().scatters(self.settings.shards)
    }

    /// Rejects a scatter in strict mode before any request is sent.
    pub(super) fn allowed(&self, state: State) -> Outcome<State> {
        if self.options().strict && self.scatters(&state) {
            let hint = "name the shard key, create a GLOBAL index, or SET scatter = on";
            return Err(Problem::new(SCATTERS).hint(hint));
        }
        Ok(state)
    }
}
