//! The hero section of the start page: a live hash ring in which visitors add and crash nodes.
//!
//! This is a real simulation, in which each button adds a statement to the scenario. "Open in the
//! lab" therefore continues the same run. `static/index.html` repeats the text and layout, to show
//! them before the wasm module arrives.

use std::time::Duration;

use leptos::prelude::*;

use crate::lab::stage::Stage;
use crate::panels::caption::Caption;
use shardlab_layout::unit;
use shardlab_ui::lab::use_labs;
use shardlab_ui::player::session::{ClusterSnapshot, MemberStatus, PowerState, Role, Snapshot};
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

impl KeyTotals {
    fn of(snapshot: &Snapshot) -> Self {
        let sum =
            |field: fn(&ClusterSnapshot) -> u64| snapshot.clusters.iter().map(field).sum::<u64>();
        Self {
            keys: sum(|cluster| cluster.live_keys),
            moved: sum(|cluster| cluster.moved_keys),
            unavailable: sum(|cluster| cluster.unavailable_keys),
            lost: sum(|cluster| cluster.lost_keys),
        }
    }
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
    let totals = player.watch_snapshot(KeyTotals::of);
    // The keys moved before the latest join, so that only the effect of that join is shown.
    let moved_before = RwSignal::new(0_u64);
    // The clock is in microseconds; show only whole milliseconds.
    let shown_time = move || unit::precise_timestamp(player.clock.get() / 1000 * 1000);
    let questions =
        QUESTIONS.map(|(question, route)| view! { <li><a href=route>{question}</a></li> });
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
                <HeroButtons player totals moved_before />
                <HeroMetrics player totals moved_before />
                <p class="hero-clock muted">
                    <button type="button" class="link" data-role="hero-play"
                        on:click=move |_| player.toggle_playback()>
                        {move || if player.playing.get() { "Pause" } else { "Play" }}
                    </button>
                    " at "
                    <span class="mono">{shown_time}</span>
                    {move || format!(", {} of real time", speed::label(player.speed_index.get()))}
                </p>
                <nav class="hero-questions" aria-label="Common questions">
                    <h2>"Common questions"</h2>
                    <ul>{questions.into_iter().collect_view()}</ul>
                </nav>
            </div>
            <div class="hero-stage">
                <Stage player=player label="A ring of storage nodes under traffic" />
                <Caption player=player />
            </div>
        </section>
    }
}

#[component]
fn HeroButtons(
    player: Player,
    totals: Memo<KeyTotals>,
    moved_before: RwSignal<u64>,
) -> impl IntoView {
    let run = move |statement: String| {
        player.inject_statement(&statement);
        player.play();
    };
    let add_node = move |()| {
        moved_before.set(totals.get_untracked().moved);
        let name = player.read(|session| session.next_node_name(/* cluster */ None));
        run(format!("join {name}"));
    };
    // One button crashes a node and then restarts it, so at most one node is down at a time.
    let crashed_node = player.watch_snapshot(crashed_node);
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
            run(format!("restart {name}"));
        } else if let Some(name) = player.snapshot.with_untracked(fullest_serving_node) {
            run(format!("crash {name}"));
        }
    };
    let link = move || {
        player.text.track();
        player.read(|session| format!("#{}", session.share_link()))
    };
    view! {
        <div class="button-row hero-buttons">
            <Button label="Add a node" icon="plus" data_role="hero-add" on_press=add_node />
            <Button label=crash_label icon=crash_icon data_role="hero-crash"
                on_press=crash_or_restart />
            <a class="button" href=link data-role="hero-open">
                <Icon name="open" />
                <span>"Open in the lab"</span>
            </a>
        </div>
    }
}

fn crashed_node(snapshot: &Snapshot) -> Option<String> {
    let mut storage = snapshot.nodes.iter().filter(|node| node.role == Role::Storage);
    storage.find(|node| node.power == PowerState::Down).map(|node| node.name.clone())
}

/// The running node with the most keys, whose crash is the most visible.
fn fullest_serving_node(snapshot: &Snapshot) -> Option<String> {
    let serving = snapshot.nodes.iter().filter(|node| {
        node.role == Role::Storage
            && node.power == PowerState::Up
            && node.member_status == MemberStatus::Serving
    });
    serving.max_by_key(|node| node.keys).map(|node| node.name.clone())
}

/// A number as the hero shows it.
#[derive(Clone, PartialEq)]
struct MetricValue {
    text: String,
    /// A zero is shown muted, without its metric's color.
    is_zero: bool,
}

impl MetricValue {
    fn count(keys: u64) -> Self {
        Self { text: unit::count(keys as f64), is_zero: keys == 0 }
    }

    fn running_nodes(snapshot: &Snapshot) -> Self {
        let storage = || snapshot.nodes.iter().filter(|node| node.role == Role::Storage);
        let total = storage().count();
        let running = storage().filter(|node| node.power == PowerState::Up).count();
        let text =
            if running == total { total.to_string() } else { format!("{running} of {total}") };
        Self { text, is_zero: total == 0 }
    }
}

#[component]
fn HeroMetrics(
    player: Player,
    totals: Memo<KeyTotals>,
    moved_before: RwSignal<u64>,
) -> impl IntoView {
    let running = player.watch_snapshot(MetricValue::running_nodes);
    let moved = Memo::new(move |_| {
        let KeyTotals { keys, moved, .. } = totals.get();
        let moved_by_join = moved.saturating_sub(moved_before.get());
        let fraction = if keys == 0 { 0.0 } else { moved_by_join as f64 / keys as f64 };
        MetricValue { text: unit::percent(fraction), is_zero: fraction == 0.0 }
    });
    let unavailable = Memo::new(move |_| MetricValue::count(totals.get().unavailable));
    let lost = Memo::new(move |_| MetricValue::count(totals.get().lost));
    view! {
        <dl class="hero-metrics">
            <HeroMetric name="Nodes running" value=running color_class="neutral" />
            <HeroMetric name="Last join moved" value=moved color_class="moved" />
            <HeroMetric name="Unavailable" value=unavailable color_class="waiting" />
            <HeroMetric name="Data loss" value=lost color_class="fault" />
        </dl>
    }
}

#[component]
fn HeroMetric(
    name: &'static str,
    value: Memo<MetricValue>,
    color_class: &'static str,
) -> impl IntoView {
    let is_zero = move || value.with(|value| value.is_zero);
    view! {
        <div class=format!("hero-metric {color_class}") class:idle=is_zero data-hero-metric=name>
            <dt>{name}</dt>
            <dd>{move || value.get().text}</dd>
        </div>
    }
}
