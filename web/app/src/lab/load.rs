//! Heat map of per-node load: messages, bytes, responses, latency or queue length.

use leptos::prelude::*;

use shardlab_ui::player::Player;
use shardlab_ui::player::fact::{LoadCell, LoadFact, Session};
use shardlab_ui::views::chart::{Heat, HeatMap, Scale};

struct What {
    word: &'static str,
    title: &'static str,
    scale: Scale,
    of: fn(&LoadCell) -> u64,
}

const WHATS: [What; 5] = [
    What {
        word: "Messages",
        title: "Messages that came to each node",
        scale: Scale { unit: "messages/s", rate: true, wide: false },
        of: |cell| u64::from(cell.messages),
    },
    What {
        word: "Bytes",
        title: "Bytes that came to each node",
        scale: Scale { unit: "bytes/s", rate: true, wide: false },
        of: |cell| cell.bytes,
    },
    What {
        word: "Answers",
        title: "Requests that each node answered",
        scale: Scale { unit: "requests/s", rate: true, wide: false },
        of: |cell| u64::from(cell.answered),
    },
    What {
        word: "Latency",
        title: "Mean latency of the requests that each node answered",
        scale: Scale { unit: "us", rate: false, wide: false },
        of: |cell| cell.took.0.checked_div(u64::from(cell.answered)).unwrap_or(0),
    },
    What {
        word: "Queue",
        title: "Longest queue at each node",
        scale: Scale { unit: "messages", rate: false, wide: true },
        of: |cell| u64::from(cell.line),
    },
];

/// Returns the indices of the metrics that have data, and the one to show. An edit may leave the
/// selected metric without data.
fn shown(loads: &[LoadFact], chosen: usize) -> (Vec<usize>, usize) {
    let cells = || loads.iter().flat_map(|load| &load.nodes).flat_map(|(_, cells)| cells);
    let is_known = |at: &usize| cells().any(|cell| (WHATS[*at].of)(cell) > 0);
    let known: Vec<usize> = (0..WHATS.len()).filter(is_known).collect();
    let first = known.first().copied().unwrap_or(0);
    let shown = if known.contains(&chosen) { chosen } else { first };
    (known, shown)
}

/// Returns the heat map of all clusters and the result of `resolve_metric`.
fn heat(session: &Session, chosen: usize) -> (Heat, (Vec<usize>, usize)) {
    let loads = session.loads();
    let (known, shown) = shown(&loads, chosen);
    let what = &WHATS[shown];
    let several = loads.len() > 1;
    let end = session.end().0 as f64;
    let mut heat = Heat { title: what.title, scale: what.scale, end, ..Heat::default() };
    for load in &loads {
        heat.stretch = load.stretch.0 as f64;
        for (node, cells) in &load.nodes {
            heat.names.push(if several { format!("{} {node}", load.name) } else { node.clone() });
            heat.rows.push(cells.iter().map(what.of).collect());
        }
    }
    (heat, (known, shown))
}

/// The heat map and its metric selector. Hidden if there is no data.
#[component]
pub fn Load(
    player: Player,
    /// Incremented whenever more of the trace has been aggregated.
    read: RwSignal<u64>,
) -> impl IntoView {
    let chosen = RwSignal::new(0_usize);
    let both = Memo::new(move |_| {
        read.track();
        let chosen = chosen.get();
        player.read(|session| heat(session, chosen))
    });
    let known = Memo::new(move |_| both.with(|both| both.1.0.clone()));
    let shown = Memo::new(move |_| both.with(|both| both.1.1));
    let map = Memo::new(move |_| both.with(|both| both.0.clone()));
    let button = move |at: usize| {
        view! {
            <button type="button" data-load=WHATS[at].word aria-pressed=move || (shown.get() == at).to_string() on:click=move |_| chosen.set(at)>{WHATS[at].word}</button>
        }
    };
    view! {
        <Show when=move || !known.with(Vec::is_empty)>
            <div data-role="load">
                <div class="switch quantiles" role="group" aria-label="What the map of the nodes shows">
                    {move || known.get().into_iter().map(button).collect_view()}
                </div>
                <HeatMap player=player heat=map />
            </div>
        </Show>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_ui::player::fact::Span;

    #[test]
    fn what_is_marked_as_chosen_is_what_is_shown() {
        let busy = LoadCell { messages: 3, bytes: 90, line: 2, ..LoadCell::default() };
        let calm = LoadCell { line: 0, ..busy };
        let loads = |cell: LoadCell| {
            [LoadFact {
                name: String::new(),
                stretch: Span(1),
                nodes: vec![("n1".into(), vec![cell])],
            }]
        };
        let queue = WHATS.len() - 1;
        assert_eq!(shown(&loads(busy), queue), (vec![0, 1, queue], queue));
        // An edit removed the nodes' service time, and hence their queues.
        assert_eq!(shown(&loads(calm), queue), (vec![0, 1], 0));
        assert_eq!(shown(&[], queue), (vec![], 0));
    }
}
