//! SQL over shards: where rows lie, a field for a statement, and what became of the last ones: the answer, the plan with
//! what each step moved, and the time of each shard.

pub mod answer;
pub mod ask;
pub mod outcome;
pub mod plan;
pub mod rehearsal;
pub mod tables;

use shardlab_view::prelude::*;
use wasm_bindgen::JsCast;

use crate::layout::unit;
use crate::player::Player;
use crate::player::fact::Session;
use crate::tenant::Bench;
use shardlab::labs::sql;
use shardlab::labs::sql::fact::{SqlFact, sql as fact_of};

/// What sharded SQL brings to the page.
pub const BENCH: Bench = Bench {
    parties: Session::of::<sql::Process>,
    sheet: Some(sheet),
    halted: Some(halted),
    courses: &["query-time", "bytes-moved"],
    until: &["answered", "unanswered"],
    word: Some("SQL"),
    runs_on: true,
    first: "sql a: 4 shards",
    ..Bench::PLAIN
};

/// One gateway with its shards.
fn sheet(player: Player, party: usize, small: bool) -> View {
    let place =
        move |session: &Session| session.of::<sql::Process>().iter().position(|it| *it == party);
    let is_first = player.read(place) == Some(0);
    let fact = player.watch(move |session| {
        session.views::<sql::Process>().nth(place(session)?).and_then(fact_of)
    });
    let area = (is_first && !small).then(NodeRef::new);
    view! {
        <section class="sheet sql" data-sheet="sql" tabindex="-1">
            {move || fact.with(|fact| fact.as_ref().map(|fact| head(player, fact)))}
            {area.map(|area| ask::field(player, fact, area))}
            {outcome::outcomes(outcome::Desk { player, area }, fact, small)}
        </section>
    }
}

/// The run waits before a statement that takes long: a worker runs the text instead.
fn halted(player: Player) -> View {
    let decide = move |is_wanted: bool| {
        // The button goes, and the keyboard stays near.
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
        untrack(|| rehearsal::panel(player, None, decide.into()))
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

/// Its name, what is off, and where rows lie.
fn head(player: Player, fact: &SqlFact) -> View {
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
        {tables::tables(player, fact)}
    }
}
