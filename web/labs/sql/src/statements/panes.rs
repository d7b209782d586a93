//! The pictures of the selected statement: one for each run of a what-if or each cluster, side by side.

use leptos::prelude::*;
use serde::Serialize;
use shardlab_lab_sql::Process;
use shardlab_lab_sql::view::inspect::closeup::{Commit, Execution};
use shardlab_lab_sql::view::profile::{self, Profile, StatementId, StatementProfile};
use shardlab_lab_sql::view::view_model;
use shardlab_layout::unit;
use shardlab_ui::player::session::Session;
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
    execution: Execution,
    cpu_time: String,
}

impl Pane {
    fn new(title: &str, statement: &StatementProfile) -> Self {
        let cpu_time = unit::time(statement.cost.cpu_nanos as f64 / 1_000.0);
        Self { title: title.into(), execution: statement.execution.clone(), cpu_time }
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
    let Statements { selected, earlier, cluster, .. } = state;
    let player = cluster.player;
    let panes = player.watch_text(move |session| {
        let Some(selected) = selected.get() else { return Vec::new() };
        if let Some(earlier) = earlier.get() {
            return vec![Pane::new("Before", &earlier), Pane::new("What if", &selected)];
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
                <figcaption hidden=move || pane.read().title.is_empty()>{move || pane.get().title}</figcaption>
                <dl>
                    {move || figures(&execution.read())}
                    <div><dt>"of CPU"</dt><dd>{move || pane.get().cpu_time}</dd></div>
                </dl>
                {closeup::execution(player, execution)}
            </figure>
        }
        .into_any()
    };
    view! { <div class="statements-panes">{positional_list(move || panes.get(), pane)}</div> }
        .into_any()
}

fn figures(execution: &Execution) -> impl IntoView + use<> {
    let shards = &execution.shards;
    let asked = shards.iter().filter(|shard| shard.is_asked).count() as u64;
    let read = shards.iter().map(|shard| shard.rows_read).sum();
    let shipped = shards.iter().map(|shard| shard.rows_sent + shard.rows_received).sum();
    let at_least = if execution.is_abridged { "≥ " } else { "" };
    let figure = |count: u64, noun: &str, rest: &str| {
        let label = format!("{noun}{}{rest}", if count == 1 { "" } else { "s" });
        (format!("{at_least}{}", unit::with_commas(count)), label)
    };
    let work = match execution.commit {
        Commit::None => figure(read, "row", " read"),
        Commit::OnePhase => figure(1, "commit phase", ""),
        Commit::TwoPhase => figure(2, "commit phase", ""),
    };
    let all = [
        figure(asked, "shard", " asked"),
        figure(execution.round_trips, "round trip", ""),
        work,
        figure(shipped, "row", " shipped"),
    ];
    all.map(|(value, label)| view! { <div><dt>{label}</dt><dd>{value}</dd></div> })
}
