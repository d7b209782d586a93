//! Dependency graphs with anomaly cycles highlighted, and wait-for graphs of deadlocks.

use leptos::prelude::*;
use shardlab_lab_transactions::explain::{Witness, dependencies, witnesses};
use shardlab_lab_transactions::fact::{DatabaseFact, StepFact};
use shardlab_lab_transactions::verdict::Finding;
use shardlab_lab_transactions::{Dependence, Link};
use shardlab_layout::unit;

use super::chart::{self, Diagram};
use super::word;

const NODE: usize = 64;
const PITCH: usize = 140;

/// `from` and `to` index the graph's nodes.
struct Edge {
    from: usize,
    to: usize,
    label: String,
    is_lit: bool,
}

/// Explains each dependency with the statements and versions that witness it. Derived dependencies
/// expand to their premises.
fn explained(fact: &DatabaseFact, links: &[Link]) -> AnyView {
    let lines = links.iter().map(|link| {
        let end = |(at, value): Witness| {
            let step = &fact.steps[at];
            let version = value.map_or_else(
                || format!("no {}", link.key),
                |value| format!("{} = {value}", link.key),
            );
            let text = format!("{}: {}", fact.sessions[step.session], step.step.text());
            view! { <li><code>{text}</code>{format!(" (step {}, {version})", at + 1)}</li> }
        };
        let ends = witnesses(fact, link).into_iter().flatten().map(end);
        let premises = link.premises().map(|both| {
            view! { <details data-role="premises"><summary>"Follows from"</summary>{explained(fact, &both)}</details> }
        });
        view! { <li>{word::link(fact, link)}<ul>{ends.collect_view()}</ul>{premises}</li> }
    });
    view! { <ul>{lines.collect_view()}</ul> }.into_any()
}

fn finding(fact: &DatabaseFact, finding: &Finding) -> impl IntoView + use<> {
    view! {
        <details class="finding" data-role="finding">
            <summary>{finding.text()}<small>{finding.name}</small></summary>
            {explained(fact, &finding.links)}
        </details>
    }
}

/// The wait-for graph of each deadlock, the dependency graph and the anomalies.
#[component]
pub(crate) fn Analysis(database: Memo<Option<DatabaseFact>>) -> impl IntoView {
    let links = Memo::new(move |_| database.read().as_ref().map(dependencies).unwrap_or_default());
    let deadlock_indices = move || 0..database.read().iter().flat_map(deadlocks).count();
    let deadlock = move |index| {
        database
            .read()
            .as_ref()
            .and_then(|fact| Some(deadlock_graph(fact, deadlocks(fact).nth(index)?)))
    };
    let other_links = move || {
        let database = database.read();
        let others: Vec<Link> = links
            .get()
            .into_iter()
            .filter_map(|(link, is_lit)| (!is_lit).then_some(link))
            .collect();
        let list = explained(database.as_ref().filter(|_| !others.is_empty())?, &others);
        Some(view! { <details class="finding"><summary>"Dependencies"</summary>{list}</details> })
    };
    let findings =
        |fact: &DatabaseFact| fact.findings.iter().map(|it| finding(fact, it)).collect_view();
    view! {
        <For each=deadlock_indices key=|index| *index let:index>
            <Diagram label="Deadlock">{move || deadlock(index)}</Diagram>
        </For>
        <Show when=move || !links.read().is_empty()>
            <Diagram label="Dependencies">
                {move || database.read().as_ref().map(|fact| dependency_graph(fact, &links.read()))}
            </Diagram>
        </Show>
        {other_links}
        {move || database.read().as_ref().map(findings)}
    }
}

fn deadlocks(fact: &DatabaseFact) -> impl Iterator<Item = &StepFact> {
    fact.steps.iter().filter(|step| !step.met.cycle.is_empty())
}

fn deadlock_graph(fact: &DatabaseFact, step: &StepFact) -> impl IntoView + use<> {
    let (mut nodes, mut edges) = (Vec::new(), Vec::new());
    for (from, (name, row)) in step.met.cycle.iter().enumerate() {
        nodes.push((&**name, fact.sessions.iter().position(|it| it == name).unwrap_or(0)));
        let to = (from + 1) % step.met.cycle.len();
        edges.push(Edge { from, to, label: format!("waits: {row}"), is_lit: true });
    }
    graph("Deadlock", &nodes, &edges)
}

fn dependency_graph(fact: &DatabaseFact, links: &[(Link, bool)]) -> impl IntoView + use<> {
    let (mut nodes, mut edges) = (Vec::new(), Vec::new());
    for (link, is_lit) in links {
        let [from, to] = [link.from, link.to].map(|id| {
            let span = &fact.transactions[id as usize];
            let node = (span.name.as_str(), span.session);
            nodes.iter().position(|it| *it == node).unwrap_or_else(|| {
                nodes.push(node);
                nodes.len() - 1
            })
        });
        let kind = match link.how {
            Dependence::Replaced => "ww",
            Dependence::Read => "wr",
            Dependence::Outdated | Dependence::Appeared => "rw",
            Dependence::Later => "then",
        };
        edges.push(Edge { from, to, label: format!("{kind} {}", link.key), is_lit: *is_lit });
    }
    graph("Dependencies", &nodes, &edges)
}

/// Draws (name, session) nodes in a row. Edges that do not lead to the next node are routed below.
fn graph(title: &'static str, nodes: &[(&str, usize)], edges: &[Edge]) -> impl IntoView + use<> {
    let middle = |at: usize| at * PITCH + NODE / 2 + 1;
    let boxes = nodes.iter().enumerate().map(|(at, (name, session))| {
        view! {
            <rect class="span" style=("--hue", chart::hue(*session)) x=middle(at) - NODE / 2 y="9" width=NODE height="22" rx="11"></rect>
            <text class="sign" x=middle(at) y="24">{unit::cut((*name).to_owned(), 8.0)}</text>
        }
    });
    let (mut lane, mut said) = (34_usize, title.to_owned());
    let arrows = edges.iter().map(|edge| {
        let (from, to) = (middle(edge.from), middle(edge.to));
        let (path, y) = if edge.to == edge.from + 1 {
            (format!("M{} 20H{}m-6-4l6 4l-6 4", from + NODE / 2, to - NODE / 2), 14)
        } else {
            lane += 20;
            (format!("M{} 31V{lane}H{}V32m-4 6l4-6l4 6", from + 8, to - 8), lane - 5)
        };
        said.extend(["; ", nodes[edge.from].0, " to ", nodes[edge.to].0, ", ", &edge.label]);
        let class = if edge.is_lit { "depends lit" } else { "depends" };
        let (x, label) = (from.min(to) + PITCH / 2, unit::cut(edge.label.clone(), 11.0));
        view! { <path class=class d=path></path><text text-anchor="middle" x=x y=y>{label}</text> }
    });
    let (arrows, width) = (arrows.collect_view(), nodes.len().saturating_sub(1) * PITCH + NODE + 2);
    view! {
        <svg width=width height=lane + 4 role="img" aria-label=said data-role="cycle">{arrows}{boxes.collect_view()}</svg>
    }
}
