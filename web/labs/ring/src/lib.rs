//! Views of the consistent hashing lab.

use leptos::prelude::*;
use shardlab_lab_ring::{self as ring, view_model};
use shardlab_ui::cluster::{COURSES, stage_with};
use shardlab_ui::lab::Bench;
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::{Form, Session};
use shardlab_ui::views::matrix;

pub const BENCH: Bench = Bench {
    parties: Session::of::<ring::Process>,
    stage: |ground| stage_with(ground, |_, _, _| ().into_any()),
    word: Some("Ring"),
    legend: &LEGEND,
    charts: |player| view! { <Transfers player=player /> }.into_any(),
    courses: &COURSES,
    until: &["joined", "crash", "lost", "left", "suspected", "replaced"],
    places: true,
    first: "ring 4 nodes, 100 vnodes",
    ..Bench::PLAIN
};

/// For each cluster, a matrix of the keys streamed between its nodes during the whole run.
#[component]
fn Transfers(player: Player) -> impl IntoView {
    let transfers = player.watch_slowly(view_model::final_transfers);
    let to_matrix = |transfers: &view_model::Transfers| {
        let order: Vec<&str> = transfers.nodes.iter().map(String::as_str).collect();
        matrix::of(&transfers.cluster, &transfers.pairs, &order)
    };
    matrix::matrices(Memo::new(move |_| transfers.read().iter().filter_map(to_matrix).collect()))
}

const LEGEND: [(Form, &str); 5] = [
    (Form::Ask, "request"),
    (Form::Tell, "response"),
    (Form::Data, "data transfer"),
    (Form::Rule, "metadata"),
    (Form::Pulse, "heartbeat"),
];
