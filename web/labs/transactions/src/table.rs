//! A table of what each step returned in each of the scenario's databases.
//!
//! All databases run the same steps, so a table row shows where their isolation levels differ: one
//! returns a value where another blocks or fails. The crate root defines the terms.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_transactions::view::explain::explain_reads;
use shardlab_lab_transactions::view::inspect::{AlignedStepView, DatabaseView, align_steps};
use shardlab_lab_transactions::view::view_model;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::chart::Tables;

use super::labels::{self, StyledText};

/// A read shows which version it saw for at most this many of the database rows that it read.
const MAX_READ_EXPLANATIONS: usize = 4;

#[component]
pub(crate) fn StepTable(player: Player) -> impl IntoView {
    let databases = player.watch(view_model::databases);
    let headers = move || {
        let names =
            databases.with(|databases| databases.iter().map(column_title).collect::<Vec<_>>());
        names.into_iter().map(|name| view! { <th scope="col">{name}</th> }).collect_view()
    };
    let rows = move || {
        databases.with(|databases| {
            align_steps(databases)
                .iter()
                .map(|aligned_step| row(player, databases, aligned_step))
                .collect_view()
        })
    };
    let verdicts = move || {
        databases.with(|databases| {
            let cell = |db: &DatabaseView| {
                let StyledText { class, text: label } = labels::verdict(db);
                let contention = labels::contention_summary(db);
                view! { <td class=class>{label}<small>{contention}</small></td> }
            };
            databases.iter().map(cell).collect_view()
        })
    };
    view! {
        <section class="sheet interleaving" data-sheet="steps">
            <Tables title="Step by step">
                <table class="metrics" data-role="interleaving">
                    <thead>
                        <tr><th scope="col">"Step"</th>{headers}</tr>
                        <tr data-role="level-verdicts"><th scope="row">"Verdict"</th>{verdicts}</tr>
                    </thead>
                    <tbody>{rows}</tbody>
                </table>
            </Tables>
        </section>
    }
}

fn column_title(db: &DatabaseView) -> String {
    let level = db.isolation.level;
    if db.name.is_empty() { level.to_owned() } else { db.name.clone() }
}

/// Clicking a result seeks to that step.
fn row(
    player: Player,
    databases: &[DatabaseView],
    aligned_step: &AlignedStepView,
) -> impl IntoView + use<> {
    // Each cell holds the step's index in one database, or `None` if it did not run there.
    let cells = aligned_step.step_indexes.iter().zip(databases).map(|(index, db)| {
        let Some(index) = *index else { return Either::Left(view! { <td></td> }) };
        let step = &db.steps[index];
        let StyledText { class, text: label } = labels::step_result(step);
        let (time_micros, event_seq) = (step.at.0, step.seq);
        let seek = move |_| {
            player.pause();
            player.seek(time_micros);
            player.selection.set(vec![SelectedItem::Event(event_seq)]);
        };
        let conflict = step.conflict.text.as_ref().map(|conflict| {
            view! {
                <div><small>{conflict.to_string()}</small></div>
            }
        });
        let source = |text: String| {
            view! {
                <small class="source" data-role="source">{text}</small>
            }
        };
        let sources = explain_reads(db, index)
            .into_iter()
            .take(MAX_READ_EXPLANATIONS)
            .map(source)
            .collect_view();
        Either::Right(view! {
            <td class=class>
                <button type="button" class="link" on:click=seek>{label}</button>
                {sources}
                {conflict}
            </td>
        })
    });
    view! {
        <tr data-role="step">
            <th scope="row">
                <b>{aligned_step.session.to_string()}</b>" "<code>{aligned_step.step.text()}</code>
            </th>
            {cells.collect_view()}
        </tr>
    }
}
