//! Views of the Raft lab: replicas, messages in flight and logs.
//!
//! Each cluster is one Raft group, and its picture is a board with a row for each replica: a machine,
//! followed by the replica's log. `closeup` builds the board, and on the `stage` a banner above it
//! says whether the group can commit (`majority`). The timeline gets a lane for the leaders' [`terms`].
//!
//! The *stage* is the area of the page in which clusters are drawn, and a `frame` is the rectangle
//! of it that one cluster occupies. A *thumbnail* is a small, non-interactive preview of the stage.
//! The `Player` gives reactive access to the simulation at the playback position.

mod appearance;
mod closeup;
pub mod entry;
mod inspector;
mod majority;
pub mod read_guarantees;
pub mod request_form;
mod stage;
pub mod terms;

use leptos::prelude::*;
use shardlab_layout::palette::hue_class;

use shardlab_lab_raft as raft;
use shardlab_lab_raft::view::view_model::{self, ReplicaView};
use shardlab_ui::lab::{LabUi, Panel, PlottedMetric, TimelineLane};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

/// The cluster that is offered when a scenario has none.
pub const STARTER_DECLARATION: &str = "raft 5 nodes";

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<raft::Process>,
    stage: |context| shardlab_ui::replica_board::stage(context, stage::describer),
    closeup: Some(closeup::closeup),
    time_series_metrics: &[
        PlottedMetric { keyword: "committed", title: "Committed entries" },
        PlottedMetric { keyword: "log", title: "Longest log" },
        PlottedMetric { keyword: "elections", title: "Elections so far" },
    ],
    inspector_panels: &[Panel {
        // A panel's `name` is its key in the browser's local storage and is not displayed.
        name: "ask",
        title: "Send an operation",
        initially_open: true,
        view: |player, _| view! { <request_form::RequestForm player=player /> }.into_any(),
    }],
    result_panels: &[Panel {
        name: "promises",
        title: "Read guarantees",
        initially_open: false,
        view: |player, _| view! { <read_guarantees::ReadGuarantees player=player /> }.into_any(),
    }],
    charts: |player| {
        view! { <div class="chart"><read_guarantees::ReadGuarantees player=player /></div> }
            .into_any()
    },
    timeline_lane: Some(TimelineLane {
        title: "Terms",
        // `scale` maps time to the timeline, and `end` is the time simulated so far.
        view: |player, cluster, scale, end| {
            view! { <terms::TermLane player=player cluster=cluster scale=scale end=end /> }
                .into_any()
        },
    }),
    // Search terms offered by the "Run until" field, which plays up to the next matching event.
    run_until_suggestions: &[
        "leader",
        "crash",
        "candidate",
        "follower",
        "truncated",
        "compacted",
        "installed",
        "members",
        "transferring",
        "stepped-down",
        "disk-lost",
        "refused",
    ],
    // These terms match an event's kind only, since the text of unrelated events mentions them.
    run_until_event_kinds: &["leader", "candidate", "follower", "members"],
    inspect: inspector::log_entry_panel,
    node_details: inspector::node_details,
    // Metrics are read at the playback position rather than over the whole run.
    has_live_metrics: true,
    ..LabUi::DEFAULT
};

/// The replicas of all clusters. The memo is created once and shared by all callers.
fn replicas(player: Player) -> Memo<Vec<ReplicaView>> {
    player.shared_memo(|player| player.watch(view_model::replicas))
}

/// The CSS class that gives a term its color, in the logs and on the timeline.
fn term_class(term: u32) -> String {
    hue_class(term.saturating_sub(1) as usize)
}

/// The replica with whose log the others are compared. A deposed leader may still claim the role,
/// so the highest term decides.
fn newest_leader(replicas: &[ReplicaView], cluster: usize) -> Option<&ReplicaView> {
    leader_or_most_recent_replica(replicas, cluster).filter(|replica| replica.is_leader())
}

/// The replica whose view of the group's membership is shown: the newest leader, else the one with
/// the highest term and longest log. Replicas that are down have no role and are skipped.
#[must_use]
pub fn leader_or_most_recent_replica(
    replicas: &[ReplicaView],
    cluster: usize,
) -> Option<&ReplicaView> {
    let members = replicas
        .iter()
        .filter(|replica| replica.cluster as usize == cluster && replica.role.is_some());
    members.max_by_key(|replica| (replica.is_leader(), replica.term, replica.last_index))
}

#[cfg(test)]
mod tests {
    use shardlab_runtime::lab::Registry;

    pub(crate) static LABS: Registry = Registry::new(&[&shardlab_lab_raft::LAB]);
}
