//! A Venn diagram of a key's write set and read set, shown beside the ring.

use leptos::prelude::*;
use shardlab_lab_quorum::quorum_sets::{QuorumSet, QuorumSetsView, quorum_sets};
use shardlab_lab_quorum::view_model::KeyReplicaView;
use shardlab_layout::figure::{CHAR_WIDTH, Figure, centered};
use shardlab_layout::point::Rect;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::views::display::short_name;
use shardlab_ui::views::figure;

const STACKED_HEIGHT: f64 = 300.0;
const MIN_RING_HEIGHT: f64 = 180.0;

/// Divides a cluster's frame between the diagram, if it fits, and the ring.
pub(crate) fn split_frame(frame: Rect) -> (Option<Rect>, Rect) {
    if frame.width >= 640.0 {
        let half = Rect { width: frame.width / 2.0, ..frame };
        (Some(half), Rect { x: frame.x + half.width, ..half })
    } else if frame.height >= STACKED_HEIGHT + MIN_RING_HEIGHT {
        let ring =
            Rect { y: frame.y + STACKED_HEIGHT, height: frame.height - STACKED_HEIGHT, ..frame };
        (Some(Rect { height: STACKED_HEIGHT, ..frame }), ring)
    } else {
        (None, frame)
    }
}

#[component]
pub(crate) fn QuorumSets(player: Player, cluster: usize, frame: Memo<Rect>) -> impl IntoView {
    let sets = player.watch_text(move |session| {
        player.coarse_revision.track();
        quorum_sets(session, cluster, &player.lookup_key.read()).unwrap_or_default()
    });
    let bounds = move || split_frame(frame.get()).0;
    let px = move |side: fn(Rect) -> f64| move || format!("{}px", bounds().map_or(0.0, side));
    let is_tall = move || bounds().is_some_and(|it| it.height > 420.0 && it.width > 480.0);
    view! {
        <div class="quorum-sets" class:tall=is_tall data-role="quorum-sets" hidden=move || bounds().is_none()
            tabindex="0" role="group" aria-label="Read and write sets"
            style:left=px(|it| it.x) style:top=px(|it| it.y) style:width=px(|it| it.width) style:height=px(|it| it.height)>
            <p class="quorum-rule" data-role="quorum-rule"><b>{move || sets.with(inequality)}</b>{move || sets.with(guarantee)}</p>
            {figure::responsive("quorum-venn", move |width| Some(diagram(&sets.read(), width, if is_tall() { 280.0 } else { 176.0 })))}
            <p class="quorum-outcome" data-role="quorum-outcome">{move || sets.with(outcome)}</p>
        </div>
    }
}

fn must_overlap(sets: &QuorumSetsView) -> bool {
    sets.read_quorum + sets.write_quorum > sets.replicas
}

fn inequality(sets: &QuorumSetsView) -> String {
    let sign = if must_overlap(sets) { '>' } else { '≤' };
    format!("R + W {sign} N: {} + {} {sign} {}", sets.read_quorum, sets.write_quorum, sets.replicas)
}

fn guarantee(sets: &QuorumSetsView) -> &'static str {
    if sets.write.iter().chain(&sets.read).any(|set| set.level.is_some()) {
        "A consistency level overrides these defaults here."
    } else if !must_overlap(sets) {
        "A read set can miss a write set."
    } else if sets.is_sloppy {
        "Fallbacks count toward W, so the sets can still miss."
    } else {
        "Every read set overlaps every write set."
    }
}

/// Whether a node is in the write set and in the read set.
fn membership(sets: &QuorumSetsView, node: &KeyReplicaView) -> [bool; 2] {
    [&sets.write, &sets.read]
        .map(|set| set.as_ref().is_some_and(|it| it.members.contains(&node.node)))
}

fn outcome(sets: &QuorumSetsView) -> String {
    let shared = sets.nodes.iter().filter(|node| membership(sets, node) == [true, true]);
    let shared = shared.map(|node| short_name(&node.name)).collect::<Vec<_>>().join(", ");
    let succeeded = [&sets.write, &sets.read].map(|set| set.as_ref().map(|it| it.value.is_some()));
    let key = &sets.key;
    match succeeded {
        [None, None] => "Waiting for a read or write.".to_owned(),
        [_, Some(false)] => format!("Too few replicas answered the read of {key}."),
        [Some(false), _] => format!("Too few nodes acknowledged the write of {key}."),
        [Some(_), None] => format!("The write of {key} is acknowledged; no read has followed."),
        [None, Some(_)] => format!("No recent write of {key} finished before this read."),
        _ => match (shared.is_empty(), sets.read_covers_write) {
            (false, true) => format!("The sets overlap at {shared}, so the read found the write."),
            (false, false) => {
                format!("The sets overlap at {shared}, but the write was no longer there.")
            }
            (true, true) => {
                "No overlap, but the write had reached the read set in time.".to_owned()
            }
            (true, false) => "No overlap: the read missed the write.".to_owned(),
        },
    }
}

