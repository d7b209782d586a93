//! Draws several clients at once, for a scenario with a comment such as `# closeup: crowd ann bob`.
//!
//! The picture normally follows one statement, so shards that serve other clients look idle. While
//! that statement belongs to the crowd, a list of all its members replaces the statement and the
//! result. Each member also stands on the link of the shard that it has asked, so a hot spot is
//! visible as a queue.

use std::collections::BTreeSet;

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{
    CloseupView, ShardTraffic, closeup_view, person_color,
};
use shardlab_lab_sql::view::inspect::journal::Journal;
use shardlab_layout::unit;
use shardlab_layout::wording::capitalize;
use shardlab_ui::closeup::CloseupOptions;
use shardlab_ui::player::Player;
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;

use super::Closeup;
use super::grid::hue;

/// Each member costs a scan of the recent events.
const MAX_VISITORS: usize = 6;
/// The latency of a full bar, unless somebody waited longer. A fixed scale lets beats be compared.
const FULL_BAR_MICROS: i64 = 350_000;

/// A member of the crowd, with its latest statement.
#[derive(Clone, PartialEq)]
pub(super) struct Visitor {
    name: String,
    /// The statement's first quoted text, or else all of it.
    subject: String,
    color: Option<usize>,
    asked_shards: BTreeSet<usize>,
    /// `None` while the statement is running.
    latency_micros: Option<i64>,
    /// The start of the statement; `None` if the run is too long for a journal.
    started_at: Option<u64>,
}

impl Visitor {
    /// Whether the visitor had its answer before `moment`.
    fn has_left_by(&self, moment: u64) -> bool {
        let period = self.started_at.zip(self.latency_micros);
        period.is_some_and(|(start, latency)| start + latency.unsigned_abs() < moment)
    }
}

/// The members that have begun a statement. Empty while the picture follows somebody else.
pub(super) fn watch(
    player: Player,
    cluster: usize,
    followed: Memo<CloseupView>,
) -> Memo<Vec<Visitor>> {
    let journal = player.watch_whole_run(move |session| {
        if members(&player.text.read()).is_empty() { None } else { Journal::of(session, cluster) }
    });
    Memo::new(move |_| {
        unsubscribe_on_cleanup();
        let members = members(&player.text.read());
        let client = followed.read().statement.as_ref().map(|current| current.client.clone());
        if !client.is_some_and(|client| members.contains(&client)) {
            return Vec::new();
        }
        player.track_sampled();
        let journal = journal.read();
        player.read(|session| {
            let now = session.now().0;
            let visitors = members.iter().filter_map(|client| {
                let latency = session.metric("query-time", Some(client.as_str()));
                let model = closeup_view(session, cluster, Some(client.as_str()))?;
                let mut statements = journal.iter().flat_map(|journal| &journal.statements);
                let current =
                    statements.rfind(|own| own.client == *client && own.started_at <= now);
                let started_at = current.map(|statement| statement.started_at);
                visitor(&model, latency.map(|latency| latency.millionths), started_at)
            });
            visitors.collect::<Vec<_>>()
        })
    })
}

fn members(scenario: &str) -> Vec<String> {
    let crowd = CloseupOptions::parse(scenario).crowd;
    crowd.into_iter().take(MAX_VISITORS).map(str::to_owned).collect()
}

fn visitor(
    model: &CloseupView,
    last_latency_micros: Option<i64>,
    started_at: Option<u64>,
) -> Option<Visitor> {
    let statement = model.statement.as_ref()?;
    let subject = statement.text.split('\'').nth(1).unwrap_or(&statement.text);
    Some(Visitor {
        name: capitalize(&statement.client),
        subject: subject.to_owned(),
        color: model.name_colors.get(subject).copied(),
        asked_shards: statement.asked_shards.clone(),
        latency_micros: last_latency_micros.filter(|_| statement.answer.is_some()),
        started_at,
    })
}

/// Replaces the traffic of the followed statement with that of the whole crowd.
pub(super) fn merge(model: &mut CloseupView, visitors: &[Visitor]) {
    if visitors.is_empty() {
        return;
    }
    for shard in &mut model.shards {
        let callers = visitors.iter().filter(|visitor| visitor.asked_shards.contains(&shard.id));
        let names: Vec<_> = callers.map(|visitor| visitor.name.as_str()).collect();
        shard.traffic = ShardTraffic {
            status: (!names.is_empty()).then(|| names.join(", ")),
            flights: std::mem::take(&mut shard.traffic.flights),
            ..ShardTraffic::default()
        };
    }
    if let Some(statement) = &mut model.statement {
        let asked = visitors.iter().flat_map(|visitor| &visitor.asked_shards);
        statement.asked_shards = asked.copied().collect();
        statement.routes.clear();
    }
}

/// The visitors that have asked `shard`, side by side; `None` if there are none. A visitor that left
/// before the latest one came has delayed nobody, and is omitted.
pub(super) fn queue(visitors: &[Visitor], shard: usize) -> Option<AnyView> {
    let latest_start = visitors.iter().filter_map(|visitor| visitor.started_at).max().unwrap_or(0);
    let callers = visitors.iter().filter(|visitor| {
        visitor.asked_shards.contains(&shard) && !visitor.has_left_by(latest_start)
    });
    let figure = |visitor: &Visitor| {
        view! { <span data-pictogram="person" style=("--hue", hue(person_color(&visitor.name)))>{visitor.name.clone()}</span> }.into_any()
    };
    let figures: Vec<_> = callers.map(figure).collect();
    (!figures.is_empty()).then(|| view! { <div class="rows-queue">{figures}</div> }.into_any())
}

/// Lists each visitor with its request, and with a bar as long as its wait.
pub(super) fn card(closeup: Closeup, visitors: &[Visitor]) -> AnyView {
    let latencies = visitors.iter().filter_map(|visitor| visitor.latency_micros);
    let full_bar_micros = latencies.fold(FULL_BAR_MICROS, i64::max);
    let lines: Vec<_> =
        visitors.iter().map(|visitor| line(closeup.player, visitor, full_bar_micros)).collect();
    view! {
        <div class="rows-crowd" role="group" aria-label="Visitors" data-evidence=closeup.highlights("crowd")>
            {lines}
        </div>
    }
    .into_any()
}

/// The bar grows while the visitor waits.
fn line(player: Player, visitor: &Visitor, full_bar_micros: i64) -> AnyView {
    let latency = visitor.latency_micros.map(|micros| micros as f64);
    let started_at = visitor.started_at;
    let share = move || {
        unsubscribe_on_cleanup();
        let waited = latency.unwrap_or_else(|| {
            started_at.map_or(0, |start| player.render_time().saturating_sub(start)) as f64
        });
        format!("{:.3}", (waited / full_bar_micros as f64).min(1.0))
    };
    view! {
        <div class="rows-visitor" data-pictogram="person"
            style=("--pictogram-color", hue(person_color(&visitor.name)))
            style=("--hue", hue(visitor.color)) style=("--share", share)>
            <span>{visitor.name.clone()}" "<b>{visitor.subject.clone()}"?"</b></span>
            <span>{latency.map_or_else(|| "waiting…".to_owned(), unit::time)}</span>
            <i></i>
        </div>
    }
    .into_any()
}
