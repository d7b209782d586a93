//! Recent statements and their execution details.

use leptos::either::Either;
use leptos::html;
use leptos::prelude::*;
use shardlab_lab_sql::cost::Share;
use shardlab_lab_sql::show::{Fate, LaneFact, StatementFact};
use shardlab_lab_sql::view_model::{self, StatementSummary};
use shardlab_layout::unit;
use shardlab_ui::export;
use shardlab_ui::player::Player;

use super::answer::ResultTable;
use super::ask;
use super::plan::{CostTable, Plans};

const LISTED: usize = 8;

/// The recent statements, and the details of the selected or newest one.
#[component]
pub(crate) fn Statements(
    player: Player,
    cluster: usize,
    /// The query editor, if this sheet has one.
    area: Option<NodeRef<html::Textarea>>,
    small: bool,
) -> impl IntoView {
    let all = player.watch(move |session| view_model::statements(session, cluster));
    // The clicked statement and the newest one at that time: a newer statement cancels the selection.
    let clicked = RwSignal::new(None::<[u32; 2]>);
    let selected = Memo::new(move |_| {
        let (clicked, all) = (clicked.get(), all.read());
        let newest = all.last()?;
        Some(all.iter().find(|it| clicked == Some([it.seq, newest.seq])).unwrap_or(newest).seq)
    });
    let statement = player.watch(move |session| view_model::statement(session, selected.get()?));
    let list = move || {
        let (all, selected) = (all.get(), selected.get());
        let newest = all.last().map_or(0, |it| it.seq);
        let listed = all.iter().rev().take(if player.playing.get() { LISTED } else { all.len() });
        listed.map(|it| line(clicked, newest, it, Some(it.seq) == selected)).collect_view()
    };
    view! {
        {(!small).then(|| view! {
            <p class="state waiting" hidden=move || player.until.read().is_none()>"No answer yet: what is below is earlier"</p>
            <SchemaChange player cluster />
            <ol class="sql-list" reversed=true aria-label="Statements, the newest first" data-role="sql-list">{list}</ol>
        })}
        <Show when=move || statement.read().is_some()>
            <StatementDetails player statement area small />
        </Show>
    }
}

/// Query costs before and after the latest schema change.
#[component]
fn SchemaChange(player: Player, cluster: usize) -> impl IntoView {
    let change = player.watch(move |session| view_model::schema_change(session, cluster));
    let title = Signal::derive(move || {
        format!("Before and after: {}", change.read().as_ref().map_or("", |it| &it.text))
    });
    let rows = Signal::derive(move || change.get().map(|it| it.queries).unwrap_or_default());
    view! { <Show when=move || change.read().is_some()><CostTable title rows /></Show> }
}

fn class(fate: Fate) -> &'static str {
    match fate {
        Fate::Answered => "good",
        Fate::Refused | Fate::Partial => "waiting",
        Fate::Unanswered => "fault",
    }
}

fn line(
    chosen: RwSignal<Option<[u32; 2]>>,
    newest: u32,
    fact: &StatementSummary,
    is_shown: bool,
) -> impl IntoView + use<> {
    let event = fact.seq;
    let choose = move |_| chosen.set(Some([event, newest]));
    let word = match fact.fate {
        Fate::Answered => "",
        Fate::Refused => "refused, ",
        Fate::Partial => "partial, ",
        Fate::Unanswered => "failed, ",
    };
    let took = format!("{word}{}", unit::time(fact.latency.0 as f64));
    view! {
        <li>
            <button type="button" class="link" aria-pressed=is_shown.to_string() on:click=choose>
                <b>{fact.client.clone()}</b><code>{fact.text.clone()}</code><span class=class(fact.fate)>{took}</span>
            </button>
        </li>
    }
}

#[component]
fn StatementDetails(
    player: Player,
    statement: Memo<Option<StatementFact>>,
    area: Option<NodeRef<html::Textarea>>,
    small: bool,
) -> impl IntoView {
    view! {
        <div class="sql-one" data-role="sql-one">
            {small.then(|| view! { <code>{move || statement.read().as_ref().map(|it| it.text.clone())}</code> })}
            {move || statement.read().as_ref().map(status)}
            <Show when=move || !small && statement.read().as_ref().is_some_and(|it| !it.columns.is_empty())>
                <ResultTable player statement />
            </Show>
            {(!small).then_some(move || statement.read().as_ref().map(|it| actions(player, it, area)))}
            {move || statement.read().as_ref().filter(|it| !it.shards.is_empty()).map(|it| lanes(&it.shards))}
            <Show when=move || !small && statement.read().as_ref().is_some_and(|it| !it.plan.is_empty())>
                <Plans player statement />
            </Show>
        </div>
    }
}

