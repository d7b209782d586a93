//! Fading message trails on a canvas under the SVG, which keep traffic visible when it is too fast
//! or too dense for individual marks.

use leptos::html;
use leptos::prelude::*;

use super::layout::ClusterLayout;
use super::messages::MAX_MESSAGE_MARKS;
use crate::paint::trails::{Trail, TrailPainter};
use crate::player::Player;
use crate::player::session::{MessageClass, MessagePathView, NodeId, Session};
use shardlab_layout::chord::{Chord, progress};
use shardlab_layout::point::{Point, Rect, format_px};

#[component]
pub fn TrailCanvas(
    player: Player,
    cluster: usize,
    frame: Memo<Rect>,
    thumbnail: bool,
) -> impl IntoView {
    let layout = ClusterLayout::watch(player, cluster, frame, thumbnail);
    let node = NodeRef::<html::Canvas>::new();
    let painter = StoredValue::new_local(None::<TrailPainter>);
    // Left edge, top edge and side length of the square canvas.
    let bounds = Memo::new(move |_| {
        layout.with(|layout| {
            let geometry = &layout.geometry;
            let extent = |at: Point| geometry.center.distance(at) + geometry.node_radius;
            let crowd = layout.client_group.iter().map(|(_, position)| *position);
            let clients = layout.inner_nodes.iter().map(|(_, position)| *position).chain(crowd);
            let clients = clients.filter(|_| layout.is_replica_group);
            let ends = geometry.nodes.iter().map(|spot| spot.at).chain(clients);
            let radius = ends.map(extent).fold(geometry.radius, f64::max);
            (geometry.center.x - radius, geometry.center.y - radius, radius * 2.0)
        })
    });
    Effect::new(move || {
        let Some(canvas) = node.get() else { return };
        painter.set_value(TrailPainter::new(&canvas, bounds.get().2));
    });
    let traffic = player.shared(Traffic::watch);
    Effect::new(move || {
        let (left, top, _) = bounds.get();
        let throttled = player.throttled.get();
        let strokes = traffic.with(|Traffic { now, paths, arrived }| {
            // Use dots in dense traffic, where lines would overlap.
            let dot = paths.len() > MAX_MESSAGE_MARKS || throttled;
            layout.with_untracked(|layout| {
                let stroke =
                    |from: NodeId, to: NodeId, form: MessageClass, fraction: Option<f64>| {
                        let (a, b) = (layout.marks.get(&from.0)?, layout.marks.get(&to.0)?);
                        let chord = Chord::between(a.0, a.1, b.0, b.1, 3.0);
                        let at = fraction.map_or(chord.end, |fraction| chord.at(fraction));
                        Some(Trail {
                            start: (chord.start.x - left, chord.start.y - top),
                            position: (at.x - left, at.y - top),
                            form: form.color_group().name(),
                            dot: dot && fraction.is_some(),
                        })
                    };
                let in_flight = paths.iter().filter_map(|it| {
                    stroke(it.from, it.to, it.class, Some(progress(it.sent_at.0, it.due.0, *now)))
                });
                let delivered = arrived.iter().filter_map(|&(from, to, class)| stroke(from, to, class, None));
                in_flight.chain(delivered).collect::<Vec<Trail>>()
            })
        });
        painter.try_update_value(|painter| {
            if let Some(painter) = painter {
                // Trails would be stale after a seek.
                let clear =
                    !player.playing.get_untracked() || player.reduced_motion.get_untracked();
                painter.paint(&strokes, thumbnail, clear);
            }
        });
    });
    view! {
        <canvas
            class="glow"
            node_ref=node
            aria-hidden="true"
            style:left=move || format!("{}px", format_px(bounds.get().0))
            style:top=move || format!("{}px", format_px(bounds.get().1))
        ></canvas>
    }
}

/// Per-frame message data shared by all canvases of a run.
#[derive(PartialEq)]
struct Traffic {
    now: u64,
    paths: Vec<MessagePathView>,
    /// Deliveries since the last frame, drawn once at full length so that fast messages still show.
    /// Each is a sender, a receiver and a message class.
    arrived: Vec<(NodeId, NodeId, MessageClass)>,
}

impl Traffic {
    fn watch(player: Player) -> Memo<Self> {
        let last = StoredValue::new(0_u32);
        Memo::new(move |_| {
            let now = player.clock.get();
            player.text.track();
            player.throttled.track();
            let (mut arrived, next_seq) = arrivals(player, last.get_value());
            last.set_value(next_seq);
            // One line per link.
            arrived.sort_by_key(|&(from, to, _)| (from, to));
            arrived.dedup_by_key(|&mut (from, to, _)| (from, to));
            Self { now, paths: player.read(Session::message_paths), arrived }
        })
    }
}

const MAX_EVENTS_PER_FRAME: u32 = 160;

/// Returns the deliveries since event `since` and the sequence number to resume from. Empty while
/// paused or after a backward seek.
fn arrivals(player: Player, since: u32) -> (Vec<(NodeId, NodeId, MessageClass)>, u32) {
    player.read(|session| {
        let end = session.seq_after(session.now());
        if !player.playing.get_untracked() || since > end || since == 0 {
            return (Vec::new(), end);
        }
        let start = since.max(end.saturating_sub(MAX_EVENTS_PER_FRAME));
        (session.arrivals(start, end - start), end)
    })
}
