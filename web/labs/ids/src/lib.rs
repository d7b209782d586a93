//! Views of the ID generation lab.

pub mod reader;

use leptos::prelude::*;
use shardlab_lab_ids as ids;
use shardlab_lab_ids::view_model::{self, IdsFact};
use shardlab_layout::point::{fixed, short};
use shardlab_layout::unit;
use shardlab_ui::lab::{Bench, Panel};
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::Session;

pub const BENCH: Bench = Bench {
    parties: Session::of::<ids::Process>,
    sheet: Some(|player, cluster, small| {
        view! { <Generators player=player cluster=cluster small=small /> }.into_any()
    }),
    tools: &[Panel {
        name: "ids",
        title: "What is this id?",
        open: false,
        view: |player, _| view! { <reader::Ids player=player /> }.into_any(),
    }],
    first: "ids a: snowflake, 3 nodes, 1000/s each, 10000 ids",
    ..Bench::PLAIN
};

/// One group of ID generators: its counters, its index leaves and each node's latest ID.
#[component]
fn Generators(player: Player, cluster: usize, small: bool) -> impl IntoView {
    let fact = player.watch(move |session| view_model::generators(session, cluster));
    let of = move |part: fn(&IdsFact) -> String| {
        move || fact.with(|fact| fact.as_ref().map(part).unwrap_or_default())
    };
    let last = Memo::new(move |_| {
        fact.read().iter().flat_map(|fact| &fact.last).take(LAST_SHOWN).cloned().collect()
    });
    view! {
        <section class="sheet" data-sheet="ids">
            <h3>{of(title)}</h3>
            <p class="quiet">{of(counts)}</p>
            <svg class="leaves" viewBox="0 0 400 100" preserveAspectRatio="none" role="img" aria-label=of(index)>
                <path d=of(bars) />
            </svg>
            {(!small)
                .then(|| view! {
                    <p class="quiet">{of(index)}</p>
                    {latest(last)}
                })}
        </section>
    }
}

const LAST_SHOWN: usize = 8;

fn latest(last: Memo<Vec<(String, String)>>) -> impl IntoView {
    view! {
        <ul class="latest">
            {move || {
                let rows = last.get().into_iter();
                rows.map(|(node, id)| view! { <li><span>{node}</span><code>{id}</code></li> }).collect_view()
            }}
        </ul>
    }
}

fn title(fact: &IdsFact) -> String {
    if fact.name.is_empty() {
        fact.kind.to_owned()
    } else {
        format!("{}: {}", fact.name, fact.kind)
    }
}

fn counts(fact: &IdsFact) -> String {
    let mut text = format!("{} ids", unit::grouped(fact.made));
    for (count, word) in [
        (fact.collisions, "made twice"),
        (fact.out_of_order, "out of order"),
        (fact.refused, "refused"),
        (fact.waits, "waited"),
    ] {
        if count > 0 {
            text.push_str(&format!(", {} {word}", unit::grouped(count)));
        }
    }
    text
}

fn index(fact: &IdsFact) -> String {
    format!(
        "{} leaves of {} entries, {} splits; a thousand new ids touch {} leaves",
        unit::grouped(fact.leaf_count),
        fact.page,
        unit::grouped(fact.splits),
        unit::digits(fact.touched as f64 / 1e6)
    )
}

/// An SVG path with one bar per index leaf; its height is the fill factor.
fn bars(fact: &IdsFact) -> String {
    let width = 400.0 / fact.leaves.len().max(1) as f64;
    let mut path = String::new();
    for (at, fill) in fact.leaves.iter().enumerate() {
        let (x, high) = (at as f64 * width, f64::from(*fill) / 10.0);
        let (x, high, wide) = (short(x), short(high), fixed(width * 0.86, 2));
        path.push_str(&format!("M{x} 100v-{high}h{wide}v{high}z"));
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leaves_are_drawn_from_edge_to_edge_as_high_as_they_are_full() {
        let fact = IdsFact {
            name: "a".to_owned(),
            kind: "ulid",
            party: 0,
            made: 1_500,
            collisions: 2,
            out_of_order: 0,
            refused: 0,
            waits: 0,
            last: Vec::new(),
            page: 100,
            leaves: vec![1_000, 500],
            leaf_count: 2,
            splits: 1,
            touched: 11_000_000,
        };
        assert_eq!(bars(&fact), "M0 100v-100h172v100zM200 100v-50h172v50z");
        assert_eq!(counts(&fact), "1,500 ids, 2 made twice");
        assert_eq!(title(&fact), "a: ulid");
    }
}
