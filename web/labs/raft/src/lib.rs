//! Views of the Raft lab: replicas, messages in flight and logs.
//!
//! Each cluster is one Raft group. Its replicas ([`node`]) are drawn on an ellipse around its
//! clients, and its [`logs`] as a grid next to that drawing. The timeline gets a lane for the
//! leaders' [`terms`].
//!
//! The *stage* is the area of the page in which clusters are drawn, and a `frame` is the rectangle
//! of it that one cluster occupies. A *thumbnail* is a small, non-interactive preview of the stage.
//! The `Player` gives reactive access to the simulation at the playback position.

pub mod appearance;
pub mod cell;
pub mod client_links;
pub mod entry;
mod inspector;
pub mod joint_consensus;
pub mod logs;
pub mod majority;
pub mod node;
pub mod read_guarantees;
pub mod request_form;
mod svg_export;
pub mod terms;

use leptos::prelude::*;

use logs::Logs;
use shardlab_lab_raft as raft;
use shardlab_lab_raft::view_model::{self, ReplicaView};
use shardlab_layout::point::{Point, Rect, format_px};
use shardlab_layout::unit;
use shardlab_ui::cluster::clients::InnerNodes;
use shardlab_ui::cluster::layout::{COMPACT_HEIGHT, ClusterLayout};
use shardlab_ui::cluster::messages::MessageMarks;
use shardlab_ui::cluster::partitions::PartitionLines;
use shardlab_ui::cluster::trail_canvases;
use shardlab_ui::lab::{
    LabUi, LegendEntry, Panel, PlottedMetric, StageContext, StageLayers, TimelineLane,
};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{MessageClass, Session};
use shardlab_ui::views::display;

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<raft::Process>,
    stage,
    legend: &LEGEND,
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
    overlay_svg: svg_export::logs_svg,
    inspect: inspector::log_entry_panel,
    node_details: inspector::node_details,
    // Metrics are read at the playback position rather than over the whole run.
    has_live_metrics: true,
    // Offered as a first line when the scenario declares no cluster.
    starter_declaration: "raft 5 nodes",
    ..LabUi::DEFAULT
};

/// Labels are abbreviated in frames narrower than this. All widths are in pixels.
const NARROW_WIDTH: f64 = 300.0;
/// Below this width, the status line omits the leader's term.
const MIN_WIDTH_FOR_TERM: f64 = 200.0;
const TITLE_CHAR_WIDTH: f64 = 9.6;

const LEGEND: [LegendEntry; 6] = [
    LegendEntry { class: MessageClass::Request, label: "request" },
    LegendEntry { class: MessageClass::Response, label: "response" },
    LegendEntry { class: MessageClass::Data, label: "entries" },
    LegendEntry { class: MessageClass::Election, label: "vote request" },
    LegendEntry { class: MessageClass::Accept, label: "vote" },
    LegendEntry { class: MessageClass::Heartbeat, label: "heartbeat" },
];

/// The replicas of all clusters. The memo is created once and shared by all callers.
fn replicas(player: Player) -> Memo<Vec<ReplicaView>> {
    player.shared_memo(|player| player.watch(view_model::replicas))
}

fn stage(context: StageContext) -> StageLayers {
    let StageContext { player, thumbnail: is_thumbnail, clusters, .. } = context;
    let clusters_with_logs = move || if is_thumbnail { Vec::new() } else { clusters.get() };
    StageLayers {
        // Messages leave fading trails on a canvas behind each cluster.
        background: trail_canvases(context).into_any(),
        drawing: view! {
            <For each=move || clusters.get() key=|cluster| *cluster let:cluster>
                <GroupView player=player cluster=cluster frame=context.frame(cluster)
                    is_thumbnail=is_thumbnail />
            </For>
        }
        .into_any(),
        overlay: view! {
            <For each=clusters_with_logs key=|cluster| *cluster let:cluster>
                <majority::MajorityCard player cluster frame=context.frame(cluster) />
                <Logs player=player cluster=cluster frame=context.frame(cluster) />
            </For>
        }
        .into_any(),
    }
}

