//! What became of statements: a list of the last ones, and of one of them all that is known.

use shardlab_view::prelude::*;

use crate::layout::unit;
use crate::player::fact::tenant::sql::cost::Share;
use crate::player::fact::tenant::sql::fact::SqlFact;
use crate::player::fact::tenant::sql::show::{Fate, LaneFact, PlanLine, StatementFact};

/// So many of the last statements are listed.
const LISTED: usize = 8;

/// The last statements, and the chosen one, or the newest.
pub fn outcomes(fact: Signal<Option<SqlFact>>, small: bool) -> View {
    let chosen = RwSignal::new(None::<u32>);
    let all = Signal::memo(move || {
        fact.with(|fact| {
            let ended = fact.iter().flat_map(|fact| fact.ended.iter().rev().take(LISTED));
            ended.map(StatementFact::of).collect::<Vec<_>>()
        })
    });
    // A statement that is not there any more gives way to the newest.
    let at = move || {
        let chosen = chosen.get();
        all.with(|all| all.iter().position(|it| Some(it.event.0) == chosen).unwrap_or(0))
    };
    view! {
        {(!small).then(|| view! {
            <ol class="sql-list" reversed=true aria-label="Statements, the newest first" data-role="sql-list">
                {move || {
                    let at = at();
                    all.with(|all| all.iter().enumerate().map(|(place, it)| line(chosen, it, place == at)).collect_view())
                }}
            </ol>
        })}
        {move || {
            let at = at();
            all.with(|all| all.get(at).map(|it| one(it, small)))
        }}
    }
}

fn class(fate: Fate) -> &'static str {
    match fate {
        Fate::Answered => "good",
        Fate::Refused | Fate::Partial => "waiting",
        Fate::Unanswered => "fault",
    }
}

fn line(chosen: RwSignal<Option<u32>>, fact: &StatementFact, is_shown: bool) -> View {
    let event = fact.event.0;
    let choose = move |_| chosen.set(Some(event));
    let took = unit::time(fact.took.0 as f64);
    view! {
        <li>
            <button type="button" class="link" aria-pressed=is_shown.to_string() on:click=choose>
                <b>{fact.person.clone()}</b><code>{fact.text.clone()}</code><span class=class(fact.fate)>{took}</span>
            </button>
        </li>
    }
}

/// All that is known of a statement.
fn one(fact: &StatementFact, small: bool) -> View {
    let took = unit::time(fact.took.0 as f64);
    let said = match fact.fate {
        Fate::Refused => view! { <pre class="sql-wrong">{fact.said.clone()}</pre> },
        _ => {
            let class = format!("state {}", class(fact.fate));
            let word = if fact.fate == Fate::Unanswered { "after" } else { "in" };
            let slow = straggler(&fact.shards).unwrap_or_default();
            view! { <p class=class data-role="sql-said">{format!("{} {word} {took}{slow}", fact.said)}</p> }
        }
    };
    view! {
        <div class="sql-one" data-role="sql-one">
            {small.then(|| view! { <code>{fact.text.clone()}</code> })}
            {said}
            {(!small && !fact.columns.is_empty()).then(|| answer(fact))}
            {(!fact.shards.is_empty()).then(|| lanes(&fact.shards))}
            {(!small && !fact.plan.is_empty()).then(|| plan(fact))}
        </div>
    }
}

/// The shard that all others waited for, if it took at least twice as long as any of them.
fn straggler(shards: &[LaneFact]) -> Option<String> {
    let asked = shards.iter().filter(|lane| !lane.is_silent);
    let took = |lane: &LaneFact| lane.share.map_or(0, |share| share.took.0);
    let slowest = asked.clone().find(|lane| lane.is_slowest)?;
    let next = asked.filter(|lane| !lane.is_slowest).map(took).max().filter(|next| *next > 0)?;
    let time = unit::time(next as f64);
    let words = || format!("; {} was the slowest, the next took {time}", slowest.name);
    (took(slowest) >= 2 * next).then(words)
}