/// Shortens each generated sibling value, such as `#1391241164 (100 B)`, to its last digits.
fn abbreviate(values: &str) -> String {
    let siblings = values.split(" | ").map(|value| {
        let stamp =
            value.strip_prefix('#').and_then(|it| it.split_once(" (")?.0.parse::<u64>().ok());
        stamp.map_or_else(|| value.to_owned(), |stamp| format!("#{}", stamp % 10_000))
    });
    siblings.collect::<Vec<_>>().join(" | ")
}

fn set_label(title: &str, key: &str, set: &QuorumSet) -> String {
    let level = set.level.map(|level| format!(" ({level})")).unwrap_or_default();
    match &set.value {
        Some(value) => format!("{title}{level}: {key} = {}", abbreviate(value)),
        None => format!("{title}{level}: no quorum"),
    }
}

fn diagram(sets: &QuorumSetsView, width: f64, height: f64) -> Figure {
    let mut figure = Figure { height, description: outcome(sets), ..Figure::default() };
    // This order makes each set contiguous.
    let order = [[true, false], [true, true], [false, true], [false, false]];
    let mut nodes: Vec<_> = sets.nodes.iter().map(|node| (node, membership(sets, node))).collect();
    nodes.sort_by_key(|(_, member)| order.iter().position(|it| it == member));
    let column = width / nodes.len().max(1) as f64;
    let styles = [
        (&sets.write, "Write set", "write-set", "strong moved", 24.0, 10.0),
        (&sets.read, "Read set", "read-set", "strong good", 38.0, height - 10.0),
    ];
    for (index, (set, title, class, text_class, y, label_y)) in styles.into_iter().enumerate() {
        let Some(set) = set else { continue };
        let first = nodes.iter().position(|(_, member)| member[index]).unwrap_or(0);
        let inset = 2.0 + 4.0 * index as f64;
        let bounds = Rect {
            x: first as f64 * column + inset,
            y,
            width: set.members.len() as f64 * column - 2.0 * inset,
            height: height - 62.0,
        };
        figure.rect(class, bounds, 20.0);
        let bold_char_width = CHAR_WIDTH * 1.25;
        let label = unit::truncate(set_label(title, &sets.key, set), width / bold_char_width);
        let margin = label.chars().count() as f64 * bold_char_width / 2.0;
        figure.text(text_class, bounds.center().x.min(width - margin).max(margin), label_y, label);
    }
    for (index, (node, member)) in nodes.into_iter().enumerate() {
        draw_node(&mut figure, node, member == [true, true], (index as f64 + 0.5) * column, column);
    }
    figure
}

fn draw_node(figure: &mut Figure, node: &KeyReplicaView, is_shared: bool, x: f64, width: f64) {
    let (y, size) = (figure.height / 2.0 - 18.0, (figure.height * 0.23).min(width - 16.0));
    figure.rect(
        if node.is_up { "box" } else { "box fault" },
        centered(x, y, size, size),
        size / 2.0,
    );
    figure.text("strong", x, y, short_name(&node.name));
    let (class, role) = match node.preference_rank {
        _ if is_shared => ("strong", "overlap"),
        Some(_) => ("", "replica"),
        None => ("", "fallback"),
    };
    let state = match node.hints.first() {
        _ if !node.is_up => "now down".to_owned(),
        Some((target, _)) if node.values.is_empty() => format!("hint for {}", short_name(target)),
        _ if node.values.is_empty() => "now empty".to_owned(),
        _ => format!("now {}", abbreviate(&node.values.join(" | "))),
    };
    let fit = |text| unit::truncate(text, (width - 20.0) / CHAR_WIDTH);
    figure.text(class, x, y + size / 2.0 + 14.0, fit(role.to_owned()));
    figure.text("small", x, y + size / 2.0 + 32.0, fit(state));
}