/// The drawing of one Raft group: its title and status line, clients, messages and replicas.
#[component]
pub fn GroupView(
    player: Player,
    cluster: usize,
    #[prop(into)] frame: Signal<Rect>,
    is_thumbnail: bool,
) -> impl IntoView {
    let layout = ClusterLayout::watch(player, cluster, frame, is_thumbnail);
    let name = player.watch_snapshot(move |snapshot| {
        snapshot.clusters.get(cluster).map(|group| group.name.clone())
    });
    let status_text = Memo::new(move |_| {
        replicas(player).with(|replicas| status_line(replicas, cluster, frame.get().width))
    });
    let is_narrow = Memo::new(move |_| frame.get().width < NARROW_WIDTH);
    let max_chars = Memo::new(move |_| (frame.get().width / TITLE_CHAR_WIDTH) as u32);
    let title = Memo::new(move |_| match name.get().filter(|name| !name.is_empty()) {
        Some(name) if is_narrow.get() => unit::truncate(name, f64::from(max_chars.get())),
        Some(name) => format!("{name} · raft"),
        None => "Raft group".to_owned(),
    });
    let is_short = Memo::new(move |_| frame.get().height < COMPACT_HEIGHT);
    // The top center of the drawing.
    let title_anchor = Memo::new(move |_| {
        layout.with(|layout| Point::new(layout.geometry.center.x, layout.geometry.top))
    });
    // A short frame has no status line under the title.
    let title_y =
        Memo::new(move |_| title_anchor.get().y - if is_short.get() { 8.0 } else { 28.0 });
    let x = move || format_px(title_anchor.get().x);
    view! {
        <g class="group" data-role="group" data-cluster=move || name.get()>
            <Show when=move || !is_thumbnail>
                <text class="ring-title" x=x y=move || format_px(title_y.get())
                    text-anchor="middle"
                >
                    {move || title.get()}
                </text>
                <text class="ring-subtitle"
                    display=move || is_short.get().then_some("none")
                    x=x
                    y=move || format_px(title_anchor.get().y - 10.0)
                    text-anchor="middle" data-role="group-state"
                >
                    {move || status_text.get()}
                </text>
            </Show>
            <joint_consensus::JointConsensus player=player cluster=cluster layout=layout
                is_thumbnail=is_thumbnail />
            <client_links::ClientLinks player=player layout=layout />
            <PartitionLines player=player layout=layout />
            // `InnerNodes` draws the clients inside the circle of replicas.
            <InnerNodes player=player layout=layout thumbnail=is_thumbnail />
            <MessageMarks player=player layout=layout thumbnail=is_thumbnail />
            // In this lab, the layout's storage nodes are the replicas.
            <For each=move || layout.with(|layout| layout.storage_ids.clone()) key=|id| *id let:id>
                <node::ReplicaMark player=player layout=layout id=id is_thumbnail=is_thumbnail />
            </For>
        </g>
    }
}

/// Names the group's leader, with as much detail as fits into `width`. There can be several,
/// because a deposed leader does not know it until it hears of the newer term.
fn status_line(replicas: &[ReplicaView], cluster: usize, width: f64) -> String {
    let members = || replicas.iter().filter(move |replica| replica.cluster as usize == cluster);
    let short_name = |replica: &ReplicaView| display::short_name(&replica.name).to_owned();
    let leaders: Vec<&ReplicaView> = members().filter(|replica| replica.is_leader()).collect();
    let mut text = match leaders.as_slice() {
        [] => "no leader".to_owned(),
        [leader] if width < MIN_WIDTH_FOR_TERM => return format!("leader {}", short_name(leader)),
        [leader] => format!("leader {}, term {}", short_name(leader), leader.term),
        leaders => {
            let join = |describe: &dyn Fn(&ReplicaView) -> String| {
                leaders.iter().map(|leader| describe(leader)).collect::<Vec<String>>().join(" and ")
            };
            let (names, terms) = (join(&short_name), join(&|leader| leader.term.to_string()));
            if width < NARROW_WIDTH {
                return format!("{names} claim leadership");
            }
            format!("{names} claim leadership · terms {terms}")
        }
    };
    let newest_leader = leaders.iter().max_by_key(|replica| replica.term);
    if let Some(transferee) = newest_leader.and_then(|replica| replica.transferee)
        && let Some(transferee) = members().find(|replica| replica.id == transferee)
    {
        text.push_str(&format!(", transferring to {}", short_name(transferee)));
    }
    if width < NARROW_WIDTH {
        return text;
    }
    let committed = members().map(|replica| replica.commit_index).max().unwrap_or(0);
    format!("{text} · {committed} committed")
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