fn status(fact: &StatementFact) -> impl IntoView + use<> {
    if fact.fate == Fate::Refused {
        return Either::Left(view! { <pre class="sql-wrong">{fact.said.clone()}</pre> });
    }
    let preposition = if fact.fate == Fate::Unanswered { "after" } else { "in" };
    let latency = unit::time(fact.took.0 as f64);
    let straggler = straggler(&fact.shards).unwrap_or_default();
    let text = format!("{} {preposition} {latency}{straggler}", fact.said);
    Either::Right(
        view! { <p class=format!("state {}", class(fact.fate)) data-role="sql-said">{text}</p> },
    )
}

fn actions(
    player: Player,
    fact: &StatementFact,
    area: Option<NodeRef<html::Textarea>>,
) -> impl IntoView + use<> {
    let (seq, text) = (fact.event.0, fact.text.clone());
    let export_csv = move |_| {
        if let Some(csv) = player.read(|session| view_model::result_csv(session, seq)) {
            export::file("answer.csv", "text/csv", &csv);
        }
    };
    view! {
        <div class="button-row">
            {area.map(|area| view! {
                <button type="button" class="button small" data-role="sql-edit" on:click=move |_| ask::write(area, &text)>"Edit statement"</button>
            })}
            {(fact.rows > 0).then(|| view! { <button type="button" class="button small" on:click=export_csv>"Export CSV"</button> })}
        </div>
    }
}

/// The shard that all others waited for, if it took at least twice as long as any of them.
fn straggler(shards: &[LaneFact]) -> Option<String> {
    let asked = shards.iter().filter(|lane| !lane.is_silent);
    let took = |lane: &LaneFact| lane.share.map_or(0, |share| share.took.0);
    let slowest = asked.clone().find(|lane| lane.is_slowest)?;
    let next = asked.filter(|lane| !lane.is_slowest).map(took).max().filter(|next| *next > 0)?;
    let time = unit::time(next as f64);
    let words = || format!("; {} was the slowest, the next took {time}", slowest.name);
    (took(slowest) >= 2 * next).then(words)
}

fn share(share: &Share) -> String {
    let (rows, bytes) = (unit::count(share.rows as f64), unit::bytes(share.bytes as f64));
    format!("{} read, {rows} moved ({bytes})", unit::rows(share.work))
}

/// A latency bar for each shard.
fn lanes(shards: &[LaneFact]) -> impl IntoView + use<> {
    let longest = shards.iter().filter_map(|lane| lane.share).map(|it| it.took.0).max();
    let longest = longest.unwrap_or(0).max(1);
    let lane = |lane: &LaneFact| {
        let Some(did) = lane.share else {
            return Either::Left(
                view! { <li class="idle"><b>{lane.name.clone()}</b><span>"not asked"</span></li> },
            );
        };
        let width = format!("{}%", (did.took.0 * 100 / longest).max(1));
        let time = unit::time(did.took.0 as f64);
        let (class, said) = match (lane.is_silent, lane.is_slowest) {
            (true, _) => ("fault", format!("silent for {time}")),
            (false, true) => ("slowest", format!("{time}, the slowest; {}", share(&did))),
            (false, false) => ("done", format!("{time}; {}", share(&did))),
        };
        let said = match lane.hedged {
            None => said,
            Some(false) => format!("{said}; asked twice, the first answered first"),
            Some(true) => format!("{said}; asked twice, the second answered first"),
        };
        Either::Right(
            view! { <li class=class><b>{lane.name.clone()}</b><i><i style:width=width></i></i><span>{said}</span></li> },
        )
    };
    // Labels that list several nodes need a wider column.
    let letters = shards.iter().map(|lane| lane.name.len()).max().unwrap_or(0);
    let name_width = (letters > 3).then(|| format!("{}ch", letters + 1));
    view! { <ul class="sql-lanes" style=("--names", name_width) aria-label="Shards" data-role="sql-lanes">{shards.iter().map(lane).collect_view()}</ul> }
}
