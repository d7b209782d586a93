//! Draws the tail latency of a wide fan-out, for a scenario with `# closeup: hide all-rows`.
//!
//! A hundred shards have no room for their rows, and the lesson is about time anyway. Each query is
//! therefore one line, with a mark for each shard's reply and a bar as long as the slowest of them.
//! Late marks are rare, yet most lines have one: if 1 % of the replies are late, so are
//! 1 − 0.99¹⁰⁰ ≈ 63 % of the queries (Dean and Barroso, "The Tail at Scale").
//!
//! The times come from the run's journal. Every line has its place from the start, and is filled in
//! when the playhead passes the end of its query.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::SETUP_CLIENT;
use shardlab_lab_sql::view::inspect::journal::{Journal, ScriptedStatement};
use shardlab_layout::unit;
use shardlab_layout::wording::capitalize;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;
use shardlab_ui::widgets::transient_list::positional_list;

use super::waits::reads_of;

const MAX_QUERIES: usize = 16;
/// A reply is late if its round trip takes longer than this.
const LATE_MICROS: u64 = 50_000;
/// The wait that fills a bar.
const FULL_BAR_MICROS: u64 = 3 * LATE_MICROS;

/// One scattered query. Times are in microseconds.
#[derive(Clone, PartialEq)]
struct Query {
    ended_at: u64,
    /// The round trip of each request. An unanswered one counts until the end of the query.
    round_trips: Vec<u64>,
    /// Whether the playhead has passed `ended_at`.
    has_ended: bool,
}

impl Query {
    /// `None` if the statement never ends.
    fn of(journal: &Journal, statement: &ScriptedStatement) -> Option<Self> {
        let ended_at = statement.ended_at?;
        let round_trips = reads_of(journal, statement)
            .map(|read| read.answered_at.unwrap_or(ended_at) - read.sent_at);
        Some(Self { ended_at, round_trips: round_trips.collect(), has_ended: false })
    }

    fn slowest(&self) -> u64 {
        self.round_trips.iter().copied().max().unwrap_or(0)
    }
}

/// A run that is too long for a journal would seem to have no late replies, so its rows are drawn.
pub(super) fn picture(player: Player, cluster: usize) -> AnyView {
    let journal = player.watch_whole_run(move |session| Journal::of(session, cluster));
    let has_journal = Memo::new(move |_| journal.read().is_some());
    let choose = move || {
        if has_journal.get() {
            untrack(|| timing(player, journal))
        } else {
            untrack(|| super::rows_picture(player, cluster))
        }
    };
    choose.into_any()
}

/// The first scripted queries of the run, apart from its set-up.
fn first_queries(journal: &Journal) -> Vec<Query> {
    let statements = journal.statements.iter().filter(|statement| statement.client != SETUP_CLIENT);
    statements.filter_map(|statement| Query::of(journal, statement)).take(MAX_QUERIES).collect()
}

fn timing(player: Player, journal: Memo<Option<Journal>>) -> AnyView {
    let whole_run: Memo<Vec<Query>> =
        Memo::new(move |_| journal.read().as_ref().map_or_default(first_queries));
    let now = player.watch_sampled(|session| session.now().0);
    let queries = Memo::new(move |_| {
        unsubscribe_on_cleanup();
        let mut queries = whole_run.get();
        for query in &mut queries {
            query.has_ended = query.ended_at <= now.get();
        }
        queries
    });
    let lines = positional_list(
        move || queries.get(),
        |query: ReadSignal<Query>| (move || line(&query.read())).into_any(),
    );
    view! {
        <div class="rows-fan-out" data-role="fan-out">
            <div class="rows-fan-totals">{move || totals(player, &queries.read())}</div>
            {lines}
        </div>
    }
    .into_any()
}

/// The share of late replies above the marks, and that of late queries above the bars. They appear
/// only after the last query, because the shares of the first few are mostly chance.
fn totals(player: Player, queries: &[Query]) -> Vec<AnyView> {
    let is_complete = queries.iter().all(|query| query.has_ended);
    let counted = if is_complete { queries } else { &queries[..0] };
    let replies: Vec<_> = counted.iter().flat_map(|query| &query.round_trips).copied().collect();
    let waits: Vec<_> = counted.iter().map(Query::slowest).collect();
    vec![total(player, "replies", "database", &replies), total(player, "queries", "person", &waits)]
}

/// Without any `times`, this is only the title of a column.
fn total(player: Player, part: &str, pictogram: &'static str, times: &[u64]) -> AnyView {
    let late_count = times.iter().filter(|time| **time > LATE_MICROS).count();
    let (title, detail) = if times.is_empty() {
        (capitalize(part), format!("late after {}", unit::time(LATE_MICROS as f64)))
    } else {
        let count = unit::with_commas(times.len() as u64);
        let share = percentage(late_count, times.len());
        (format!("{share} late"), format!("{late_count} of {count} {part}"))
    };
    view! {
        <p data-pictogram=pictogram data-evidence=highlights_part(player, part)>
            <b>{title}</b><span>{detail}</span>
        </p>
    }
    .into_any()
}

/// A small share keeps one decimal, because rounding 0.5 % to 1 % would double it.
fn percentage(count: usize, total: usize) -> String {
    let percent = 100.0 * count as f64 / total as f64;
    let rounded = if percent < 10.0 { (percent * 10.0).round() / 10.0 } else { percent.round() };
    format!("{rounded}%")
}

fn line(query: &Query) -> AnyView {
    let mark = |round_trip: u64| {
        let is_late = query.has_ended && round_trip > LATE_MICROS;
        view! { <i class:rows-late=is_late></i> }
    };
    let marks: Vec<_> = query.round_trips.iter().copied().map(mark).collect();
    let wait = if query.has_ended { query.slowest() } else { 0 };
    let is_late = wait > LATE_MICROS;
    let share = wait.min(FULL_BAR_MICROS) as f64 / FULL_BAR_MICROS as f64;
    let label = query.has_ended.then(|| unit::time(wait as f64));
    view! {
        <div class="rows-fan-query" class:rows-ended=query.has_ended>
            <div class="rows-fan-replies">{marks}</div>
            <div class="rows-fan-wait" class:rows-late=is_late style=("--share", format!("{share:.3}"))>{label}</div>
        </div>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn only_small_shares_keep_a_decimal() {
        assert_eq!(percentage(1, 200), "0.5%");
        assert_eq!(percentage(16, 1_600), "1%");
        assert_eq!(percentage(10, 16), "63%");
    }
}
