//! Estimates a scenario's placement cost before it runs. A few lines can demand hours of work, so
//! statements over budget are reported and dropped.

use super::command::{ClusterSpec, Command, LoadSource, Scenario, Statement, When};
use super::parse::PROBLEMS_MAX;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::number::Number;
use shardlab_base::text::Diagnostic;
use shardlab_base::text::reader::Reader;
use shardlab_base::text::token::Line;
use shardlab_placement::strategy::Work;

/// Budget in steps, each one probe of a node, ring point or slot. At 1 to 3 ns per step, this is
/// about 10 s natively and 30 s in a browser.
pub const WORK_MAX: u64 = 5_000_000_000;
/// Steps to preload one key replica; dominated by random memory access.
const LAY: u64 = 1_000;
/// Steps to examine one key replica after a map change.
const PASS: u64 = 300;
pub const REPEATS_MAX: u64 = 10_000;

pub(super) fn check(scenario: &mut Scenario, lines: &[Line<'_>], problems: &mut Vec<Diagnostic>) {
    let mut all = start(scenario);
    if all > WORK_MAX {
        let is_load = |line: &&Line<'_>| line.tokens.first().is_some_and(|it| it.raw == "load");
        if let Some(line) = lines.iter().find(is_load) {
            let mut reader = Reader::new(line, problems);
            let whole = reader.whole();
            let message = format!(
                "To place and load these keys in all clusters takes about {} steps; a scenario has at most {}. \
                 Nothing was loaded.",
                Number::count(all).shown(),
                Number::count(WORK_MAX).shown()
            );
            reader.complain(whole, message, None);
        }
        scenario.loads.clear();
        all = start(scenario);
    }
    let mut out = Vec::new();
    for (at, statement) in scenario.statements.iter().enumerate() {
        let (wanted, each) = (repeats(scenario, statement), change(scenario, &statement.what));
        let times = wanted.min(REPEATS_MAX);
        if wanted > REPEATS_MAX {
            let message =
                format!("This would happen {wanted} times; the first {REPEATS_MAX} are done.");
            tell(problems, statement, message, true);
        }
        let work = each.saturating_mul(times);
        if all.saturating_add(work) <= WORK_MAX {
            all += work;
            continue;
        }
        let shown = |steps: u64| Number::count(steps).shown();
        let before = match all {
            0 => String::new(),
            all => format!(", beside {} before it", shown(all)),
        };
        let message = format!(
            "This takes about {} steps of placing and moving keys, {} each time{before}; a scenario has at most \
             {} in all. It is left out.",
            shown(work),
            shown(each),
            shown(WORK_MAX)
        );
        tell(problems, statement, message, false);
        out.push(at);
    }
    let mut at = 0;
    scenario.statements.retain(|_| {
        at += 1;
        !out.contains(&(at - 1))
    });
}

fn tell(
    problems: &mut Vec<Diagnostic>,
    about: &Statement,
    message: alloc::string::String,
    mild: bool,
) {
    if problems.len() < PROBLEMS_MAX {
        let ((start, end), line) = (about.span, about.line);
        problems.push(Diagnostic { line, start, end, message, suggestion: None, mild });
    }
}

fn keys(scenario: &Scenario, cluster: &ClusterSpec) -> u64 {
    let loads = scenario.loads.iter();
    let own = loads.filter(|load| load.cluster.as_ref().is_none_or(|name| *name == cluster.name));
    own.map(|load| match &load.source {
        LoadSource::These(keys) => keys.len() as u64,
        LoadSource::Pattern(_) | LoadSource::File { .. } => u64::from(load.count),
    })
    .sum()
}

fn work(cluster: &ClusterSpec) -> Option<Work> {
    cluster.kind.capabilities().work(&cluster.head)
}

fn copies(scenario: &Scenario, cluster: &ClusterSpec) -> u64 {
    keys(scenario, cluster).saturating_mul(cluster.kind.capabilities().copies(&cluster.head).into())
}

fn start(scenario: &Scenario) -> u64 {
    let clusters = scenario.clusters.iter();
    let each = clusters.filter_map(|it| {
        let laid = copies(scenario, it).saturating_mul(LAY);
        Some(work(it)?.first(keys(scenario, it)).saturating_add(laid))
    });
    each.fold(0, u64::saturating_add)
}

/// Cost of one execution, which places all keys of the affected clusters again.
fn change(scenario: &Scenario, command: &Command) -> u64 {
    let names: Vec<&str> = match command {
        Command::Join(names, _)
        | Command::Leave(names)
        | Command::Weight(names, _)
        | Command::Restart(names) => names.iter().map(alloc::string::String::as_str).collect(),
        Command::Split(of, _) | Command::Merge(of, _) | Command::Move(of, ..) => {
            alloc::vec![of.as_deref().unwrap_or("")]
        }
        _ => return 0,
    };
    let mut all = 0_u64;
    for name in names {
        let cluster = name.split_once('.').map_or(name, |(cluster, _)| cluster);
        let known = scenario.clusters.iter().any(|it| !it.name.is_empty() && it.name == cluster);
        for it in scenario.clusters.iter().filter(|it| !known || it.name == cluster) {
            let again = match command {
                // A restart leaves the map unchanged, but the node must catch up.
                Command::Restart(_) => 0,
                _ => work(it).map_or(0, |work| work.again(keys(scenario, it))),
            };
            let passed = copies(scenario, it).saturating_mul(PASS);
            all = all.saturating_add(again).saturating_add(passed);
        }
    }
    all
}

/// Static estimate of how often a statement executes.
fn repeats(scenario: &Scenario, statement: &Statement) -> u64 {
    let When::Every { every, from, until } = &statement.when else { return 1 };
    let end = scenario.end.unwrap_or(Time::NEVER);
    // Without `end`, a run stops a few seconds after its last statement.
    let until = until.unwrap_or(if end == Time::NEVER { *from } else { end }).min(end);
    match until.0.checked_sub(from.0) {
        Some(span) => span / every.0.max(1) + 1,
        None => 0,
    }
}
