//! Views of the transactions lab: schedules, version chains and isolation level comparisons.
//!
//! Each cluster of this lab is one database, shown as a sheet: an HTML section instead of an SVG
//! drawing. It runs either scripted sessions or a workload of generated clients. The views use
//! these terms of [`shardlab_lab_transactions`]:
//!
//! - A *row* is a name with an integer value, and each write creates a new *version* of it.
//! - A *session* is a named connection whose statements the scenario scripts. Each statement is a
//!   *step*. The type `Session` is unrelated: it is a simulation run.
//! - A *finding* is an anomaly that the checker has found in the history.

mod chains;
pub mod chart;
mod closeup;
mod columns;
mod comparison;
pub mod contention;
pub mod controls;
pub mod cycle;
mod graph;
pub mod interleavings;
pub mod labels;
pub mod levels;
mod narration;
mod round;
mod schedule;
pub mod sessions;
mod story;
pub mod table;
pub mod values;

use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_lab_transactions::Process;
use shardlab_lab_transactions::view::inspect::{DatabaseReplicaView, DatabaseView, Role};
use shardlab_lab_transactions::view::view_model;
use shardlab_ui::lab::LabUi;
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, SelectedItem};

/// A wide stage shows this many databases side by side.
const DATABASES_PER_ROW: usize = 3;

/// The cluster that is offered when a scenario has none.
pub const STARTER_DECLARATION: &str = "database a: repeatable-read, x = 10, y = 20";

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    sheet: Some(|player, cluster, is_thumbnail| {
        view! { <DatabasePanel player cluster is_thumbnail /> }.into_any()
    }),
    closeup: Some(closeup::closeup),
    narrate: narration::narrate,
    clean_attempt_since: |session| {
        if is_played_by_hand(session) {
            round::clean_since(&view_model::database(session, 0)?)
        } else {
            None
        }
    },
    charts: experiments,
    stage_label: Some("Transactions"),
    run_until_suggestions: &["blocked", "aborted", "committed"],
    has_live_metrics: true,
    comparison: Some(&comparison::DATABASE_COMPARISON),
    ..LabUi::DEFAULT
};

/// One database. The only database of an endless run without a workload is played by hand.
#[component]
fn DatabasePanel(player: Player, cluster: usize, is_thumbnail: bool) -> impl IntoView {
    let database = player.watch(move |session| {
        view_model::database(session, cluster).map(|db| columns::arrange(session, db))
    });
    let is_played_by_hand = player.watch_text(is_played_by_hand);
    view! {
        <Show when=move || !is_thumbnail && is_played_by_hand.get()
            fallback=move || view! { <HistoryPanel player cluster database is_thumbnail /> }
        >
            <sessions::Sessions player database />
        </Show>
    }
}

/// The stage of a playground has room only for its sessions, so these tools are among its results.
fn experiments(player: Player) -> AnyView {
    let is_shown = player.watch_text(is_played_by_hand);
    view! {
        <Show when=move || is_shown.get()>
            <interleavings::InterleavingExplorer player />
            <levels::IsolationMatrix labs=player.labs.simulation_registry />
        </Show>
    }
    .into_any()
}

fn is_played_by_hand(session: &Session) -> bool {
    is_playground(session) && !view_model::has_workload(session)
}

fn is_playground(session: &Session) -> bool {
    session.is_endless() && session.scenario().clusters.len() == 1
}

/// The whole history of one database. Views that compare all databases appear only once, before the
/// first database or after the last.
#[component]
fn HistoryPanel(
    player: Player,
    cluster: usize,
    database: Memo<Option<DatabaseView>>,
    is_thumbnail: bool,
) -> impl IntoView {
    let shows_values = player.watch_text(move |session| {
        let is_lone_thumbnail = is_thumbnail && session.scenario().clusters.len() == 1;
        (is_lone_thumbnail || is_playground(session)) && view_model::has_workload(session)
    });
    let clusters = player.watch_text(Session::clusters_of::<Process>);
    let has_workload = player.watch_text(view_model::has_workload);
    let needs_summary = move || !has_workload.get() && clusters.read().len() > DATABASES_PER_ROW;
    let is_scripted =
        move || database.read().as_ref().is_some_and(|db| db.client_and_commit_counts.is_none());
    view! {
        <Show when=move || !is_thumbnail && clusters.read().first() == Some(&cluster)>
            <Show when=move || has_workload.get()><contention::Sliders player /></Show>
            <Show when=needs_summary>{outcome_summary(player)}</Show>
        </Show>
        <section class="sheet database" data-sheet="database">
            {move || {
                database.read().as_ref().map(|database| overview(player, database, is_thumbnail))
            }}
            <Show when=move || shows_values.get()><values::RowValues player /></Show>
            <Show when=is_scripted
                fallback=move || (!is_thumbnail).then(|| view! { <cycle::Analysis database /> })
            >
                {history(player, database, is_thumbnail)}
            </Show>
        </section>
        <Show
            when=move || {
                !is_thumbnail && !has_workload.get() && clusters.read().last() == Some(&cluster)
            }
        >
            <controls::SessionControls player database />
            <table::StepTable player />
            <interleavings::InterleavingExplorer player />
            <levels::IsolationMatrix labs=player.labs.simulation_registry />
        </Show>
    }
}

