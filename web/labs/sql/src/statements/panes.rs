//! The pictures of the selected statement: one for each run of a what-if or each cluster, side by side.

use leptos::prelude::*;
use serde::Serialize;
use shardlab_lab_sql::Process;
use shardlab_lab_sql::view::inspect::closeup::{Commit, Execution};
use shardlab_lab_sql::view::profile::{self, Profile, StatementId, StatementProfile};
use shardlab_lab_sql::view::view_model;
use shardlab_layout::unit;
use shardlab_ui::player::session::{Session, WhatIf};
use shardlab_ui::widgets::transient_list::positional_list;

use super::Statements;
use crate::closeup;

/// More pictures would be too narrow to read.
const MAX_PANES: usize = 2;

/// The statement in one run or cluster.
#[derive(Clone, PartialEq, Serialize)]
struct Pane {
    /// Empty if there is no other pane.
    title: String,
    /// The change that the run has, if it is that of a what-if.
    subtitle: String,
    execution: Execution,
    figures: [Figure; 5],
}

/// A measure of the statement's cost, of which less is better.
#[derive(Clone, PartialEq, Serialize)]
struct Figure {
    amount: u64,
    text: String,
    label: String,
    /// `better` or `worse`, if the figure clearly differs from that of an earlier run.
    trend: &'static str,
}

impl Pane {
    fn new(title: &str, statement: &StatementProfile) -> Self {
        let (execution, figures) = (statement.execution.clone(), figures(statement));
        Self { title: title.into(), subtitle: String::new(), execution, figures }
    }

    /// Marks the figures that differ from those of `earlier` by more than a tenth.
    fn compared_with(mut self, earlier: &Self) -> Self {
        let is_clearly_more = |amount: u64, other: u64| amount > other + other / 10;
        for (figure, old) in self.figures.iter_mut().zip(&earlier.figures) {
            if is_clearly_more(old.amount, figure.amount) {
                figure.trend = "better";
            } else if is_clearly_more(figure.amount, old.amount) {
                figure.trend = "worse";
            }
        }
        self
    }
}

/// The statement `id` in another cluster, at the playhead.
fn counterpart(session: &Session, cluster: usize, id: &StatementId) -> Option<StatementProfile> {
    let StatementId::Scripted(sql) = id else {
        return Profile::of_workload(session, cluster).get(id).cloned();
    };
    let same =
        view_model::statements(session, cluster).into_iter().rfind(|other| other.text == *sql)?;
    profile::of_scripted(session, same.seq)
}

pub(super) fn pictures(state: Statements) -> AnyView {
    let Statements { selected, earlier, cluster, trials, .. } = state;
    let player = cluster.player;
    let panes = player.watch_text(move |session| {
        let Some(selected) = selected.get() else { return Vec::new() };
        if let Some(earlier) = earlier.get() {
            let subtitle =
                trials.base.read().as_ref().and_then(WhatIf::describe).unwrap_or_default();
            let before = Pane::new("Before", &earlier);
            let changed =
                Pane { subtitle, ..Pane::new("What if", &selected).compared_with(&before) };
            return vec![before, changed];
        }
        let clusters = session.clusters_of::<Process>();
        if clusters.len() != MAX_PANES {
            return vec![Pane::new("", &selected)];
        }
        player.coarse_revision.track();
        let pane = |index: usize| {
            let is_own = index == cluster.index;
            let statement =
                if is_own { selected.clone() } else { counterpart(session, index, &selected.id)? };
            Some(Pane::new(&session.scenario().clusters[index].name, &statement))
        };
        clusters.into_iter().filter_map(pane).collect()
    });
    let pane = move |pane: ReadSignal<Pane>| {
        // The CPU time of a running workload changes far more often than its picture.
        let execution = Memo::new(move |_| pane.read().execution.clone());
        view! {
            <figure class="statements-pane" data-role="sql-pane">
                <figcaption hidden=move || pane.read().title.is_empty()>
                    <b>{move || pane.get().title}</b>" "{move || pane.get().subtitle}
                </figcaption>
                <dl>{move || pane.read().figures.clone().map(figure)}</dl>
                {closeup::execution(player, execution)}
            </figure>
        }
        .into_any()
    };
    view! { <div class="statements-panes">{positional_list(move || panes.get(), pane)}</div> }
        .into_any()
}

fn figures(StatementProfile { execution, cost, .. }: &StatementProfile) -> [Figure; 5] {
    let shards = &execution.shards;
    let asked = shards.iter().filter(|shard| shard.is_asked).count() as u64;
    let read = shards.iter().map(|shard| shard.rows_read).sum();
    let shipped = shards.iter().map(|shard| shard.rows_sent + shard.rows_received).sum();
    let at_least = if execution.is_abridged { "≥ " } else { "" };
    let count = |amount: u64, noun: &str, rest: &str| Figure {
        amount,
        text: format!("{at_least}{}", unit::with_commas(amount)),
        label: format!("{noun}{}{rest}", if amount == 1 { "" } else { "s" }),
        trend: "",
    };
    let work = match execution.commit {
        Commit::None => count(read, "row", " read"),
        Commit::OnePhase => count(1, "commit phase", ""),
        Commit::TwoPhase => count(2, "commit phase", ""),
    };
    let time = unit::time(cost.cpu_nanos as f64 / 1_000.0);
    [
        count(asked, "shard", " asked"),
        count(execution.round_trips, "round trip", ""),
        work,
        count(shipped, "row", " shipped"),
        Figure { amount: cost.cpu_nanos, text: time, label: "of CPU".into(), trend: "" },
    ]
}

fn figure(Figure { text, label, trend, .. }: Figure) -> impl IntoView {
    view! { <div class=trend><dt>{label}</dt><dd>{text}</dd></div> }
}
