//! The graphs that explain a history: dependencies between transactions, and deadlocks.
//!
//! A history is serializable if its dependency graph has no cycle (Adya, 1999). An edge is `wr` if
//! its target read what its source wrote, `ww` if the target overwrote it, and `rw` if the target
//! overwrote what the source read. In write skew, for example, `t1` and `t2` each overwrite a row
//! that the other has read, which makes a cycle of two `rw` edges. The checker finds the cycles,
//! and this module highlights them and puts each edge into words.
//!
//! A deadlock is a cycle of sessions that wait for each other's locks, and is drawn the same way.
//! The `graph` module does the drawing. The crate root defines the terms.

use leptos::prelude::*;
use shardlab_lab_transactions::check::verdict::AnomalyFinding;
use shardlab_lab_transactions::system::message::LockWait;
use shardlab_lab_transactions::view::explain::{Dependency, Witness, dependencies, witnesses};
use shardlab_lab_transactions::view::inspect::{DatabaseView, SessionStepView};
use shardlab_lab_transactions::{DependencyEdge, DependencyKind};
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;
use shardlab_ui::widgets::transient_list::transient_list;

use super::chart::Diagram;
use super::graph::{self, Arrow, Vertex};
use super::labels;
use shardlab_lab_transactions::check::history::TransactionStatus;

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
            view! {
                <details data-role="premises">
                    <summary>"Follows from"</summary>
                    {explanation(db, &premises)}
                </details>
            }
        });
        view! {
            <li>
                {labels::dependency(db, dependency)}
                <ul>{witness_items.collect_view()}</ul>
                {premises}
            </li>
        }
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
        Memo::new(move |_| database.read().as_ref().map_or_default(dependencies));
    let deadlock_indices =
        move || (0..database.read().iter().flat_map(deadlocks).count()).collect::<Vec<_>>();
    let deadlock = move |index: usize| {
        unsubscribe_on_cleanup();
        let database = database.read();
        let db = database.as_ref()?;
        let step = deadlocks(db).nth(index)?;
        Some(deadlock_graph(db, step))
    };
    let deadlock_diagram = move |index: ReadSignal<usize>| {
        view! { <Diagram label="Deadlock">{move || deadlock(index.get())}</Diagram> }.into_any()
    };
    let dependencies_outside_anomalies = move || {
        unsubscribe_on_cleanup();
        let database = database.read();
        let others: Vec<DependencyEdge> = dependency_edges
            .get()
            .into_iter()
            .filter_map(|dependency| (!dependency.in_anomaly).then_some(dependency.edge))
            .collect();
        if others.is_empty() {
            return None;
        }
        Some(explanation(database.as_ref()?, &others))
    };
    let findings =
        |db: &DatabaseView| db.findings.iter().map(|anomaly| finding(db, anomaly)).collect_view();
    view! {
        {transient_list(deadlock_indices, |index: &usize| *index, deadlock_diagram)}
        <Show when=move || !dependency_edges.read().is_empty()>
            <details class="finding">
                <summary>"Dependency graph"</summary>
                <Diagram label="Dependencies">
                    {move || {
                        unsubscribe_on_cleanup();
                        let database = database.read();
                        database.as_ref().map(|db| dependency_graph(db, &dependency_edges.read()))
                    }}
                </Diagram>
                {dependencies_outside_anomalies}
            </details>
        </Show>
        {move || database.read().as_ref().map(findings)}
        {move || database.read().as_ref().and_then(violated_levels)}
    }
}

/// Products and the literature give the same names to different levels, so naming the violated level
/// alone would suggest that a correct database is broken.
fn violated_levels(db: &DatabaseView) -> Option<AnyView> {
    let levels = db.weakest_violated_levels.join(" or ").replace('-', " ");
    let violates_namesake = db.weakest_violated_levels.contains(&"repeatable-read");
    let text = if db.isolation.level == "repeatable-read" && violates_namesake {
        "No order of running these transactions one at a time gives this result. Many databases \
         allow that at the level that they call repeatable read. Serializable prevents it."
            .to_owned()
    } else {
        format!("As the literature defines the levels, {levels} would prevent this result.")
    };
    (!levels.is_empty()).then(|| view! { <small data-role="ruled-out">{text}</small> }.into_any())
}

/// The steps at which the database detected a deadlock.
fn deadlocks(db: &DatabaseView) -> impl Iterator<Item = &SessionStepView> {
    db.steps.iter().filter(|step| !step.conflict.cycle.is_empty())
}

fn deadlock_graph(db: &DatabaseView, step: &SessionStepView) -> AnyView {
    let (mut vertices, mut arrows) = (Vec::new(), Vec::new());
    // Each session in the cycle waits for the next one's lock on `row`.
    for (from, LockWait { session: name, row }) in step.conflict.cycle.iter().enumerate() {
        let session = db.sessions.iter().position(|session| session == name).unwrap_or(0);
        let status = Some(TransactionStatus::Open);
        vertices.push(Vertex { name: name.to_string(), session, status, ..Vertex::default() });
        let ends = [from, (from + 1) % step.conflict.cycle.len()];
        arrows.push(Arrow {
            ends,
            label: format!("waits: {row}"),
            is_in_cycle: true,
            ..Arrow::default()
        });
    }
    graph::draw(&vertices, &arrows)
}

/// Draws the transactions and their dependencies, and highlights the edges of anomalies. The
/// dependencies from one transaction to another share an arrow.
fn dependency_graph(db: &DatabaseView, dependency_edges: &[Dependency]) -> AnyView {
    let (mut vertices, mut arrows) = (Vec::new(), Vec::<Arrow>::new());
    for Dependency { edge, in_anomaly } in dependency_edges {
        // Transactions become vertices in the order in which the edges mention them.
        let ends = [edge.from, edge.to].map(|id| {
            let txn = &db.transactions[id as usize];
            let vertex = Vertex {
                name: txn.name.clone(),
                session: txn.session,
                status: Some(txn.status),
                ..Vertex::default()
            };
            vertices.iter().position(|known| *known == vertex).unwrap_or_else(|| {
                vertices.push(vertex);
                vertices.len() - 1
            })
        });
        let kind = match edge.kind {
            DependencyKind::WriteWrite => "ww",
            DependencyKind::WriteRead => "wr",
            DependencyKind::ReadWrite | DependencyKind::PredicateReadWrite => "rw",
            // Session or real-time order.
            DependencyKind::Order => "order",
        };
        let (label, is_seen_write) =
            (format!("{kind} {}", edge.key), edge.kind == DependencyKind::WriteRead);
        if let Some(arrow) = arrows.iter_mut().find(|arrow| arrow.ends == ends) {
            arrow.label += &format!(", {label}");
            arrow.is_in_cycle |= in_anomaly;
        } else {
            arrows.push(Arrow {
                ends,
                label,
                is_seen_write,
                is_void: false,
                is_in_cycle: *in_anomaly,
            });
        }
    }
    graph::draw(&vertices, &arrows)
}
