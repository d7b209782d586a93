//! Views of the sharding lab: replica groups, machines and configuration history.
//!
//! The stage shows each store as an HTML panel around the shared cluster picture, with buttons for
//! [`actions`]. The inspector adds the [`history`] of configurations, a [`heat`] map of the load
//! and a [`monitor`] with alerts. Buttons act through `Player::inject_statement`, which adds a
//! statement to the scenario at the playback position.
//!
//! # Terms
//!
//! - A *store* is one sharded cluster. Its shards live in Raft *groups*, whose replicas run on
//!   *machines*. A shard of a range-partitioned store is also called a *region*.
//! - A *configuration* is the controller's assignment of shards to groups, numbered by its *epoch*.
//!   A group is a *member* if it belongs to the newest configuration.
//! - A *migration* transfers a shard to another group. Scenario statements call it a *move*.
//! - A *tile* is one group's copy of a shard. A migrating shard has a tile in both groups.
//! - To *drain* a machine is to move all its replicas to other machines.

pub mod actions;
mod closeup;
pub mod heat;
pub mod history;
pub mod labels;
pub mod monitor;
mod picture;
pub mod selection;

use leptos::prelude::*;
use shardlab_lab_shards::Process;
use shardlab_lab_shards::view::usage::usage_view;
use shardlab_lab_shards::view::view_model;
use shardlab_layout::comparison_spec::{ComparisonSpec, MetricColumn, REQUEST_COMPARISON};
use shardlab_layout::picture::model::ClusterModel;
use shardlab_layout::wording::readable;
use shardlab_ui::lab::{LabUi, Panel};
use shardlab_ui::picture::{ClusterPicture, Picture, delivered_flows};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

/// The cluster that is offered when a scenario has none.
pub const STARTER_DECLARATION: &str = "shards 5 machines, 3 groups, 10 shards, 3 replicas";

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    sheet: Some(|player, cluster, is_thumbnail| {
        view! { <StorePanel player cluster is_thumbnail /> }.into_any()
    }),
    closeup: Some(closeup::closeup),
    has_messages: true,
    charts: |player| view! { <heat::Charts player /> }.into_any(),
    inspector_panels: &[
        Panel {
            name: "configurations",
            title: "Configurations and migrations",
            initially_open: true,
            view: |player, _| view! { <history::ConfigurationHistory player /> }.into_any(),
        },
        Panel {
            name: "heat",
            title: "Load heat map",
            initially_open: true,
            view: |player, _| view! { <heat::HeatPanel player /> }.into_any(),
        },
        Panel {
            name: "monitor",
            title: "Monitoring and alerts",
            initially_open: true,
            view: |player, _| view! { <monitor::Monitor player /> }.into_any(),
        },
    ],
    // Events offered in the "Run until" field, which plays until a matching event occurs. A region
    // is a key-range shard, and "adopted" means that a group has applied a new configuration.
    run_until_suggestions: &[
        "configured",
        "shard-sent",
        "shard-installed",
        "shard-deleted",
        "region-split",
        "region-merged",
        "move-cancelled",
        "adopted",
        "leader",
    ],
    // "Run until" matches these terms against an event's kind instead of its text.
    run_until_event_kinds: &["leader", "candidate", "follower", "members"],
    // Metrics are read at the playback position rather than over the whole run.
    has_live_metrics: true,
    comparison: Some(&MIGRATION_METRICS),
    ..LabUi::DEFAULT
};

/// The metrics shown when clusters are compared side by side.
const MIGRATION_METRICS: ComparisonSpec = ComparisonSpec {
    primary_metrics: &[
        // Shard downtime is the longest time that a migrating shard was unavailable; key downtime
        // counts from a key's first blocked request.
        MetricColumn { metric: "shard-downtime", header: "shard downtime" },
        MetricColumn { metric: "key-downtime", header: "key downtime" },
        MetricColumn { metric: "p99", header: "p99" },
        MetricColumn { metric: "throughput", header: "throughput" },
        MetricColumn { metric: "shard-bytes", header: "copied" },
        MetricColumn { metric: "wrong-shard-errors", header: "rejected attempts" },
    ],
    // Migrations can be compared even without client traffic.
    applies_without_workload: true,
    ..REQUEST_COMPARISON
};

const MAX_PICTURE_HEIGHT: f64 = 440.0;

/// One store's title and picture. Unless it is a thumbnail, the status line and the balancer's
/// reasons for doing nothing follow.
#[component]
fn StorePanel(player: Player, cluster: usize, is_thumbnail: bool) -> impl IntoView {
    // These follow playback only a few times a second, which is enough for the picture's contents.
    let store = Memo::new(move |_| {
        player.text.track();
        player.coarse_revision.track();
        player.read(|session| view_model::store(session, cluster))
    });
    let model = Memo::new(move |_| {
        player.coarse_revision.track();
        let usage = player.read(|session| usage_view(session, cluster)).unwrap_or_default();
        let now = player.read(Session::now);
        let model = store.read().as_ref().map(|store| picture::model(store, &usage, now));
        ClusterModel { flows: player.read(delivered_flows), ..model.unwrap_or_default() }
    });
    let picture = Picture::new(player, cluster, model);
    let status = move || {
        let store = store.read();
        let store = store.as_ref()?;
        // Until shards move, the picture says everything that the status would.
        if store.configurations.first()?.epoch <= 1 && store.rate_limit.is_none() {
            return None;
        }
        let labels::Status { class, text } = labels::status(store);
        Some(view! { <p class=format!("state {class}") data-role="shards-state">{text}</p> })
    };
    let reasons = move || {
        let reasons = store.read().as_ref()?.balancer_idle_reasons.clone();
        let notes: Vec<String> =
            reasons.iter().map(|reason| format!("Balancer: {}.", readable(reason))).collect();
        (!notes.is_empty()).then(|| view! {
            <ul class="reasons" aria-label="Reasons for not rebalancing" data-role="shards-reasons">
                {notes.into_iter().map(|note| view! { <li>{note}</li> }).collect_view()}
            </ul>
        })
    };
    view! {
        <section class="sheet sharded" data-sheet="shards">
            <h3>{move || store.read().as_ref().map(labels::title)}</h3>
            <ClusterPicture picture is_thumbnail max_height=MAX_PICTURE_HEIGHT>
                <actions::StoreActions player store picture />
                {status}
            </ClusterPicture>
            {(!is_thumbnail).then_some(reasons)}
        </section>
    }
}
