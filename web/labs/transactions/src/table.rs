//! The result of each step of one interleaving, in all databases side by side.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_transactions::explain::sources;
use shardlab_lab_transactions::fact::{DatabaseFact, LineFact, side_by_side};
use shardlab_lab_transactions::view_model;
use shardlab_ui::player::{Chosen, Player};
use shardlab_ui::views::chart::Tables;

use super::word;

/// The number of rows for which a read shows the version it saw.
const SOURCES_MAX: usize = 4;

#[component]
pub(crate) fn StepTable(player: Player) -> impl IntoView {
    let all = player.watch(view_model::databases);
    let head = move || {
        let names = all.with(|all| all.iter().map(head).collect::<Vec<_>>());
        names.into_iter().map(|name| view! { <th scope="col">{name}</th> }).collect_view()
    };
    let lines = move || {
        all.with(|all| side_by_side(all).iter().map(|line| row(player, all, line)).collect_view())
    };
    let found = move || {
        all.with(|all| {
            let cell = |fact: &DatabaseFact| {
                let (class, said) = word::verdict(fact);
                let price = word::price(fact);
                view! { <td class=class>{said}<small>{price}</small></td> }
            };
            all.iter().map(cell).collect_view()
        })
    };
    view! {
        <section class="sheet interleaving" data-sheet="steps">
            <Tables title="Step by step">
                <table class="metrics" data-role="interleaving">
                    <thead>
                        <tr><th scope="col">"Step"</th>{head}</tr>
                        <tr data-role="found"><th scope="row">"All in all"</th>{found}</tr>
                    </thead>
                    <tbody>{lines}</tbody>
                </table>
            </Tables>
        </section>
    }
}

fn head(fact: &DatabaseFact) -> String {
    let (_, level) = fact.rules;
    if fact.name.is_empty() { level.to_owned() } else { fact.name.clone() }
}

/// Clicking a result seeks to that step.
fn row(player: Player, all: &[DatabaseFact], line: &LineFact) -> impl IntoView + use<> {
    let cells = line.cells.iter().zip(all).map(|(place, fact)| {
        let Some(place) = *place else { return Either::Left(view! { <td></td> }) };
        let step = &fact.steps[place];
        let ((class, said), at, seq) = (word::came(step), step.at.0, step.seq);
        let go = move |_| {
            player.pause();
            player.seek(at);
            player.chosen.set(vec![Chosen::Event(seq)]);
        };
        let met = step.met.text.as_ref().map(|met| view! { <div><small>{met.to_string()}</small></div> });
        let source = |words: String| view! { <small class="source" data-role="source">{words}</small> };
        let sources = sources(fact, place).into_iter().take(SOURCES_MAX).map(source).collect_view();
        Either::Right(view! { <td class=class><button type="button" class="link" on:click=go>{said}</button>{sources}{met}</td> })
    });
    view! {
        <tr data-role="step">
            <th scope="row"><b>{line.session.to_string()}</b>" "<code>{line.step.text()}</code></th>
            {cells.collect_view()}
        </tr>
    }
}
