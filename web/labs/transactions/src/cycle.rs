//! The graphs that explain a history: dependencies between transactions, and deadlocks.
//!
//! A history is serializable if its dependency graph has no cycle (Adya, 1999). An edge is `wr` if
//! its target read what its source wrote, `ww` if the target overwrote it, and `rw` if the target
//! overwrote what the source read. In write skew, for example, `t1` and `t2` each overwrite a row
//! that the other has read, which makes a cycle of two `rw` edges. The checker finds the cycles,
//! and this module highlights them and puts each edge into words.
//!
//! A deadlock is a cycle of sessions that wait for each other's locks, and is drawn the same way.
//! Lengths are in pixels. The crate root defines the terms.

use leptos::prelude::*;
use shardlab_lab_transactions::explain::{Dependency, Witness, dependencies, witnesses};
use shardlab_lab_transactions::inspect::{DatabaseView, SessionStepView};
use shardlab_lab_transactions::verdict::AnomalyFinding;
use shardlab_lab_transactions::{DependencyEdge, DependencyKind};
use shardlab_layout::unit;

use super::chart::{self, Diagram};
use super::labels;

const NODE_WIDTH: usize = 64;
/// The distance between the centers of adjacent nodes.
const NODE_PITCH: usize = 140;
const MAX_NAME_CHARS: f64 = 8.0;
const MAX_LABEL_CHARS: f64 = 11.0;
/// The vertical distance between the edges that detour below the nodes.
const DETOUR_SPACING: usize = 20;

// Vertical positions in a graph.
const NODE_TOP: usize = 9;
const NODE_HEIGHT: usize = 22;
const NODE_MIDDLE: usize = NODE_TOP + NODE_HEIGHT / 2;
const NODE_BOTTOM: usize = NODE_TOP + NODE_HEIGHT;
/// Relative SVG paths that draw an arrowhead at the end of a line.
const ARROWHEAD_RIGHT: &str = "m-6-4l6 4l-6 4";
const ARROWHEAD_UP: &str = "m-4 6l4-6l4 6";
/// A detour starts this far right of a node's center and ends this far left of one, so that the
/// edges that leave and enter a node do not overlap.
const DETOUR_OFFSET: usize = 8;

/// A transaction or a session.
#[derive(Clone, Copy, PartialEq)]
struct GraphNode<'a> {
    name: &'a str,
    /// The index of the session, which selects the color.
    session: usize,
}

/// `from` and `to` index the graph's nodes.
struct Edge {
    from: usize,
    to: usize,
    label: String,
    highlighted: bool,
}

/// Explains each dependency by its two *witnesses*: the steps at its ends, each with the value that
/// it read or wrote. An anti-dependency also lists its *premises*: the write-read and write-write
/// edges from the writer of the version that was read and then overwritten.
fn explanation(db: &DatabaseView, dependency_edges: &[DependencyEdge]) -> AnyView {
    let lines = dependency_edges.iter().map(|dependency| {
        let witness_item = |Witness { step: index, value }| {
            let step = &db.steps[index];
            let version = value.map_or_else(
                || format!("no {}", dependency.key),
                |value| format!("{} = {value}", dependency.key),
            );
            let text = format!("{}: {}", db.sessions[step.session], step.step.text());
            view! { <li><code>{text}</code>{format!(" (step {}, {version})", index + 1)}</li> }
        };
        let witness_items = witnesses(db, dependency).into_iter().flatten().map(witness_item);
        let premises = dependency.premises().map(|premises| {
            view! { <details data-role="premises"><summary>"Follows from"</summary>{explanation(db, &premises)}</details> }
        });
        view! { <li>{labels::dependency(db, dependency)}<ul>{witness_items.collect_view()}</ul>{premises}</li> }
    });
    view! { <ul>{lines.collect_view()}</ul> }.into_any()
}

fn finding(db: &DatabaseView, finding: &AnomalyFinding) -> impl IntoView + use<> {
    view! {
        <details class="finding" data-role="finding">
            <summary>{finding.text()}<small>{finding.name}</small></summary>
            {explanation(db, &finding.edges)}
        </details>
    }
}

/// The wait-for graph of each deadlock, the dependency graph and the anomalies.
#[component]
pub(crate) fn Analysis(database: Memo<Option<DatabaseView>>) -> impl IntoView {
    let dependency_edges =
        Memo::new(move |_| database.read().as_ref().map(dependencies).unwrap_or_default());
    let deadlock_indices = move || 0..database.read().iter().flat_map(deadlocks).count();
    let deadlock = move |index: usize| {
        let database = database.read();
        let db = database.as_ref()?;
        let step = deadlocks(db).nth(index)?;
        Some(deadlock_graph(db, step))
    };
    let dependencies_outside_anomalies = move || {
        let database = database.read();
        let others: Vec<DependencyEdge> = dependency_edges
            .get()
            .into_iter()
            .filter_map(|dependency| (!dependency.in_anomaly).then_some(dependency.edge))
            .collect();
        if others.is_empty() {
            return None;
        }
        let list = explanation(database.as_ref()?, &others);
        Some(view! { <details class="finding"><summary>"Dependencies"</summary>{list}</details> })
    };
    let findings =
        |db: &DatabaseView| db.findings.iter().map(|anomaly| finding(db, anomaly)).collect_view();
    view! {
        <For each=deadlock_indices key=|index| *index let:index>
            <Diagram label="Deadlock">{move || deadlock(index)}</Diagram>
        </For>
        <Show when=move || !dependency_edges.read().is_empty()>
            <Diagram label="Dependencies">
                {move || database.read().as_ref().map(|db| dependency_graph(db, &dependency_edges.read()))}
            </Diagram>
        </Show>
        {dependencies_outside_anomalies}
        {move || database.read().as_ref().map(findings)}
    }
}

