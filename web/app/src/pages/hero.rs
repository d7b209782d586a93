//! The hero section of the start page: a live ring in which visitors add and crash nodes.
//!
//! `static/index.html` repeats the text and layout, to show them before the wasm module arrives.
//!
//! `Player` runs the simulation; its `inject_statement` adds a scenario command at the current
//! time. `Stage` draws the cluster, and `Caption` shows the scenario's narration.

use std::time::Duration;

use leptos::prelude::*;

use crate::lab::stage::Stage;
use crate::panels::caption::Caption;
use shardlab_layout::unit;
use shardlab_ui::lab::use_labs;
use shardlab_ui::player::session::{MemberStatus, PowerState, Role};
use shardlab_ui::player::{Player, speed};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::icon::Icon;

/// Index into the playback speeds. Selects a tenth of real time, slow enough to follow a message.
const SPEED_INDEX: usize = 6;

/// Common questions, each with a link to the page that answers it.
const QUESTIONS: [(&str, &str); 4] = [
    ("How should I shard my database?", "#advisor"),
    ("How much moves when 8 shards become 9?", "#gallery=paper-eight-to-nine&view=results"),
    ("What does one slow node do to p99?", "#gallery=load-slow-node&view=results"),
    ("Is a lease read safe when clocks drift?", "#gallery=reads-lease-drift&view=results"),
];

/// Key counts, summed over all clusters.
#[derive(Clone, Copy, PartialEq)]
struct KeyTotals {
    keys: u64,
    moved: u64,
    unavailable: u64,
    lost: u64,
}