/// The answer as a table.
fn answer(fact: &StatementFact) -> View {
    let number = |at: usize| fact.columns.get(at).is_some_and(|(_, is_number)| *is_number);
    let class = |at: usize| number(at).then_some("number");
    let head = fact.columns.iter().enumerate();
    let head =
        head.map(|(at, (name, _))| view! { <th scope="col" class=class(at)>{name.clone()}</th> });
    let row = |row: &Vec<String>| {
        let cells = row.iter().enumerate();
        let cells = cells.map(|(at, cell)| view! { <td class=class(at)>{cell.clone()}</td> });
        view! { <tr>{cells.collect_view()}</tr> }
    };
    let more = match fact.more {
        0 => None,
        more => Some(format!("and {} rows more", unit::grouped(more as u64))),
    };
    view! {
        <div class="sql-answer" tabindex="0" role="region" aria-label="Answer" data-role="sql-answer">
            <table><thead><tr>{head.collect_view()}</tr></thead><tbody>{fact.rows.iter().map(row).collect_view()}</tbody></table>
            {more.map(|more| view! { <p class="quiet">{more}</p> })}
        </div>
    }
}

/// What a shard or a step did, in words.
fn share(share: &Share) -> String {
    let (rows, bytes) = (unit::count(share.rows as f64), unit::bytes(share.bytes as f64));
    format!("{} rows read, {rows} moved ({bytes})", unit::count(share.work as f64))
}

/// A lane for each shard, as long as it took.
fn lanes(shards: &[LaneFact]) -> View {
    let longest = shards.iter().filter_map(|lane| lane.share).map(|it| it.took.0).max();
    let longest = longest.unwrap_or(0).max(1);
    let lane = |lane: &LaneFact| {
        let Some(did) = lane.share else {
            return view! { <li class="idle"><b>{lane.name.clone()}</b><span>"not asked"</span></li> };
        };
        let width = format!("width: {}%", (did.took.0 * 100 / longest).max(1));
        let class = match (lane.is_silent, lane.is_slowest) {
            (true, _) => "fault",
            (false, true) => "slowest",
            (false, false) => "done",
        };
        let time = unit::time(did.took.0 as f64);
        let said = match class {
            "fault" => format!("silent for {time}"),
            "slowest" => format!("{time}, the slowest; {}", share(&did)),
            _ => format!("{time}; {}", share(&did)),
        };
        let said = match lane.hedged {
            None => said,
            Some(false) => format!("{said}; asked twice, the first answered first"),
            Some(true) => format!("{said}; asked twice, the second answered first"),
        };
        view! { <li class=class><b>{lane.name.clone()}</b><i><i style=width></i></i><span>{said}</span></li> }
    };
    // Names of several nodes need more room.
    let letters = shards.iter().map(|lane| lane.name.len()).max().unwrap_or(0);
    let style = (letters > 3).then(|| format!("--names: {}ch", letters + 1));
    view! { <ul class="sql-lanes" style=style aria-label="Shards" data-role="sql-lanes">{shards.iter().map(lane).collect_view()}</ul> }
}

/// The plan as a tree, with what each step moved.
fn plan(fact: &StatementFact) -> View {
    let line = |line: &PlanLine| {
        let style = format!("--depth: {}", line.depth.min(12));
        let moved = line.share.map(|it| {
            let (rows, bytes) = (unit::count(it.rows as f64), unit::bytes(it.bytes as f64));
            (rows, bytes, unit::time(it.took.0 as f64))
        });
        let class = line.rejected.then_some("other");
        let (rows, bytes, took) = moved.unwrap_or_default();
        view! {
            <tr class=class><th scope="row" style=style>{line.text.clone()}</th><td>{rows}</td><td>{bytes}</td><td>{took}</td></tr>
        }
    };
    view! {
        <div class="sql-plan" tabindex="0" role="region" aria-label="Plan" data-role="sql-plan">
            <table>
                <thead><tr><th scope="col">"Plan"</th><th scope="col">"Rows moved"</th><th scope="col">"Bytes"</th><th scope="col">"Time"</th></tr></thead>
                <tbody>{fact.plan.iter().map(line).collect_view()}</tbody>
            </table>
        </div>
    }
}
