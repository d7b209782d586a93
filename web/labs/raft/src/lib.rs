//! Views of the Raft lab: replicas, messages in flight and logs.

pub mod ask;
pub mod asking;
pub mod cell;
pub mod entry;
pub mod face;
mod inspector;
pub mod logs;
pub mod node;
pub mod outline;
mod picture;
pub mod promise;
pub mod terms;

use leptos::prelude::*;

use logs::Logs;
use shardlab_lab_raft as raft;
use shardlab_lab_raft::view_model::{self, ReplicaFact};
use shardlab_layout::point::{Frame, short};
use shardlab_layout::unit;
use shardlab_ui::cluster::clients::Inside;
use shardlab_ui::cluster::cut::Cuts;
use shardlab_ui::cluster::flights::Flights;
use shardlab_ui::cluster::glows;
use shardlab_ui::cluster::plan::{LOW, Plan};
use shardlab_ui::lab::{Bench, Ground, Lane, Layers, Panel};
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::{Form, Session};
use shardlab_ui::views::word;

pub const BENCH: Bench = Bench {
    parties: Session::of::<raft::Process>,
    stage,
    legend: &LEGEND,
    courses: &["latency", "throughput", "failed", "committed", "log", "elections"],
    panels: &[Panel {
        name: "ask",
        title: "Send an operation",
        open: true,
        view: |player, _| view! { <ask::Ask player=player /> }.into_any(),
    }],
    results: &[Panel {
        name: "promises",
        title: "What reads promise",
        open: false,
        view: |player, _| view! { <promise::Promises player=player /> }.into_any(),
    }],
    charts: |player| {
        view! { <div class="chart"><promise::Promises player=player /></div> }.into_any()
    },
    lane: Some(Lane {
        title: "Terms",
        view: |player, party, scale, end| {
            view! { <terms::Terms player=player cluster=party scale=scale end=end /> }.into_any()
        },
    }),
    until: &[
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
    roles: &["leader", "candidate", "follower", "members"],
    picture: picture::logs,
    inspect: inspector::entry,
    node: inspector::node,
    runs_on: true,
    first: "raft 5 nodes",
    ..Bench::PLAIN
};

/// Labels are abbreviated below this width.
const NARROW: f64 = 300.0;

const LEGEND: [(Form, &str); 6] = [
    (Form::Ask, "request"),
    (Form::Tell, "response"),
    (Form::Data, "entries"),
    (Form::Stand, "vote?"),
    (Form::Yes, "vote"),
    (Form::Pulse, "heartbeat"),
];

fn replicas(player: Player) -> Memo<Vec<ReplicaFact>> {
    player.shared(|player| player.watch(view_model::replicas))
}

fn stage(ground: Ground) -> Layers {
    let Ground { player, small, parties, .. } = ground;
    let logged = move || if small { Vec::new() } else { parties.get() };
    Layers {
        under: glows(ground).into_any(),
        drawing: view! {
            <For each=move || parties.get() key=|party| *party let:party>
                <GroupView player=player cluster=party frame=ground.frame(party) small=small />
            </For>
        }
        .into_any(),
        over: view! {
            <For each=logged key=|party| *party let:party>
                <Logs player=player cluster=party frame=ground.frame(party) />
            </For>
        }
        .into_any(),
    }
}

#[component]
pub fn GroupView(
    player: Player,
    cluster: usize,
    #[prop(into)] frame: Signal<Frame>,
    small: bool,
) -> impl IntoView {
    let plan = Plan::watch(player, cluster, frame, small);
    let name = player.see(move |scene| scene.clusters.get(cluster).map(|fact| fact.name.clone()));
    let state =
        Memo::new(move |_| replicas(player).with(|all| state(all, cluster, frame.get().width)));
    let narrow = Memo::new(move |_| frame.get().width < NARROW);
    let letters = Memo::new(move |_| (frame.get().width / 9.6) as u32);
    let title = Memo::new(move |_| match name.get().filter(|name| !name.is_empty()) {
        Some(name) if narrow.get() => unit::cut(name, f64::from(letters.get())),
        Some(name) => format!("{name} · raft"),
        None => "raft".to_owned(),
    });
    let low = Memo::new(move |_| frame.get().height < LOW);
    let place = Memo::new(move |_| plan.with(|plan| (plan.place.center.x, plan.place.top)));
    let above = Memo::new(move |_| place.get().1 - if low.get() { 8.0 } else { 28.0 });
    let x = move || short(place.get().0);
    view! {
        <g class="group" data-role="group" data-cluster=move || name.get()>
            <Show when=move || !small>
                <text class="ring-title" x=x y=move || short(above.get()) text-anchor="middle">
                    {move || title.get()}
                </text>
                <text class="ring-second" display=move || low.get().then_some("none") x=x y=move || short(place.get().1 - 10.0) text-anchor="middle" data-role="group-state">
                    {move || state.get()}
                </text>
            </Show>
            <outline::Outlines player=player cluster=cluster plan=plan small=small />
            <asking::Asking player=player plan=plan />
            <Cuts player=player plan=plan />
            <Inside player=player plan=plan small=small />
            <Flights player=player plan=plan small=small />
            <For each=move || plan.with(|plan| plan.storage.clone()) key=|id| *id let:id>
                <node::ReplicaMark player=player plan=plan id=id small=small />
            </For>
        </g>
    }
}

fn state(all: &[ReplicaFact], cluster: usize, width: f64) -> String {
    let mine = || all.iter().filter(move |fact| fact.cluster as usize == cluster);
    let short = |fact: &ReplicaFact| word::short_name(&fact.name).to_owned();
    let leaders: Vec<&ReplicaFact> = mine().filter(|fact| fact.leads()).collect();
    let mut words = match leaders.as_slice() {
        [] => "nobody leads".to_owned(),
        [one] if width < 200.0 => return format!("{} leads", short(one)),
        [one] => format!("{} leads term {}", short(one), one.term),
        several => {
            let told = |tell: &dyn Fn(&ReplicaFact) -> String| {
                several.iter().map(|one| tell(one)).collect::<Vec<String>>().join(" and ")
            };
            let (names, terms) = (told(&short), told(&|one| one.term.to_string()));
            if width < NARROW {
                return format!("{names} think they lead");
            }
            format!("{names} think they lead · terms {terms}")
        }
    };
    let newest = leaders.iter().max_by_key(|fact| fact.term);
    if let Some(to) = newest.and_then(|fact| fact.transfer)
        && let Some(to) = mine().find(|fact| fact.id == to)
    {
        words.push_str(&format!(", hands over to {}", short(to)));
    }
    if width < NARROW {
        return words;
    }
    let committed = mine().map(|fact| fact.commit).max().unwrap_or(0);
    format!("{words} · {committed} committed")
}

/// The replica whose configuration is shown: the newest leader, else the one with the highest term
/// and longest log.
#[must_use]
pub fn authority(all: &[ReplicaFact], cluster: usize) -> Option<&ReplicaFact> {
    let mine = all.iter().filter(|fact| fact.cluster as usize == cluster && fact.role.is_some());
    mine.max_by_key(|fact| (fact.leads(), fact.term, fact.last))
}

#[cfg(test)]
mod tests {
    use shardlab_runtime::lab::Registry;

    pub(crate) static LABS: Registry = Registry::new(&[&shardlab_lab_raft::LAB]);
}
