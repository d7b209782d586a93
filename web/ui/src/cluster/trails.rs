//! Fading message trails on a canvas under the SVG, which keep traffic visible when it is too fast
//! or too dense for individual marks.
//!
//! At full speed, most messages are sent and delivered between two animation frames, so no snapshot
//! ever has them in flight. Each frame therefore also reads the deliveries since the previous one
//! from the trace, and paints a line along their whole link. [`TrailPainter`] fades earlier frames,
//! which makes a busy link glow and a rare message flash.

use leptos::html;
use leptos::prelude::*;

use super::layout::ClusterLayout;
use super::messages::MAX_MESSAGE_MARKS;
use crate::paint::trails::{Trail, TrailPainter};
use crate::player::Player;
use crate::player::session::{Arrival, MessageClass, MessagePathView, NodeId, Session};
use shardlab_layout::chord::transit_fraction;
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
    let bounds = Memo::new(move |_| layout.with(canvas_bounds));
    Effect::new(move || {
        let Some(canvas) = canvas_ref.get() else { return };
        let side = bounds.get().width;
        painter.set_value(TrailPainter::new(&canvas, side));
    });
    let traffic = player.shared_memo(Traffic::watch);
    Effect::new(move || {
        let bounds = bounds.get();
        // The player is throttled when there are too many events to animate individually.
        let throttled = player.rendering_throttled.get();
        let trails = traffic.with(|traffic| {
            layout.with_untracked(|layout| traffic.trails(layout, bounds, throttled))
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
            style:left=move || format!("{}px", format_px(bounds.get().x))
            style:top=move || format!("{}px", format_px(bounds.get().y))
        ></canvas>
    }
}

/// The smallest square around the drawing's center that covers the storage nodes or replicas, and
/// the clients of a Raft group.
fn canvas_bounds(layout: &ClusterLayout) -> Rect {
    let geometry = &layout.geometry;
    let extent = |point: Point| geometry.center.distance(point) + geometry.node_radius;
    let client_group = layout.client_group.iter().map(|group| group.center);
    let clients = layout.inner_nodes.iter().map(|node| node.center).chain(client_group);
    let mut endpoints: Vec<Point> = geometry.nodes.iter().map(|node| node.center).collect();
    // Clients are drawn inside a hash ring, but beside a Raft group, which needs room.
    if layout.is_replica_group {
        endpoints.extend(clients);
    }
    let radius = endpoints.into_iter().map(extent).fold(geometry.radius, f64::max);
    let side = radius * 2.0;
    Rect { x: geometry.center.x - radius, y: geometry.center.y - radius, width: side, height: side }
}

/// Per-frame message data shared by all canvases of a run.
#[derive(PartialEq)]
struct Traffic {
    /// Simulated time, in microseconds.
    now: u64,
    /// The messages in flight.
    paths: Vec<MessagePathView>,
    /// Deliveries since the last frame, drawn once at full length so that fast messages still show.
    deliveries: Vec<Arrival>,
}

impl Traffic {
    fn watch(player: Player) -> Memo<Self> {
        let next_unseen_event_seq = StoredValue::new(None::<u32>);
        Memo::new(move |_| {
            let now = player.clock.get();
            // Also recompute when the scenario's text is edited or throttling changes.
            player.text.track();
            player.rendering_throttled.track();
            let end = player.read(|session| session.seq_after(session.now()));
            let mut deliveries = deliveries_between(player, next_unseen_event_seq.get_value(), end);
            next_unseen_event_seq.set_value(Some(end));
            // One line per link.
            deliveries.sort_by_key(|arrival| (arrival.from, arrival.to));
            deliveries.dedup_by_key(|arrival| (arrival.from, arrival.to));
            Self { now, paths: player.read(Session::message_paths), deliveries }
        })
    }

    /// The trails of one cluster, relative to the corner of its `canvas`.
    fn trails(&self, layout: &ClusterLayout, canvas: Rect, throttled: bool) -> Vec<Trail> {
        // Use dots in dense traffic, where lines would overlap.
        let use_dots = self.paths.len() > MAX_MESSAGE_MARKS || throttled;
        let on_canvas = |point: Point| Point::new(point.x - canvas.x, point.y - canvas.y);
        // `fraction` is how far along its link a message is, or `None` once delivered.
        let trail = |from: NodeId, to: NodeId, class: MessageClass, fraction: Option<f64>| {
            let chord = layout.chord(from.0, to.0, DIRECTION_OFFSET)?;
            Some(Trail {
                start: on_canvas(chord.start),
                position: on_canvas(fraction.map_or(chord.end, |fraction| chord.at(fraction))),
                color_class: class.color_group().css_class(),
                dot_only: use_dots && fraction.is_some(),
            })
        };
        let in_flight = self.paths.iter().filter_map(|path| {
            let fraction = transit_fraction(path.sent_at.0, path.due.0, self.now);
            trail(path.from, path.to, path.class, Some(fraction))
        });
        let delivered = self
            .deliveries
            .iter()
            .filter_map(|&Arrival { from, to, class }| trail(from, to, class, None));
        in_flight.chain(delivered).collect()
    }
}

/// A frame that covers more trace events reads only the latest ones.
const MAX_EVENTS_PER_FRAME: u32 = 160;

/// The deliveries among the trace events `since..end`. `since` is `None` on the first frame.
fn deliveries_between(player: Player, since: Option<u32>, end: u32) -> Vec<Arrival> {
    // Events that precede the first frame, or that a run begins with, did not pass during playback.
    let Some(since) = since.filter(|since| *since > 0) else { return Vec::new() };
    // While paused, time changes only by seeking or stepping, which should leave no trails.
    let has_moved_backward = since > end;
    if !player.playing.get_untracked() || has_moved_backward {
        return Vec::new();
    }
    let start = since.max(end.saturating_sub(MAX_EVENTS_PER_FRAME));
    player.read(|session| session.arrivals(start, end - start))
}
