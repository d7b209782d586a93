//! A plan as a tree, with what was expected of each step and what came; and two runs of a query side by side.

use shardlab_view::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{Element, HtmlElement, MouseEvent};

use super::ask;
use crate::layout::unit;
use crate::player::Player;
use shardlab::labs::sql::cost::Share;
use shardlab::labs::sql::measure::Ended;
use shardlab::labs::sql::show::{FORCED, PlanLine, StatementFact};

fn cells(texts: &[String]) -> View {
    texts.iter().map(|it| view! { <td>{it.clone()}</td> }).collect_view()
}

fn table(role: &'static str, heads: [&str; 5], rows: View) -> View {
    view! {
        <div class="sql-plan" tabindex="0" role="group" aria-label=heads[0].to_owned() data-role=role>
            <table>
                <thead><tr>{heads.iter().map(|it| view! { <th scope="col">{(*it).to_owned()}</th> }).collect_view()}</tr></thead>
                <tbody>{rows}</tbody>
            </table>
        </div>
    }
}

/// A plan. Steps that the other one does not have are marked.
pub fn plan(player: Player, name: &str, ended: &Ended, other: Option<&Ended>) -> View {
    let (fact, other) = (StatementFact::of(ended), other.map(StatementFact::of));
    let most = fact.plan.iter().filter_map(|it| it.share).map(|it| it.bytes).max().unwrap_or(0);
    let line = |line: &PlanLine| {
        let is_new = other.as_ref().is_some_and(|it| it.plan.iter().all(|it| it.text != line.text));
        let text = line.text.clone();
        let text = if is_new && line.rejected.is_none() {
            view! { <mark>{text}</mark> }
        } else {
            view! { {text} }
        };
        let force = line.rejected.filter(|_| ended.is_repeatable()).map(|word| {
            let text = format!("set join_strategy = {word};\n{}", fact.text);
            let force = move |event: MouseEvent| {
                // This button goes with its plan.
                let button = event.target().map(JsCast::unchecked_into::<Element>);
                if let Some(sheet) = button.and_then(|it| it.closest(".sheet").ok()?) {
                    let _ = sheet.unchecked_into::<HtmlElement>().focus();
                }
                ask::run(player, FORCED, &text);
                player.run_until("forced, after row", &[]);
            };
            view! { " " <button type="button" class="link" data-role="sql-force" on:click=force>{format!("Force the cheapest {word}")}</button> }
        });
        let (mut figures, mut flow) = (<[String; 4]>::default(), 0);
        let text = match line.share {
            Some(it) => {
                let rows = line.parts.iter().map(|part| part.rows).sum();
                figures = [
                    unit::grouped(line.estimate),
                    unit::grouped(rows),
                    unit::bytes(it.bytes as f64),
                    unit::time(it.took.0 as f64),
                ];
                flow = it.bytes * 100 / most.max(1);
                view! { <details><summary>{text}</summary><ul>{line.parts.iter().map(part).collect_view()}</ul></details> }
            }
            None => text,
        };
        let style = format!("--depth: {}; --flow: {flow}%", line.depth.min(12));
        view! { <tr class=line.rejected.map(|_| "other")><th scope="row" style=style>{text}{force}</th>{cells(&figures)}</tr> }
    };
    table(
        "sql-plan",
        [name, "Estimate", "Rows", "Moved", "Time"],
        fact.plan.iter().map(line).collect_view(),
    )
}

/// What a shard made of a step.
fn part(it: &Share) -> View {
    let (read, gave, took) =
        (unit::rows(it.work), unit::grouped(it.rows), unit::time(it.took.0 as f64));
    view! { <li>{format!("n{} read {read} and gave {gave}, in {took}", it.at + 1)}</li> }
}

/// What queries cost before and after; what is a tenth less, or more, is marked.
pub fn compared(name: &str, pairs: &[[&Ended; 2]]) -> View {
    let row = |[before, after]: &[&Ended; 2]| {
        let cell = |at: usize| {
            let (old, new) = (before.figures()[at], after.figures()[at]);
            let shown =
                |it: u64| [unit::count, unit::count, unit::bytes, unit::time][at](it as f64);
            let class = if new * 11 < old * 10 {
                "good"
            } else if old * 11 < new * 10 {
                "fault"
            } else {
                ""
            };
            view! { <td>{shown(old)}" → "<b class=class>{shown(new)}</b></td> }
        };
        view! { <tr><th scope="row"><code>{after.outcome.text.to_string()}</code></th>{(0..4).map(cell).collect_view()}</tr> }
    };
    table(
        "sql-compared",
        [name, "Shards", "Rows read", "Moved", "Time"],
        pairs.iter().map(row).collect_view(),
    )
}
