//! Fading message trails on a canvas under the SVG, which keep traffic visible when it is too fast
//! or too dense for individual marks.
//!
//! A *mark* is the SVG symbol of a message or node. `Player` is the UI's handle to the simulation.

use leptos::html;
use leptos::prelude::*;

use super::layout::ClusterLayout;
use super::messages::MAX_MESSAGE_MARKS;
use crate::paint::trails::{Trail, TrailPainter};
use crate::player::Player;
use crate::player::session::{Arrival, MessageClass, MessagePathView, NodeId, Session};
use shardlab_layout::chord::{Chord, transit_fraction};
use shardlab_layout::point::{Point, Rect, format_px};

/// Sideways offset in pixels that separates the two directions of a link.
const DIRECTION_OFFSET: f64 = 3.0;

#[component]
pub fn TrailCanvas(
    player: Player,
    cluster: usize,
    /// The rectangle in which the cluster is drawn.
    frame: Memo<Rect>,
    thumbnail: bool,
) -> impl IntoView {
    let layout = ClusterLayout::watch(player, cluster, frame, thumbnail);
    let canvas_ref = NodeRef::<html::Canvas>::new();
    let painter = StoredValue::new_local(None::<TrailPainter>);
    // Left edge, top edge and side length of the square canvas.
    let bounds = Memo::new(move |_| {
        layout.with(|layout| {
            let geometry = &layout.geometry;
            let extent = |point: Point| geometry.center.distance(point) + geometry.node_radius;
            // `client_group` is one symbol for many clients. `inner_nodes` are the clients and
            // controllers that are drawn individually.
            let client_group = layout.client_group.iter().map(|(_, position)| *position);
            let clients =
                layout.inner_nodes.iter().map(|(_, position)| *position).chain(client_group);
            // Clients are drawn inside a hash ring, but beside a Raft group, which needs room.
            let clients = clients.filter(|_| layout.is_replica_group);
            let endpoints = geometry.nodes.iter().map(|placement| placement.center).chain(clients);
            let radius = endpoints.map(extent).fold(geometry.radius, f64::max);
            (geometry.center.x - radius, geometry.center.y - radius, radius * 2.0)
        })
    });
    Effect::new(move || {
        let Some(canvas) = canvas_ref.get() else { return };
        let (_, _, side) = bounds.get();
        painter.set_value(TrailPainter::new(&canvas, side));
    });
    let traffic = player.shared_memo(Traffic::watch);
    Effect::new(move || {
        let (left, top, _) = bounds.get();
        // The player is throttled when there are too many events to animate individually.
        let throttled = player.rendering_throttled.get();
        let trails = traffic.with(|Traffic { now, paths, deliveries }| {
            // Use dots in dense traffic, where lines would overlap.
            let use_dots = paths.len() > MAX_MESSAGE_MARKS || throttled;
            layout.with_untracked(|layout| {
                // `fraction` is how far along its link a message is, or `None` once delivered.
                // A `Chord` is the link's line between the two nodes' circles.
                let trail =
                    |from: NodeId, to: NodeId, class: MessageClass, fraction: Option<f64>| {
                        let &(source, source_radius) = layout.node_circles.get(&from.0)?;
                        let &(target, target_radius) = layout.node_circles.get(&to.0)?;
                        let chord = Chord::between(
                            source,
                            source_radius,
                            target,
                            target_radius,
                            DIRECTION_OFFSET,
                        );
                        let point = fraction.map_or(chord.end, |fraction| chord.at(fraction));
                        Some(Trail {
                            start: (chord.start.x - left, chord.start.y - top),
                            position: (point.x - left, point.y - top),
                            color_class: class.color_group().css_class(),
                            dot_only: use_dots && fraction.is_some(),
                        })
                    };
                let in_flight = paths.iter().filter_map(|path| {
                    trail(
                        path.from,
                        path.to,
                        path.class,
                        Some(transit_fraction(path.sent_at.0, path.due.0, *now)),
                    )
                });
                let delivered = deliveries
                    .iter()
                    .filter_map(|&Arrival { from, to, class }| trail(from, to, class, None));
                in_flight.chain(delivered).collect::<Vec<Trail>>()
            })
        });
        painter.try_update_value(|painter| {
            if let Some(painter) = painter {
                // While paused, time changes by seeking, so the previous trails belong to another
                // moment and are erased instead of faded.
                let clear =
                    !player.playing.get_untracked() || player.reduced_motion.get_untracked();
                painter.paint(&trails, thumbnail, clear);
            }
        });
    });
    view! {
        <canvas
            class="glow"
            node_ref=canvas_ref
            aria-hidden="true"
            style:left=move || format!("{}px", format_px(bounds.get().0))
            style:top=move || format!("{}px", format_px(bounds.get().1))
        ></canvas>
    }
}

/// Per-frame message data shared by all canvases of a run.
#[derive(PartialEq)]
struct Traffic {
    /// Simulated time, in microseconds.
    now: u64,
    /// The messages in flight.
    paths: Vec<MessagePathView>,
    /// Deliveries since the last frame, drawn once at full length so that fast messages still show.
    /// Each is a sender, a receiver and a message class.
    deliveries: Vec<Arrival>,
}

impl Traffic {
    fn watch(player: Player) -> Memo<Self> {
        let next_unseen_event_seq = StoredValue::new(0_u32);
        Memo::new(move |_| {
            let now = player.clock.get();
            // Also recompute when the scenario's text is edited or throttling changes.
            player.text.track();
            player.rendering_throttled.track();
            let (mut deliveries, next_seq) =
                deliveries_since(player, next_unseen_event_seq.get_value());
            next_unseen_event_seq.set_value(next_seq);
            // One line per link.
            deliveries.sort_by_key(|arrival| (arrival.from, arrival.to));
            deliveries.dedup_by_key(|arrival| (arrival.from, arrival.to));
            Self { now, paths: player.read(Session::message_paths), deliveries }
        })
    }
}

const MAX_EVENTS_PER_FRAME: u32 = 160;

/// Returns the deliveries since event `since` and the sequence number to resume from. Empty while
/// paused, after a backward seek, and on the first frame, when `since` is 0.
fn deliveries_since(player: Player, since: u32) -> (Vec<Arrival>, u32) {
    player.read(|session| {
        let end = session.seq_after(session.now());
        if !player.playing.get_untracked() || since > end || since == 0 {
            return (Vec::new(), end);
        }
        let start = since.max(end.saturating_sub(MAX_EVENTS_PER_FRAME));
        (session.arrivals(start, end - start), end)
    })
}