#[component]
pub fn Hero(
    /// Scenario source.
    text: &'static str,
) -> impl IntoView {
    let player = Player::open(use_labs(), text);
    player.speed_index.set(SPEED_INDEX);
    player.playing.set(true);
    // Start the simulation after the first paint.
    request_animation_frame(move || set_timeout(move || player.request_frames(), Duration::ZERO));
    let totals = player.watch_snapshot(|snapshot| {
        let sum = |field: fn(&shardlab_ui::player::session::ClusterSnapshot) -> u64| {
            snapshot.clusters.iter().map(field).sum::<u64>()
        };
        KeyTotals {
            keys: sum(|cluster| cluster.live_keys),
            moved: sum(|cluster| cluster.moved_keys),
            unavailable: sum(|cluster| cluster.unavailable_keys),
            lost: sum(|cluster| cluster.lost_keys),
        }
    });
    let node_counts = player.watch_snapshot(|snapshot| {
        let storage: Vec<_> =
            snapshot.nodes.iter().filter(|node| node.role == Role::Storage).collect();
        let running = storage.iter().filter(|node| node.power == PowerState::Up).count();
        (running, storage.len())
    });
    // Baseline for showing only the keys that the latest join moved.
    let moved_before = RwSignal::new(0);
    let add_node = move |()| {
        moved_before.set(totals.get_untracked().moved);
        player.inject_statement(&format!(
            "join {}",
            player.read(|session| session.next_node_name(/* cluster */ None))
        ));
        player.play();
    };
    let crashed_node = player.watch_snapshot(|snapshot| {
        snapshot
            .nodes
            .iter()
            .find(|node| node.role == Role::Storage && node.power == PowerState::Down)
            .map(|node| node.name.clone())
    });
    let crash_label = Memo::new(move |_| {
        crashed_node
            .get()
            .map_or_else(|| "Crash a node".to_owned(), |name| format!("Restart {name}"))
    });
    let crash_icon = Memo::new(move |_| {
        if crashed_node.get().is_some() { "restart" } else { "crash" }.to_owned()
    });
    let crash_or_restart = move |()| {
        if let Some(name) = crashed_node.get_untracked() {
            player.inject_statement(&format!("restart {name}"));
            player.play();
            return;
        }
        let victim = player.snapshot.with_untracked(|snapshot| {
            snapshot
                .nodes
                .iter()
                .filter(|node| {
                    node.role == Role::Storage
                        && node.power == PowerState::Up
                        && node.member_status == MemberStatus::Serving
                })
                .max_by_key(|node| node.keys)
                .map(|node| node.name.clone())
        });
        if let Some(name) = victim {
            player.inject_statement(&format!("crash {name}"));
            player.play();
        }
    };
    let link = move || {
        player.text.track();
        player.read(|session| format!("#{}", session.share_link()))
    };
    let moved_fraction = move || {
        let KeyTotals { keys, moved, .. } = totals.get();
        if keys == 0 { 0.0 } else { moved.saturating_sub(moved_before.get()) as f64 / keys as f64 }
    };
    // Builds the `value` of a `HeroMetric`: the text, and whether the count is zero.
    let count_metric = |keys: u64| (unit::count(keys as f64), keys == 0);
    // The clock is in microseconds; show only whole milliseconds.
    let shown_time = move || unit::precise_timestamp(player.clock.get() / 1000 * 1000);
    view! {
        <section class="hero" aria-label="A running example">
            <div class="hero-text">
                <h1>"Build a distributed database, break it, and measure what happens."</h1>
                <div class="button-row hero-actions">
                    <a class="button main" href="#new" data-role="hero-build">"Build a cluster"</a>
                    <a class="button" href="#examples">"Browse examples"</a>
                </div>
                <p class="hero-tagline">
                    "Storage nodes share "{move || unit::count(totals.get().keys as f64)}
                    " keys on a hash ring, simulated in your browser. Every number is measured \
                     live."
                </p>
                <div class="button-row hero-buttons">
                    <Button label="Add a node" icon="plus" data_role="hero-add" on_press=add_node />
                    <Button label=crash_label icon=crash_icon data_role="hero-crash" on_press=crash_or_restart />
                    <a class="button" href=link data-role="hero-open">
                        <Icon name="open" />
                        <span>"Open in the lab"</span>
                    </a>
                </div>
                <dl class="hero-metrics">
                    <HeroMetric name="Nodes running" value=Memo::new(move |_| { let (up, total) = node_counts.get(); (if up == total { up.to_string() } else { format!("{up} of {total}") }, total == 0) }) color_class="neutral" />
                    <HeroMetric name="Last join moved" value=Memo::new(move |_| (unit::percent(moved_fraction()), moved_fraction() == 0.0)) color_class="moved" />
                    <HeroMetric name="Unavailable" value=Memo::new(move |_| count_metric(totals.get().unavailable)) color_class="waiting" />
                    <HeroMetric name="Data loss" value=Memo::new(move |_| count_metric(totals.get().lost)) color_class="fault" />
                </dl>
                <p class="hero-clock muted">
                    <button type="button" class="link" data-role="hero-play" on:click=move |_| player.toggle_playback()>
                        {move || if player.playing.get() { "Pause" } else { "Play" }}
                    </button>
                    " at "
                    <span class="mono">{shown_time}</span>
                    {move || format!(", {} of real time", speed::label(player.speed_index.get()))}
                </p>
                <nav class="hero-questions" aria-label="Common questions">
                    <h2>"Common questions"</h2>
                    <ul>{QUESTIONS.map(|(question, route)| view! { <li><a href=route>{question}</a></li> }).into_iter().collect_view()}</ul>
                </nav>
            </div>
            <div class="hero-stage">
                <Stage player=player label="A ring of storage nodes under traffic" />
                <Caption player=player />
            </div>
        </section>
    }
}

/// `value` holds the formatted number and whether it is zero.
#[component]
fn HeroMetric(
    name: &'static str,
    value: Memo<(String, bool)>,
    color_class: &'static str,
) -> impl IntoView {
    let is_zero = move || value.with(|(_, is_zero)| *is_zero);
    view! {
        <div class=format!("hero-metric {color_class}") class:idle=is_zero data-hero-metric=name>
            <dt>{name}</dt>
            <dd>{move || value.get().0}</dd>
        </div>
    }
}
