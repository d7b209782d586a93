//! Session options, such as `SET scatter = off`. Unlike in PostgreSQL, ROLLBACK does not undo them.

use super::Gateway;
use super::ddl::{command_complete, parse_choice};
use super::read::QueryExecution;
use super::state::JobState;
use crate::SqlState;
use crate::distributed_planner::{JoinStrategy, Rewrites};
use crate::error::{SqlError, SqlResult};
use crate::parse::ast::Ident;

pub const SCATTER_DISABLED_MESSAGE: &str =
    "statement would read from all shards, but scatter is off";

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SessionOptions {
    /// Reject statements that read from all shards.
    pub(super) rejects_scatter: bool,
    /// Read from leaders even if the cluster allows stale reads from followers.
    pub(super) leader_reads: bool,
    pub(super) forced_join: Option<JoinStrategy>,
    /// The optional query rewrites that the planner applies.
    pub(super) rewrites: Rewrites,
}

impl Gateway {
    /// SET; without a value, RESET.
    pub(super) fn set_option(
        &mut self,
        name: &Ident,
        value: Option<&Ident>,
    ) -> SqlResult<JobState> {
        let options = &mut self.session.options;
        let parse_on_off_or = |default| {
            value.map_or(Ok(default), |it| parse_choice(it, &[("on", true), ("off", false)]))
        };
        // Rejects unknown option names; the parsed value is unused.
        parse_choice(
            name,
            &["scatter", "join_strategy", "semi_join", "eager_aggregate", "follower_reads"]
                .map(|it| (it, true)),
        )?;
        match name.text.as_str() {
            "scatter" => options.rejects_scatter = !parse_on_off_or(true)?,
            "follower_reads" => options.leader_reads = !parse_on_off_or(true)?,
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

    /// Enforces `SET scatter = off` before any request is sent. Returns whether the plan scatters.
    pub(super) fn check_scatter(&self, read: &QueryExecution) -> SqlResult<bool> {
        let scatters = read.distributed_plan().scatters(self.settings.shards);
        if scatters && self.session.options.rejects_scatter {
            let hint = "filter on the shard key, create a GLOBAL index, or SET scatter = on";
            return Err(SqlError::new(
                SqlState::ProhibitedSqlStatementAttempted,
                SCATTER_DISABLED_MESSAGE,
            )
            .hint(hint));
        }
        Ok(scatters)
    }
}