/// The steps at which the database detected a deadlock.
fn deadlocks(db: &DatabaseView) -> impl Iterator<Item = &SessionStepView> {
    db.steps.iter().filter(|step| !step.conflict.cycle.is_empty())
}

fn deadlock_graph(db: &DatabaseView, step: &SessionStepView) -> impl IntoView + use<> {
    let (mut nodes, mut edges) = (Vec::new(), Vec::new());
    // Each session in the cycle waits for the next one's lock on `row`.
    for (from, (name, row)) in step.conflict.cycle.iter().enumerate() {
        let session = db.sessions.iter().position(|session| session == name).unwrap_or(0);
        nodes.push(GraphNode { name, session });
        let to = (from + 1) % step.conflict.cycle.len();
        edges.push(Edge { from, to, label: format!("waits: {row}"), highlighted: true });
    }
    graph("Deadlock", &nodes, &edges)
}

/// Draws the transactions and their dependencies, and highlights the edges of anomalies.
fn dependency_graph(db: &DatabaseView, dependency_edges: &[Dependency]) -> impl IntoView + use<> {
    let (mut nodes, mut edges) = (Vec::new(), Vec::new());
    for Dependency { edge: dependency, in_anomaly: highlighted } in dependency_edges {
        // Transactions become nodes in the order in which the edges mention them.
        let [from, to] = [dependency.from, dependency.to].map(|id| {
            let transaction = &db.transactions[id as usize];
            let node = GraphNode { name: &transaction.name, session: transaction.session };
            nodes.iter().position(|known| *known == node).unwrap_or_else(|| {
                nodes.push(node);
                nodes.len() - 1
            })
        });
        let kind = match dependency.kind {
            DependencyKind::WriteWrite => "ww",
            DependencyKind::WriteRead => "wr",
            DependencyKind::ReadWrite | DependencyKind::PredicateReadWrite => "rw",
            // Session or real-time order.
            DependencyKind::Order => "order",
        };
        edges.push(Edge {
            from,
            to,
            label: format!("{kind} {}", dependency.key),
            highlighted: *highlighted,
        });
    }
    graph("Dependencies", &nodes, &edges)
}

/// Draws nodes in a row. An edge to the next node is straight; every other edge detours below the
/// row, at a depth of its own.
fn graph(title: &'static str, nodes: &[GraphNode<'_>], edges: &[Edge]) -> impl IntoView + use<> {
    let center_x = |index: usize| index * NODE_PITCH + NODE_WIDTH / 2 + 1;
    let boxes = nodes.iter().enumerate().map(|(index, GraphNode { name, session })| {
        view! {
            <rect class="span" style=("--hue", chart::hue(*session)) x=center_x(index) - NODE_WIDTH / 2 y=NODE_TOP width=NODE_WIDTH height=NODE_HEIGHT rx="11"></rect>
            <text class="symbol" x=center_x(index) y="24">{unit::truncate((*name).to_owned(), MAX_NAME_CHARS)}</text>
        }
    });
    // Drawing the arrows advances `detour_y` and adds each edge to the text alternative.
    let mut detour_y = NODE_BOTTOM + 3;
    let mut description = title.to_owned();
    let arrows = edges.iter().map(|edge| {
        let (from, to) = (center_x(edge.from), center_x(edge.to));
        let (path, label_y) = if edge.to == edge.from + 1 {
            let (start_x, tip_x) = (from + NODE_WIDTH / 2, to - NODE_WIDTH / 2);
            (format!("M{start_x} {NODE_MIDDLE}H{tip_x}{ARROWHEAD_RIGHT}"), NODE_MIDDLE - 6)
        } else {
            // Down from the source, across, and up to the target.
            detour_y += DETOUR_SPACING;
            let start_x = from + DETOUR_OFFSET;
            let (tip_x, tip_y) = (to - DETOUR_OFFSET, NODE_BOTTOM + 1);
            let path = format!("M{start_x} {NODE_BOTTOM}V{detour_y}H{tip_x}V{tip_y}{ARROWHEAD_UP}");
            (path, detour_y - 5)
        };
        let (from_name, to_name) = (nodes[edge.from].name, nodes[edge.to].name);
        description += &format!("; {from_name} to {to_name}, {}", edge.label);
        let class = if edge.highlighted { "dependency highlighted" } else { "dependency" };
        let x = from.min(to) + NODE_PITCH / 2;
        let label = unit::truncate(edge.label.clone(), MAX_LABEL_CHARS);
        view! { <path class=class d=path></path><text text-anchor="middle" x=x y=label_y>{label}</text> }
    });
    let arrows = arrows.collect_view();
    let width = nodes.len().saturating_sub(1) * NODE_PITCH + NODE_WIDTH + 2;
    view! {
        <svg width=width height=detour_y + 4 role="img" aria-label=description data-role="cycle">{arrows}{boxes.collect_view()}</svg>
    }
}
