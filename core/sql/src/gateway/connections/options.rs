//! Session options, such as `SET scatter = off`, which control how statements are planned and
//! routed. They are this engine's own, whereas `variables` holds PostgreSQL's settings. Unlike
//! those, they are not undone by ROLLBACK.

use super::session_commands::on_off;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_query::distributed_planner::{JoinStrategy, Rewrites};
use shardlab_sql_query::variables::OPTION_NAMES;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, parse_boolean};

/// The options of one session. Flags are named so that `false` is their default.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct SessionOptions {
    /// Reject statements that the routing analysis classifies as scatters.
    pub(crate) rejects_scatter: bool,
    /// Read from leaders even if the cluster allows stale reads from followers.
    pub(crate) leader_reads: bool,
    /// The join strategy that the session asks for; `None` leaves the choice to the planner.
    pub(crate) forced_join: Option<JoinStrategy>,
    /// The optional query rewrites that the planner applies.
    pub(crate) rewrites: Rewrites,
}

/// Returns the one of `choices` that `keyword` names, or an error that lists their keywords.
pub(crate) fn parse_choice<T: Copy>(
    keyword: &Ident,
    choices: &[T],
    keyword_of: fn(T) -> &'static str,
) -> SqlResult<T> {
    let chosen = choices.iter().copied().find(|choice| keyword_of(*choice) == keyword.text);
    chosen.ok_or_else(|| {
        let keywords: Vec<&str> = choices.iter().copied().map(keyword_of).collect();
        unrecognized_option(keyword, &keywords)
    })
}

/// Like PostgreSQL, accepts any spelling of a Boolean, such as `false` or `0` for `off`.
fn parse_on_off(keyword: &Ident) -> SqlResult<bool> {
    parse_boolean(&keyword.text).ok_or_else(|| unrecognized_option(keyword, &["on", "off"]))
}

fn unrecognized_option(keyword: &Ident, expected: &[&str]) -> SqlError {
    let message = format!("unrecognized option \"{}\"", keyword.text);
    SqlError::at(SqlState::InvalidParameterValue, keyword.span, message)
        .hint(format!("expected one of: {}", expected.join(", ")))
}

impl SessionOptions {
    /// The option's value as SHOW prints it; `None` if `name` is not an option.
    pub(crate) fn get(&self, name: &str) -> Option<&'static str> {
        Some(match name {
            "scatter" => on_off(!self.rejects_scatter),
            "follower_reads" => on_off(!self.leader_reads),
            "semi_join" => on_off(self.rewrites.semi_join),
            "eager_aggregate" => on_off(self.rewrites.eager_aggregate),
            "join_strategy" => JoinStrategy::setting_keyword(self.forced_join),
            _ => return None,
        })
    }

    /// Sets one of `OPTION_NAMES`; without a value, to its default.
    pub(crate) fn set(&mut self, name: &Ident, value: Option<&Ident>) -> SqlResult<()> {
        let parse_on_off_or = |default| value.map_or(Ok(default), parse_on_off);
        match name.text.as_str() {
            "scatter" => self.rejects_scatter = !parse_on_off_or(true)?,
            "follower_reads" => self.leader_reads = !parse_on_off_or(true)?,
            "semi_join" => self.rewrites.semi_join = parse_on_off_or(false)?,
            "eager_aggregate" => self.rewrites.eager_aggregate = parse_on_off_or(false)?,
            "join_strategy" => {
                self.forced_join = value.map_or(Ok(None), |keyword| {
                    parse_choice(keyword, &JoinStrategy::SETTINGS, JoinStrategy::setting_keyword)
                })?;
            }
            _ => return Err(unrecognized_option(name, &OPTION_NAMES)),
        }
        Ok(())
    }
}
