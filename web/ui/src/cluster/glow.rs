//! Fading message trails on a canvas under the SVG, which keep traffic visible when it is too fast
//! or too dense for individual marks.

use leptos::html;
use leptos::prelude::*;

use super::flights::MARKS_MAX;
use super::plan::Plan;
use crate::paint::glow::{Painter, Stroke};
use crate::player::Player;
use crate::player::fact::{Form, NodeId, PathFact, Session};
use shardlab_layout::chord::{Chord, progress};
use shardlab_layout::point::{Frame, Point, short};

#[component]
pub fn Glow(player: Player, cluster: usize, frame: Memo<Frame>, small: bool) -> impl IntoView {
    let plan = Plan::watch(player, cluster, frame, small);
    let node = NodeRef::<html::Canvas>::new();
    let painter = StoredValue::new_local(None::<Painter>);
    let bounds = Memo::new(move |_| {
        plan.with(|plan| {
            let place = &plan.place;
            let far = |at: Point| place.center.distance(at) + place.node_radius;
            let crowd = plan.crowd.iter().map(|crowd| crowd.1);
            let clients = plan.inside.iter().map(|one| one.1).chain(crowd);
            let clients = clients.filter(|_| plan.grouped);
            let ends = place.nodes.iter().map(|spot| spot.at).chain(clients);
            let reach = ends.map(far).fold(place.radius, f64::max);
            (place.center.x - reach, place.center.y - reach, reach * 2.0)
        })
    });
    Effect::new(move || {
        let Some(canvas) = node.get() else { return };
        painter.set_value(Painter::new(&canvas, bounds.get().2));
    });
    let traffic = player.shared(Traffic::watch);
    Effect::new(move || {
        let (left, top, _) = bounds.get();
        let rushed = player.rushed.get();
        let strokes = traffic.with(|Traffic { now, paths, arrived }| {
            // Use dots in dense traffic, where lines would overlap.
            let dot = paths.len() > MARKS_MAX || rushed;
            plan.with_untracked(|plan| {
                let stroke = |from: NodeId, to: NodeId, form: Form, way: Option<f64>| {
                    let (a, b) = (plan.marks.get(&from.0)?, plan.marks.get(&to.0)?);
                    let chord = Chord::between(a.0, a.1, b.0, b.1, 3.0);
                    let at = way.map_or(chord.end, |way| chord.at(way));
                    Some(Stroke {
                        start: (chord.start.x - left, chord.start.y - top),
                        at: (at.x - left, at.y - top),
                        form: form.ink().word(),
                        dot: dot && way.is_some(),
                    })
                };
                let flying = paths.iter().filter_map(|it| {
                    stroke(it.from, it.to, it.form, Some(progress(it.left.0, it.due.0, *now)))
                });
                let whole = arrived.iter().filter_map(|it| stroke(it.0, it.1, it.2, None));
                flying.chain(whole).collect::<Vec<Stroke>>()
            })
        });
        painter.try_update_value(|painter| {
            if let Some(painter) = painter {
                // Trails would be stale after a seek.
                let clear =
                    !player.playing.get_untracked() || player.reduced_motion.get_untracked();
                painter.paint(&strokes, small, clear);
            }
        });
    });
    view! {
        <canvas
            class="glow"
            node_ref=node
            aria-hidden="true"
            style:left=move || format!("{}px", short(bounds.get().0))
            style:top=move || format!("{}px", short(bounds.get().1))
        ></canvas>
    }
}

/// Per-frame message data shared by all canvases of a run.
#[derive(PartialEq)]
struct Traffic {
    now: u64,
    paths: Vec<PathFact>,
    /// Deliveries since the last frame, drawn once at full length so that fast messages still show.
    arrived: Vec<(NodeId, NodeId, Form)>,
}

impl Traffic {
    fn watch(player: Player) -> Memo<Self> {
        let last = StoredValue::new(0_u32);
        Memo::new(move |_| {
            let now = player.clock.get();
            player.text.track();
            player.rushed.track();
            let (mut arrived, seen) = arrivals(player, last.get_value());
            last.set_value(seen);
            // One line per link.
            arrived.sort_by_key(|it| (it.0, it.1));
            arrived.dedup_by_key(|it| (it.0, it.1));
            Self { now, paths: player.read(Session::paths), arrived }
        })
    }
}

const EVENTS_MAX: u32 = 160;

/// Returns the deliveries since event `since` and the sequence number to resume from. Empty while
/// paused or after a backward seek.
fn arrivals(player: Player, since: u32) -> (Vec<(NodeId, NodeId, Form)>, u32) {
    player.read(|session| {
        let end = session.seq_after(session.now());
        if !player.playing.get_untracked() || since > end || since == 0 {
            return (Vec::new(), end);
        }
        let start = since.max(end.saturating_sub(EVENTS_MAX));
        (session.arrivals(start, end - start), end)
    })
}
