//! Ring overlay: the selected key's preference list and pending hinted handoffs.

use leptos::prelude::*;

use shardlab_lab_quorum::view_model::{self, HintFact};
use shardlab_layout::chord::Chord;
use shardlab_layout::point::{Point, angle, short};
use shardlab_ui::cluster::plan::Plan;
use shardlab_ui::player::Player;

/// A line from the node that holds hints to their target replica.
#[derive(Clone, Debug, PartialEq)]
struct HintLine {
    path: String,
    at: Point,
    count: u32,
    said: String,
}

/// A key's ring position, and a line to each replica as (path, label position, rank).
#[derive(Clone, Debug, PartialEq)]
struct Homes {
    key: String,
    dot: Point,
    lines: Vec<(String, Point, usize)>,
}

#[component]
pub fn Lines(player: Player, cluster: usize, plan: Memo<Plan>) -> impl IntoView {
    let pending = player.watch(move |session| {
        let with_title = |hint: HintFact| {
            let (keeper, home) = (session.name(hint.keeper), session.name(hint.home));
            let title = format!("{keeper} keeps {} hints for {home}", hint.count);
            (hint, title)
        };
        view_model::hints(session, cluster).into_iter().map(with_title).collect::<Vec<_>>()
    });
    let hints = Memo::new(move |_| {
        plan.with(|plan| {
            let kept = |(hint, said): (HintFact, String)| {
                let (from, to) = (plan.marks.get(&hint.keeper.0)?, plan.marks.get(&hint.home.0)?);
                let path = Chord::between(from.0, from.1, to.0, to.1, 0.0);
                let path = path.bow(plan.place.center, -0.3);
                let at = from.0.toward(to.0, 0.3).toward(plan.place.center, 0.15);
                Some(HintLine { path, at, count: hint.count, said })
            };
            pending.get().into_iter().filter_map(kept).collect::<Vec<_>>()
        })
    });
    let preference_list = player.watch_text(move |session| {
        let key = player.key.get();
        if key.is_empty() {
            return None;
        }
        player.beat.track();
        let found = view_model::copies(session, cluster, &key)?;
        let homes = found.copies.iter().filter(|copy| copy.place.is_some());
        Some((key, found.position, homes.map(|copy| copy.node.0).collect::<Vec<_>>()))
    });
    let homes = Memo::new(move |_| {
        let (key, position, homes) = preference_list.get()?;
        plan.with(|plan| {
            let dot = plan.place.center.polar(angle(position), plan.place.radius);
            let line = |(at, node): (usize, u32)| {
                let (spot, radius) = *plan.marks.get(&node)?;
                let path = Chord::between(dot, 4.0, spot, radius, 0.0).bow(plan.place.center, 0.2);
                let label = dot.toward(spot, 0.5).toward(plan.place.center, 0.12);
                Some((path, label, at))
            };
            let lines = (1..).zip(homes).filter_map(line).collect();
            Some(Homes { key, dot, lines })
        })
    });
    view! {
        <g class="quorum-lines">
            {move || hints.get().into_iter().map(|kept| view! {
                <g class="hint" data-role="hint">
                    <title>{kept.said}</title>
                    <path class="hint-line" d=kept.path></path>
                    <text class="hint-count" x=short(kept.at.x) y=short(kept.at.y) text-anchor="middle">{kept.count.to_string()}</text>
                </g>
            }).collect_view()}
            {move || homes.get().map(|homes| view! {
                <g class="homes" data-role="homes">
                    {homes.lines.iter().map(|(path, at, number)| view! {
                        <path class="home-line" d=path.clone()></path>
                        <text class="home-number" x=short(at.x) y=short(at.y) text-anchor="middle">{number.to_string()}</text>
                    }).collect_view()}
                    <circle class="home-key" cx=short(homes.dot.x) cy=short(homes.dot.y) r="4"></circle>
                    <text class="home-number" x=short(homes.dot.x) y=short(homes.dot.y - 8.0) text-anchor="middle">{homes.key.clone()}</text>
                </g>
            })}
        </g>
    }
}
