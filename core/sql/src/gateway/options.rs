//! What a session sets for itself: `SET scatter = off`, `SET join_strategy = broadcast`. ROLLBACK does not undo it.

use super::Gateway;
use super::change::Then;
use super::define::{chosen, done};
use super::job::State;
use crate::parse::ast::Name;
use crate::problem::{Outcome, Problem};
use crate::spread::{JoinStrategy, Rewrites};

/// What strict mode says to a statement that it refuses.
pub const SCATTERS: &str = "this would ask all shards, and scatter is off";

/// The options of a session.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Options {
    /// Strict mode: what would read from all shards is refused.
    strict: bool,
    pub(super) join: Option<JoinStrategy>,
    pub(super) rewrites: Rewrites,
}

impl Gateway {
    /// The options of the session whose statement is being done.
    pub(super) fn options(&self) -> Options {
        self.options.get(&self.session).copied().unwrap_or_default()
    }

    /// Forgets what sessions have set: they end when their gateway restarts.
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

    /// Whether a statement that begins reads from all shards. Changes of the schema have to, and do not count.
    pub(super) fn scatters(&self, state: &State) -> bool {
        let State::Read(read, then) = state else { return false };
        !matches!(then, Then::Index(..) | Then::Reshape(_))
            && read.schedule().scatters(self.settings.shards)
    }

    /// Refuses a scatter in strict mode, before any shard is asked.
    pub(super) fn allowed(&self, state: State) -> Outcome<State> {
        if self.options().strict && self.scatters(&state) {
            let hint = "name the shard key, create a GLOBAL index, or SET scatter = on";
            return Err(Problem::new(SCATTERS).hint(hint));
        }
        Ok(state)
    }
}
