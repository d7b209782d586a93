//! What became of statements: a list of the last ones, and of one of them all that is known.

use shardlab_view::prelude::*;
use web_sys::HtmlTextAreaElement;

use super::answer::answer;
use super::ask;
use super::plan::{compared, plan};
use crate::export;
use crate::layout::unit;
use crate::player::Player;
use shardlab::labs::sql;
use shardlab::labs::sql::cost::Share;
use shardlab::labs::sql::fact::SqlFact;
use shardlab::labs::sql::measure::Ended;
use shardlab::labs::sql::show::{Fate, LaneFact, StatementFact, around_change};

/// What the views of a gateway act on.
#[derive(Clone, Copy)]
pub struct Desk {
    /// The run.
    pub player: Player,
    /// The field for a statement, where this gateway has it.
    pub area: Option<NodeRef<HtmlTextAreaElement>>,
}

/// So many of the last statements are listed while the run plays.
const LISTED: usize = 8;

/// The last statements, and the chosen one, or the newest.
pub fn outcomes(desk: Desk, fact: Signal<Option<SqlFact>>, small: bool) -> View {
    // The event of the chosen statement, and of the newest one at that time: it gives way to a newer one.
    let chosen = RwSignal::new(None::<[u32; 2]>);
    let all = Signal::memo(move || {
        fact.with(|it| it.as_ref().map_or_else(Vec::new, |it| it.ended.clone()))
    });
    let shown = move |all: &[Ended]| {
        let newest = all.last()?;
        let chosen = chosen.get();
        Some(all.iter().find(|it| chosen == Some([it.seq, newest.seq])).unwrap_or(newest).clone())
    };
    let list = move || {
        let all = all.get();
        let (shown, newest) = (shown(&all), all.last().map_or(0, |it| it.seq));
        let listed =
            all.iter().rev().take(if desk.player.playing.get() { LISTED } else { all.len() });
        listed
            .map(|it| line(chosen, newest, &StatementFact::of(it), Some(it) == shown.as_ref()))
            .collect_view()
    };
    let change = move || {
        let mut all = all.get();
        // What is asked again later may meet faults that have nothing to do with the change.
        let (since, mut asked) = (around_change(&all)?.0.seq, Vec::new());
        all.retain(|it| {
            let is_first = it.seq <= since || !asked.contains(&it.outcome.text);
            asked.extend((it.seq > since).then(|| it.outcome.text.clone()));
            is_first
        });
        let (change, pairs) = around_change(&all)?;
        Some(compared(&format!("Before and after: {}", change.outcome.text), &pairs))
    };
    view! {
        {(!small).then(|| view! {
            <p class="state waiting" hidden=move || desk.player.until.with(Option::is_none)>"No answer yet: what is below is earlier"</p>
            {change}
            <ol class="sql-list" reversed=true aria-label="Statements, the newest first" data-role="sql-list">{list}</ol>
        })}
        {move || shown(&all.get()).map(|it| one(desk, &it, small))}
    }
}

/// The plan of a query, and beside it that of another run: at first the last one of the same text with another plan.
fn plans(player: Player, ended: &Ended) -> View {
    let mut others = Vec::new();
    player.read(|session| {
        for view in session.views::<sql::Process>() {
            for it in view.counts().map_or(&[][..], |it| &it.ended) {
                if it.seq != ended.seq && it.is_repeatable() && ended.is_repeatable() {
                    let at = unit::time(it.at.0 as f64);
                    others.push((
                        format!("{} {} at {at}", view.site.name(), it.outcome.person),
                        it.clone(),
                    ));
                }
            }
        }
    });
    let own = &ended.outcome;
    let first = others.iter().rposition(|(_, it)| {
        it.seq < ended.seq && it.outcome.text == own.text && it.outcome.plan != own.plan
    });
    let beside = RwSignal::new(first);
    let options = others.iter().enumerate().map(|(at, (name, it))| {
        view! { <option value=at selected=first == Some(at)>{format!("{name}: {}", it.outcome.text)}</option> }
    });
    let choice = (!others.is_empty()).then(|| view! {
        <select class="field" aria-label="Compare with" data-role="sql-beside" on:change=move |event| beside.set(event_target_value(&event).parse().ok())>
            <option value="">"Compare with…"</option>{options.collect_view()}
        </select>
    });
    let ended = ended.clone();
    let both = move || match beside.get().and_then(|at| others.get(at)) {
        None => plan(player, "Plan", &ended, None),
        Some((name, other)) => view! {
            {compared(&format!("{name} → this run"), &[[other, &ended]])}
            {plan(player, "Plan", &ended, Some(other))}
            {plan(player, &format!("Plan of {name}"), other, Some(&ended))}
        },
    };
    view! { {both}{choice} }
}

fn class(fate: Fate) -> &'static str {
    match fate {
        Fate::Answered => "good",
        Fate::Refused | Fate::Partial => "waiting",
        Fate::Unanswered => "fault",
    }
}

fn line(
    chosen: RwSignal<Option<[u32; 2]>>,
    newest: u32,
    fact: &StatementFact,
    is_shown: bool,
) -> View {
    let event = fact.event.0;
    let choose = move |_| chosen.set(Some([event, newest]));
    let word = match fact.fate {
        Fate::Answered => "",
        Fate::Refused => "refused, ",
        Fate::Partial => "partial, ",
        Fate::Unanswered => "failed, ",
    };
    let took = format!("{word}{}", unit::time(fact.took.0 as f64));
    view! {
        <li>
            <button type="button" class="link" aria-pressed=is_shown.to_string() on:click=choose>
                <b>{fact.person.clone()}</b><code>{fact.text.clone()}</code><span class=class(fact.fate)>{took}</span>
            </button>
        </li>
    }
}

/// All that is known of a statement.
fn one(desk: Desk, ended: &Ended, small: bool) -> View {
    let fact = &StatementFact::of(ended);
    let (text, all) = (fact.text.clone(), ended.clone());
    let edit = desk.area.map(|area| {
        view! { <button type="button" class="button small" data-role="sql-edit" on:click=move |_| ask::write(area, &text)>"Edit statement"</button> }
});
    let save = (fact.rows > 0).then(|| {
        let save = move |_| export::file("answer.csv", "text/csv", &all.csv());
        view! { <button type="button" class="button small" on:click=save>"Export CSV"</button> }
    });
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
            {(!small && !fact.columns.is_empty()).then(|| answer(ended, fact))}
            {(!small).then(|| view! { <div class="button-row">{edit}{save}</div> })}
            {(!fact.shards.is_empty()).then(|| lanes(&fact.shards))}
            {(!small && !fact.plan.is_empty()).then(|| plans(desk.player, ended))}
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

/// What a shard or a step did, in words.
fn share(share: &Share) -> String {
    let (rows, bytes) = (unit::count(share.rows as f64), unit::bytes(share.bytes as f64));
    format!("{} read, {rows} moved ({bytes})", unit::rows(share.work))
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
        let time = unit::time(did.took.0 as f64);
        let (class, said) = match (lane.is_silent, lane.is_slowest) {
            (true, _) => ("fault", format!("silent for {time}")),
            (false, true) => ("slowest", format!("{time}, the slowest; {}", share(&did))),
            (false, false) => ("done", format!("{time}; {}", share(&did))),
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
