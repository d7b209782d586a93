//! Graphs of transactions: their dependencies with the cycle of an anomaly lit, and the waits of each deadlock.

use shardlab_view::prelude::*;

use super::{chart, word};
use crate::layout::unit;
use shardlab::labs::transactions::explain::{Witness, dependencies, witnesses};
use shardlab::labs::transactions::fact::DatabaseFact;
use shardlab::labs::transactions::verdict::Finding;
use shardlab::labs::transactions::{Dependence, Link};

/// How wide a transaction is drawn, and how far it is to the next one.
const NODE: usize = 64;
const PITCH: usize = 140;

/// An arrow between two transactions, by their places in the drawing.
struct Edge {
    from: usize,
    to: usize,
    label: String,
    is_lit: bool,
}

/// Each dependency in a sentence, with the two statements and versions that make it. A derived one opens into its premises.
fn explained(fact: &DatabaseFact, links: &[Link]) -> View {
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
    view! { <ul>{lines.collect_view()}</ul> }
}

/// One anomaly.
pub fn finding(fact: &DatabaseFact, finding: &Finding) -> View {
    view! {
        <details class="finding" data-role="finding">
            <summary>{finding.text()}<small>{finding.name}</small></summary>
            {explained(fact, &finding.links)}
        </details>
    }
}

/// Each deadlock alone, and the dependencies.
pub fn graphs(fact: &DatabaseFact) -> View {
    let cycles = fact.steps.iter().map(|step| &step.met.cycle).filter(|it| !it.is_empty());
    let deadlocks = cycles.map(|cycle| {
        let (mut nodes, mut edges) = (Vec::new(), Vec::new());
        for (from, (name, row)) in cycle.iter().enumerate() {
            nodes.push((&**name, fact.sessions.iter().position(|it| it == name).unwrap_or(0)));
            edges.push(Edge {
                from,
                to: (from + 1) % cycle.len(),
                label: format!("waits: {row}"),
                is_lit: true,
            });
        }
        graph("Deadlock", &nodes, &edges)
    });
    let (mut nodes, mut edges, mut others) = (Vec::new(), Vec::new(), Vec::new());
    for (link, is_lit) in dependencies(fact) {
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
        edges.push(Edge { from, to, label: format!("{kind} {}", link.key), is_lit });
        others.extend((!is_lit).then_some(link));
    }
    let others = (!others.is_empty()).then(|| {
view! { <details class="finding"><summary>"Dependencies"</summary>{explained(fact, &others)}</details> }
});
    view! {
        {deadlocks.collect_view()}
        {(!nodes.is_empty()).then(|| graph("Dependencies", &nodes, &edges))}
        {others}
    }
}

/// Transactions in a row, by name and session. An edge that does not lead to the next one gets a lane of its own below them.
fn graph(title: &'static str, nodes: &[(&str, usize)], edges: &[Edge]) -> View {
    let middle = |at: usize| at * PITCH + NODE / 2 + 1;
    let boxes = nodes.iter().enumerate().map(|(at, (name, session))| {
        view! {
            <rect class="span" style=chart::hue(*session) x=middle(at) - NODE / 2 y="9" width=NODE height="22" rx="11"></rect>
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
    let (arrows, width) = (arrows.collect_view(), (nodes.len() - 1) * PITCH + NODE + 2);
    view! {
        <div class="versions" tabindex="0" role="group" aria-label=title>
            <svg width=width height=lane + 4 role="img" aria-label=said data-role="cycle">{arrows}{boxes.collect_view()}</svg>
        </div>
    }
}
