//! Finds the end of a scenario's set-up, which playback skips.

use shardlab_runtime::scenario::{Statement, When};
use shardlab_runtime::session::{Session, Time};

/// The time of the first statement that does more than create and fill tables.
#[must_use]
pub fn end(session: &Session) -> Time {
    let start = |statement: &Statement| {
        let (from, to) = statement.span;
        let source = session.text().get(from as usize..to as usize)?;
        match statement.when {
            When::Start => source.contains("workload").then_some(Time::ZERO),
            When::At(at) => (!is_setup(source)).then_some(at),
            When::Every { from, .. } => Some(from),
            When::On { .. } => None,
        }
    };
    session.scenario().statements.iter().filter_map(start).min().unwrap_or_default()
}

fn is_setup(source: &str) -> bool {
    let Some((command, sql)) = source.split_once('"') else { return false };
    let mut verbs = sql
        .split(';')
        .filter_map(|it| it.split(|c: char| !c.is_alphabetic()).find(|word| !word.is_empty()));
    command.trim_end().ends_with("run")
        && verbs.all(|verb| matches!(verb.to_lowercase().as_str(), "create" | "insert"))
}