/// The outcome in every database, since only the first few are in view.
fn outcome_summary(player: Player) -> AnyView {
    let databases = player.watch(view_model::databases);
    let items = move || databases.read().iter().map(outcome_item).collect_view();
    view! { <ul class="database-outcomes" aria-label="All databases">{items}</ul> }.into_any()
}

fn outcome_item(db: &DatabaseView) -> AnyView {
    let contention = labels::contention_summary(db);
    let outcome = match db.findings.first() {
        Some(finding) => finding.text(),
        None if contention.is_empty() => "no anomaly".to_owned(),
        None => contention,
    };
    let class = format!("state {}", labels::verdict(db).class);
    view! { <li class=class><b>{db.name.clone()}</b>" "{outcome}</li> }.into_any()
}

/// The schedule and the rows of scripted sessions. A thumbnail has room only for their timeline.
fn history(player: Player, database: Memo<Option<DatabaseView>>, is_thumbnail: bool) -> AnyView {
    let timeline = view! {
        <chart::Diagram label="Transactions and versions">
            {move || database.read().as_ref().map(chart::chart)}
        </chart::Diagram>
    };
    if is_thumbnail {
        return timeline.into_any();
    }
    view! {
        <div class="scripted-history">
            <div class="session-columns">
                {move || database.read().as_ref().map(schedule::heads)}
                {move || database.read().as_ref().map(|db| schedule::schedule(db, &BTreeMap::new()))}
            </div>
            <div>
                {move || database.read().as_ref().map(|db| chains::chains(player, db, usize::MAX))}
                {move || database.read().as_ref().map(lock_list)}
                <details class="finding"><summary>"Lifetimes of the versions"</summary>{timeline}</details>
                <cycle::Analysis database />
            </div>
        </div>
    }
    .into_any()
}

/// The title and verdict, followed by whichever of a pending commit, the last abort and the
/// replicas exist.
fn overview(player: Player, db: &DatabaseView, is_thumbnail: bool) -> impl IntoView + use<> {
    let labels::StyledText { class, text: label } = labels::verdict(db);
    let last_abort = if is_thumbnail { None } else { db.latest_conflict_description.as_ref() };
    // The title names a real product, which must not be blamed for a planted bug.
    let has_bug = player.read(|session| !session.scenario().bugs.is_empty());
    let bug_note = if has_bug && !is_thumbnail { ", with a planted bug" } else { "" };
    let title = format!("{}{bug_note}", labels::title(db));
    view! {
        <h3>{title}</h3>
        <p class=format!("state {class}") data-role="database-verdict">{label}</p>
        {db.pending_commit_description.as_ref().filter(|_| !is_thumbnail).map(|reason| {
            view! {
                <p data-role="pending-commit"><small>{format!("Waiting: {reason}.")}</small></p>
            }
        })}
        {last_abort.map(|conflict| {
            view! {
                <p class="conflict" data-role="conflict">
                    <small>{format!("Last abort: {conflict}")}</small>
                </p>
            }
        })}
        {(!db.replicas.is_empty()).then(|| replica_list(player, &db.replicas))}
    }
}

/// The database's replicas, with their Raft role and applied index.
fn replica_list(player: Player, replicas: &[DatabaseReplicaView]) -> impl IntoView + use<> {
    let item = |replica: &DatabaseReplicaView| {
        let (class, role) = match replica.role {
            Some(Role::Leader) => ("is-leader", "★ leader"),
            Some(Role::Follower) => ("", "follower"),
            Some(Role::Candidate | Role::PreCandidate) => ("waiting", "candidate"),
            None => ("off", "× down"),
        };
        let (name, text) = (replica.name.clone(), format!("{} {role}", replica.name));
        let applied_index = replica
            .role
            .map(|_| view! { <small>{format!("applied index {}", replica.applied)}</small> });
        view! {
            <li class=class data-node=replica.name.clone()>
                <button type="button" class="link"
                    on:click=move |_| {
                        player.toggle_selection(
                            SelectedItem::Node(name.clone()),
                            /* extend */ false,
                        );
                    }
                >
                    {text}
                </button>
                {applied_index}
            </li>
        }
    };
    view! {
        <ul class="machines" aria-label="Replicas">{replicas.iter().map(item).collect_view()}</ul>
    }
}

/// The locks that sessions hold or wait for, and the session that holds back the GC watermark.
fn lock_list(db: &DatabaseView) -> impl IntoView + use<> {
    let locks = db.locks.iter().map(|lock| {
        let (class, verb) = if lock.granted { ("", "holds") } else { ("waiting", "waits for") };
        view! {
            <li class=class>
                {format!("{} {verb} {}", lock.session, lock.target)}
                <small>{lock.mode}</small>
            </li>
        }
    });
    let watermark = db.watermark.as_ref().map(|watermark| {
        let session = &watermark.session;
        view! {
            <li class="gc-watermark">
                {format!("{session} holds back the GC watermark")}
                <small>"versions superseded before the watermark can be garbage-collected"</small>
            </li>
        }
    });
    view! {
        <ul class="machines" aria-label="Locks and watermark" data-role="locks">
            {locks.collect_view()}
            {watermark}
        </ul>
    }
}
