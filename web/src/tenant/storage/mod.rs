//! Storage engines: each as a sheet with what it has in memory and on the disk, and what it costs beside what the
//! literature expects.

pub mod levels;
pub mod pages;
pub mod word;

use shardlab_view::prelude::*;

use crate::player::Player;
use crate::player::fact::Session;
use crate::tenant::Bench;
use crate::views::chart::tables;
use shardlab::labs::storage;
use shardlab::labs::storage::fact::{EngineFact, Shape, engine};

/// What storage engines bring to the page.
pub const BENCH: Bench = Bench {
    parties: Session::of::<storage::Process>,
    sheet: Some(sheet),
    courses: &["write-amplification", "space-amplification", "read-amplification"],
    until: &["stalled", "merged", "checkpointed", "flushed"],
    runs_on: true,
    first: "engine a: lsm levelled, 10000 keys, 8 workers, reads 50%",
    ..Bench::PLAIN
};

/// One engine.
fn sheet(player: Player, party: usize, small: bool) -> View {
    let fact = player.watch(move |session| {
        let at = session.of::<storage::Process>().iter().position(|it| *it == party)?;
        session.views::<storage::Process>().nth(at).and_then(engine)
    });
    view! {
        <section class="sheet engine" data-sheet="engine">
            {move || fact.with(|fact| fact.as_ref().map(|fact| one(fact, small)))}
        </section>
    }
}

fn one(fact: &EngineFact, small: bool) -> View {
    let (class, said) = word::state(fact);
    let drawing = match &fact.shape {
        Some(Shape::Lsm(lsm)) => levels::drawing(lsm, fact.log),
        Some(Shape::Btree(tree)) => pages::drawing(tree, fact.log),
        None => View::Empty,
    };
    let key = match &fact.shape {
        Some(Shape::Lsm(_)) => levels::KEY,
        Some(Shape::Btree(_)) => pages::KEY,
        None => &[],
    };
    let key = key.iter().map(|(class, word)| view! { <li class=*class>{*word}</li> });
    let lines = word::COSTS.iter().enumerate().map(|(at, (name, means))| {
        let (measured, expected) = word::cost(fact, at);
        view! { <tr><th scope="row" title=*means>{*name}</th><td>{measured}</td><td>{expected}</td></tr> }
    });
    view! {
        <h3>{word::title(fact)}</h3>
        <p class=format!("state {class}") data-role="engine-state">{said}</p>
        {drawing}
        {fact.versions.filter(|_| !small).map(|(kept, behind)| view! {
            <p data-role="engine-versions">{format!("Versions kept: {kept}. Writes above the watermark: {behind}.")}</p>
        })}
        {(!small).then(|| view! {
            <ul class="engine-key" aria-label="What the drawing shows">{key.collect_view()}</ul>
            {tables(Signal::from("Costs"), view! { <table class="metrics" data-role="engine-costs">
                <thead><tr><th scope="col">"Amplification"</th><th scope="col">"Measured"</th><th scope="col">"Rule of thumb"</th></tr></thead>
                <tbody>{lines.collect_view()}</tbody>
            </table> })}
        })}
    }
}

/// A line of a drawing: its name, how full something is, and that in words.
pub(crate) fn bar(at: u32, name: &str, (part, all): (u64, u64), class: &str, said: String) -> View {
    let width = word::of(part, all, WIDTH);
    view! {
        <text x="0" y=at + 13>{name.to_owned()}</text>
        <rect class="bed" x=LEFT y=at width=WIDTH height="18" rx="2"></rect>
        <rect class=class.to_owned() x=LEFT y=at width=width height="18" rx="2"></rect>
        <text class="said" x=LEFT + WIDTH + 6 y=at + 13>{said}</text>
    }
}

/// Where the bars of a drawing begin, how wide they are, and how wide all is.
pub(crate) const LEFT: u32 = 62;
/// How wide a full bar is.
pub(crate) const WIDTH: u32 = 220;
/// How wide a drawing is.
pub(crate) const ALL: u32 = 400;
