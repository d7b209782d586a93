//! Views of the distributed SQL lab: data distribution, editor, results, plans and per-shard
//! timing.

pub mod answer;
pub mod ask;
pub mod outcome;
pub mod plan;
pub mod rehearsal;
pub mod tables;

use leptos::prelude::*;
use shardlab_lab_sql::fact::SqlFact;
use shardlab_lab_sql::{Process, view_model};
use shardlab_layout::unit;
use shardlab_ui::lab::Bench;
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::Session;
use wasm_bindgen::JsCast;

pub const BENCH: Bench = Bench {
    parties: Session::of::<Process>,
    sheet: Some(|player, cluster, small| view! { <Sheet player cluster small /> }.into_any()),
    halted: Some(|player| view! { <Halted player /> }.into_any()),
    courses: &["query-time", "bytes-moved"],
    until: &["answered", "unanswered"],
    word: Some("SQL"),
    runs_on: true,
    first: "sql a: 4 shards",
    ..Bench::PLAIN
};

/// One gateway with its shards.
#[component]
fn Sheet(player: Player, cluster: usize, small: bool) -> impl IntoView {
    let fact = player.watch(move |session| view_model::cluster(session, cluster));
    let is_first = player.read(Session::of::<Process>).first() == Some(&cluster);
    let area = (is_first && !small).then(NodeRef::new);
    view! {
        <section class="sheet sql" data-sheet="sql" tabindex="-1">
            {move || fact.read().as_ref().map(|fact| head(player, cluster, fact))}
            {area.map(|area| view! { <ask::QueryForm player fact area /> })}
            <outcome::Statements player cluster area small />
        </section>
    }
}

/// Shown while the run is suspended before a slow statement, which a worker runs instead.
#[component]
fn Halted(player: Player) -> impl IntoView {
    let decide = move |is_wanted: bool| {
        // The button is about to be removed; keep keyboard focus nearby.
        let stage = document().get_element_by_id("stage");
        let _ = stage.map(|it| it.unchecked_into::<web_sys::HtmlElement>().focus());
        if is_wanted {
            player.insist();
            player.play_on();
        } else {
            player.undo();
        }
    };
    let panel = move || {
        player.text.track();
        untrack(|| rehearsal::panel(player, None, Callback::new(decide)))
    };
    let said = move || {
        let at = unit::moment(player.halted.get()?.0);
        Some(format!("A statement at {at} takes long, and the run waits before it"))
    };
    view! {
        <details class="halted" data-role="halted" open=true>
            <summary><span role="status">{said}</span></summary>
            {panel}
        </details>
    }
}

fn head(player: Player, cluster: usize, fact: &SqlFact) -> impl IntoView + use<> {
    let count = match fact.shards.len() / fact.replicas.max(1) as usize {
        1 => "1 shard".to_owned(),
        some => format!("{some} shards"),
    };
    let count = match fact.replicas {
        1 => count,
        some => format!("{count}, each on {some} nodes"),
    };
    let title = if fact.name.is_empty() { count } else { format!("{}: {count}", fact.name) };
    view! {
        <h3>{title}</h3>
        {tables::nodes(player, fact)}
        {tables::tables(player, cluster, fact)}
    }
}
