//! A chart in the gateway's card of how long the current query has waited for each shard.
//!
//! The rows show whom a query asks, but not where its time goes. With `# closeup: load latency`,
//! each request is therefore a bar on a common time axis, which grows until its reply arrives. The
//! bar of the whole query lies below them, and cannot end before the longest one does.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::SETUP_CLIENT;
use shardlab_lab_sql::view::inspect::journal::{
    Exchange, ExchangeKind, Journal, ScriptedStatement,
};
use shardlab_layout::unit;
use shardlab_ui::closeup::CloseupOptions;
use shardlab_ui::player::Player;
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;

use super::{Closeup, roles};

/// The axis has at least this length, so that a prompt query has short bars.
const MIN_AXIS_MICROS: u64 = 150_000;

/// The time for which one request or one query has been waiting, in microseconds.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Wait {
    /// Counted from the start of the query.
    start: u64,
    length: u64,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum State {
    Waiting,
    Answered,
    /// The query ended without this reply.
    Abandoned,
}

impl Wait {
    fn of_query(statement: &ScriptedStatement, now: u64) -> Self {
        let ended_at = statement.ended_at.filter(|at| *at <= now);
        let state = if ended_at.is_some() { State::Answered } else { State::Waiting };
        let length = ended_at.unwrap_or(now).saturating_sub(statement.started_at);
        Self { start: 0, length, state }
    }

    fn of_read(statement: &ScriptedStatement, read: &Exchange, now: u64) -> Self {
        let ended_at = statement.ended_at.filter(|at| *at <= now);
        let until = ended_at.unwrap_or(now);
        let answered_at = read.answered_at.filter(|at| *at <= until);
        let state = if answered_at.is_some() {
            State::Answered
        } else if ended_at.is_some() {
            State::Abandoned
        } else {
            State::Waiting
        };
        let length = answered_at.unwrap_or(until).saturating_sub(read.sent_at);
        Self { start: read.sent_at - statement.started_at, length, state }
    }
}

/// The read requests that the gateway sends for `statement`.
pub(super) fn reads_of<'j>(
    journal: &'j Journal,
    statement: &'j ScriptedStatement,
) -> impl Iterator<Item = &'j Exchange> {
    let period = statement.started_at..statement.ended_at.unwrap_or(u64::MAX);
    journal
        .exchanges_of(ExchangeKind::Read)
        .filter(move |read| read.client == statement.client && period.contains(&read.sent_at))
}

fn is_shown(player: Player) -> bool {
    let text = player.text.read();
    let options = CloseupOptions::parse(&text);
    options.load_parts.contains(&"latency")
}

/// Empty unless the scenario asks for the chart, and its run is short enough for a journal.
pub(super) fn chart(closeup: Closeup, cluster: usize) -> AnyView {
    let player = closeup.player;
    let journal =
        player.watch_whole_run(
            move |session| {
                if is_shown(player) { Journal::of(session, cluster) } else { None }
            },
        );
    let draw = move || {
        unsubscribe_on_cleanup();
        journal.with(|journal| journal.as_ref().map(|journal| lines(closeup, journal)))
    };
    draw.into_any()
}

/// A line for each shard, and one for the whole query.
fn lines(closeup: Closeup, journal: &Journal) -> AnyView {
    let now = closeup.player.render_time();
    let (model, text) = (closeup.model.read(), closeup.player.text.read());
    let queries = || journal.statements.iter().filter(|query| query.client != SETUP_CLIENT);
    // All queries of a run share one scale, so that their bars can be compared.
    let lengths = queries().map(|query| Wait::of_query(query, journal.end).length);
    let axis = lengths.fold(MIN_AXIS_MICROS, u64::max);
    let client = model.statement.as_ref().map(|statement| statement.client.as_str());
    let current =
        queries().rfind(|query| Some(query.client.as_str()) == client && query.started_at <= now);
    let wait_for = |shard: usize| {
        let query = current?;
        let read = reads_of(journal, query)
            .filter(|read| read.shard == shard && read.sent_at <= now)
            .last()?;
        Some(Wait::of_read(query, read, now))
    };
    let mut lines = Vec::new();
    for shard in &model.shards {
        let title = roles::shard_title(&text, &model, shard.id);
        lines.push(line(title, wait_for(shard.id), axis));
    }
    lines.push(line("Query".to_owned(), current.map(|query| Wait::of_query(query, now)), axis));
    let is_highlighted = closeup.highlights("waits");
    view! { <div class="rows-waits" data-evidence=is_highlighted>{lines}</div> }.into_any()
}

fn line(title: String, wait: Option<Wait>, axis: u64) -> AnyView {
    let share = |micros: u64| format!("{:.3}", micros.min(axis) as f64 / axis as f64);
    let bar = wait.map(|Wait { start, length, state }| {
        let time = format!("{} ms", unit::with_commas((length + 500) / 1_000));
        let (name, label) = match state {
            State::Waiting => ("waiting", format!("{time} …")),
            State::Answered => ("answered", time),
            State::Abandoned => ("abandoned", "no reply".to_owned()),
        };
        view! { <span data-wait=name style=("--start", share(start)) style=("--share", share(length))>{label}</span> }
    });
    view! { <div><span>{title}</span>{bar}</div> }.into_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn a_wait_grows_until_its_reply_or_the_end_of_the_query() {
        let query =
            ScriptedStatement { started_at: 100, ended_at: Some(400), ..Default::default() };
        let wait = |answered_at, now| {
            Wait::of_read(
                &query,
                &Exchange { sent_at: 130, answered_at, ..Default::default() },
                now,
            )
        };
        assert_eq!(wait(Some(150), 140), Wait { start: 30, length: 10, state: State::Waiting });
        assert_eq!(wait(Some(150), 900), Wait { start: 30, length: 20, state: State::Answered });
        assert_eq!(wait(Some(500), 900), Wait { start: 30, length: 270, state: State::Abandoned });
    }
}
