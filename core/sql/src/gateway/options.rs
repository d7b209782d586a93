//! Session options, such as `SET scatter = off`. Unlike in PostgreSQL, ROLLBACK does not undo them.

use super::Gateway;
use super::ddl::{command_complete, parse_choice};
use super::dml::Continuation;
use super::job::JobState;
use crate::SqlState;
use crate::distributed_planner::{JoinStrategy, Rewrites};
use crate::error::{SqlError, SqlResult};
use crate::parse::ast::Ident;

pub const SCATTER_DISABLED_MESSAGE: &str =
    "statement would read from all shards, but scatter is off";

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SessionOptions {
    /// Reject statements that read from all shards.
    rejects_scatter: bool,
    pub(super) forced_join: Option<JoinStrategy>,
    /// The optional query rewrites that the planner applies.
    pub(super) rewrites: Rewrites,
}

impl Gateway {
    /// Returns the current session's options.
    pub(super) fn current_options(&self) -> SessionOptions {
        self.options_by_session.get(&self.session).copied().unwrap_or_default()
    }

    /// Clears all sessions' options, as on a gateway restart.
    pub fn reset_options(&mut self) {
        self.options_by_session.clear();
    }

    /// SET; without a value, RESET.
    pub(super) fn set_option(
        &mut self,
        name: &Ident,
        value: Option<&Ident>,
    ) -> SqlResult<JobState> {
        let options = self.options_by_session.entry(self.session).or_default();
        let parse_on_off_or = |default| {
            value.map_or(Ok(default), |it| parse_choice(it, &[("on", true), ("off", false)]))
        };
        // Rejects unknown option names; the parsed value is unused.
        parse_choice(
            name,
            &["scatter", "join_strategy", "semi_join", "eager_aggregate"].map(|it| (it, true)),
        )?;
        match name.text.as_str() {
            "scatter" => options.rejects_scatter = !parse_on_off_or(true)?,
            "semi_join" => options.rewrites.semi_join = parse_on_off_or(false)?,
            "eager_aggregate" => options.rewrites.eager_aggregate = parse_on_off_or(false)?,
            // `join_strategy`
            _ => {
                options.forced_join =
                    value.map_or(Ok(None), |it| parse_choice(it, &JoinStrategy::ALL))?;
            }
        }
        Ok(command_complete("SET"))
    }

    /// Whether a planned statement reads from all shards. DDL is exempt.
    pub(super) fn scatters(&self, state: &JobState) -> bool {
        let JobState::Read(read, continuation) = state else { return false };
        !matches!(continuation, Continuation::CreateIndex { .. } | Continuation::AlterTable(_))
            && read.distributed_plan().scatters(self.settings.shards)
    }

    /// Enforces `SET scatter = off` before any request is sent.
    pub(super) fn check_scatter(&self, state: JobState) -> SqlResult<JobState> {
        if self.current_options().rejects_scatter && self.scatters(&state) {
            let hint = "filter on the shard key, create a GLOBAL index, or SET scatter = on";
            return Err(SqlError::new(
                SqlState::ProhibitedSqlStatementAttempted,
                SCATTER_DISABLED_MESSAGE,
            )
            .hint(hint));
        }
        Ok(state)
    }
}
