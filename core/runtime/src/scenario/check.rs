//! Semantic checks of a parsed scenario: name resolution, applicability and size limits.

use super::command::{Claim, Command, Expected, Scenario, Statement, When};
use super::parse::PROBLEMS_MAX;
use crate::client::{self, Op, Verb};
use crate::lab::{Operation, Way};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::Reader;
use shardlab_base::text::{Diagnostic, nearest};
use shardlab_storage::Key;

/// Limit on the names considered for completion and suggestions.
pub(super) const NAMES_MAX: usize = 20_000;

/// Limit on preloaded key replicas across all clusters.
pub(super) const COPIES_MAX: u64 = 4_000_000;

/// Drops all loads if they would not fit in a browser's memory.
pub(super) fn copies(
    scenario: &mut Scenario,
    lines: &[shardlab_base::text::Line<'_>],
    problems: &mut Vec<Diagnostic>,
) {
    let keys: u64 = scenario.loads.iter().map(|load| u64::from(load.count)).sum();
    // A placement analysis stores no values, so it counts as zero replicas.
    let copies = |cluster: &super::command::ClusterSpec| {
        u64::from(cluster.kind.capabilities().copies(&cluster.head))
    };
    let all = keys * scenario.clusters.iter().map(copies).sum::<u64>();
    if all <= COPIES_MAX {
        return;
    }
    scenario.loads.clear();
    let is_load = |line: &&shardlab_base::text::Line<'_>| {
        line.tokens.first().is_some_and(|token| token.raw == "load")
    };
    if let Some(line) = lines.iter().find(is_load) {
        let mut reader = Reader::new(line, problems);
        let whole = reader.whole();
        let message = format!(
            "That is {all} copies of keys in all clusters; a scenario holds at most {COPIES_MAX}. \
             Nothing was loaded."
        );
        reader.complain(whole, message, None);
    }
}

pub(super) fn twice(lines: &[shardlab_base::text::Line<'_>], problems: &mut Vec<Diagnostic>) {
    for word in ["title", "summary", "seed", "end"] {
        let is = |line: &&shardlab_base::text::Line<'_>| {
            line.tokens.first().is_some_and(|token| token.raw == word)
        };
        let mut before: Option<&shardlab_base::text::Line<'_>> = None;
        for line in lines.iter().filter(is) {
            if let Some(before) = before
                && problems.len() < PROBLEMS_MAX
            {
                let whole = Reader::new(line, problems).whole();
                problems.push(Diagnostic {
                    line: line.number,
                    start: whole.0,
                    end: whole.1,
                    message: format!(
                        "\"{word}\" stands in line {} already; this one counts.",
                        before.number
                    ),
                    suggestion: None,
                    mild: true,
                });
            }
            before = Some(line);
        }
    }
}

pub(super) fn stores(scenario: &Scenario, problems: &mut Vec<Diagnostic>) {
    let agrees = scenario.clusters.iter().any(|cluster| cluster.kind.lab().votes);
    let can = |ops: &[Op], way: Option<Way>| {
        let operation = Operation::Call(ops.into(), way);
        scenario.clusters.iter().any(|cluster| cluster.kind.operate(&operation).is_some())
    };
    let can_one = |verb| can(&[Op { verb, key: Key::new("x"), value: None, expected: None }], None);
    for statement in &scenario.statements {
        let fits = match &statement.what {
            Command::Operate(_, ops, way) => can(ops, way.clone()),
            Command::Learn(_) | Command::Forge { .. } => agrees,
            Command::Own(it) => scenario.clusters.iter().any(|one| one.kind.understands(&it.own)),
            Command::Traffic(traffic) => {
                (traffic.appends == 0 || can_one(Verb::Append))
                    && (traffic.swaps == 0 || can_one(Verb::Cas))
            }
            _ => true,
        };
        if fits {
            let lacks = scenario.clusters.iter().find_map(|one| match &statement.what {
                Command::Own(it) => one.kind.lacks(&it.own),
                Command::Operate(_, _, Some(way)) => one.kind.lacks_way(way),
                _ => None,
            });
            lacks.into_iter().for_each(|why| say(problems, about(statement, why, false)));
            continue;
        }
        let message = match &statement.what {
            Command::Operate(_, _, Some(_)) => {
                String::from("No store here can do this in that way.")
            }
            Command::Own(it) => {
                format!(
                    "Only the nodes of a \"{}\" cluster understand this.",
                    it.own.lab().keyword()
                )
            }
            Command::Operate(_, ops, None) if ops.len() > 1 => String::from(
                "Only a replicated store understands this. Such as: raft 3 nodes. A sharded store can put or delete two \
                 different keys at once.",
            ),
            _ => String::from("Only a replicated store understands this. Such as: raft 3 nodes"),
        };
        say(problems, about(statement, message, false));
    }
}

/// Warns about `join`, `leave` and `weight` on clusters with fixed membership.
pub(super) fn movers(scenario: &Scenario, problems: &mut Vec<Diagnostic>) {
    for statement in &scenario.statements {
        let (Command::Join(names, _) | Command::Leave(names) | Command::Weight(names, _)) =
            &statement.what
        else {
            continue;
        };
        let moves = |name: &String| {
            let of = name.split_once('.').map(|(of, _)| of);
            let parties = || scenario.clusters.iter();
            let named = parties().any(|spec| Some(&*spec.name) == of);
            parties().any(|spec| (!named || Some(&*spec.name) == of) && spec.kind.lab().grows)
        };
        if !names.iter().any(moves) && scenario.parties().next().is_some() {
            let message =
                "Nodes neither come nor go here, and weigh the same: this changes nothing.";
            say(problems, about(statement, String::from(message), true));
        }
    }
}

/// Adds a diagnostic unless it is a duplicate: a nemesis expands to many statements with one span.
pub(super) fn say(problems: &mut Vec<Diagnostic>, problem: Diagnostic) {
    if problems.len() < PROBLEMS_MAX && !problems.contains(&problem) {
        problems.push(problem);
    }
}

pub(super) fn about(statement: &Statement, message: String, mild: bool) -> Diagnostic {
    let (start, end) = statement.span;
    Diagnostic { line: statement.line, start, end, message, suggestion: None, mild }
}

/// Warns if every member of a consensus group is told to leave.
pub(super) fn leavers(scenario: &Scenario, problems: &mut Vec<Diagnostic>) {
    let is_join = |command: &Command| matches!(command, Command::Join(..) | Command::Learn(_));
    if scenario.statements.iter().any(|statement| is_join(&statement.what)) {
        return;
    }
    for cluster in scenario.clusters.iter().filter(|it| it.kind.lab().votes) {
        let alone = scenario.stores().count() == 1;
        let mut left = BTreeSet::new();
        for statement in &scenario.statements {
            let Command::Leave(names) = &statement.what else { continue };
            let own = |name: &String| match name.split_once('.') {
                Some((of, node)) => (of == cluster.name).then(|| String::from(node)),
                None => alone.then(|| name.clone()),
            };
            left.extend(names.iter().filter_map(own));
            if left.len() as u64 >= u64::from(cluster.head.nodes) && problems.len() < PROBLEMS_MAX {
                problems.push(about(
                    statement,
                    String::from("Nobody would be left to vote: the last member stays."),
                    true,
                ));
                break;
            }
        }
    }
}

/// Reports unsafe configurations, unless the matching planted bug is enabled.
pub(super) fn flaws(
    scenario: &Scenario,
    lines: &[shardlab_base::text::Line<'_>],
    problems: &mut Vec<Diagnostic>,
) {
    for cluster in &scenario.clusters {
        let Some(why) = cluster.kind.capabilities().flaw(&scenario.bugs) else { continue };
        let is_its = |line: &&shardlab_base::text::Line<'_>| match &line.tokens[..] {
            [word, name, colon, ..] if colon.raw == ":" => {
                scenario.labs.declares_cluster(word.raw) && name.raw == cluster.name
            }
            [word, ..] => scenario.labs.declares_cluster(word.raw) && cluster.name.is_empty(),
            [] => false,
        };
        if let Some(line) = lines.iter().find(is_its) {
            let mut reader = Reader::new(line, problems);
            let whole = reader.whole();
            reader.complain(whole, format!("It should not be set up so: {why}."), None);
        }
    }
}

pub(super) fn names(
    scenario: &Scenario,
    lines: &[shardlab_base::text::Line<'_>],
    problems: &mut Vec<Diagnostic>,
) {
    let known = known_names(scenario);
    let on_paper = !scenario.clusters.is_empty()
        && scenario.clusters.iter().all(|cluster| !cluster.kind.lab().has_machines);
    let mut asked = known.clone();
    asked.extend(things(scenario));
    expectations(scenario, lines, &asked, problems);
    for statement in &scenario.statements {
        if let (When::At(at), Some(end)) = (&statement.when, scenario.end)
            && *at > end
        {
            let is_nemesis = |it: &&Statement| matches!(it.what, Command::Nemesis(_));
            let drawn =
                scenario.statements.iter().filter(is_nemesis).any(|it| it.line == statement.line);
            let what = if drawn { "what it would do and mend after that" } else { "this" };
            let message = format!("The run ends at {end}: {what} will not happen.");
            say(problems, about(statement, message, true));
        }
        if statement.what.is_step()
            && scenario.end.is_some_and(|end| statement.when == When::At(end))
        {
            let message =
                "The run ends at this very moment: no answer will come. A later end gives it time.";
            say(problems, about(statement, String::from(message), true));
        }
        if on_paper && needs_machines(&statement.what) {
            let message = "A placement analysis has no machines: only join, leave, weight, split, merge and move change anything.";
            say(problems, about(statement, String::from(message), true));
        }
        let mut names: Vec<&str> = names_of(&statement.what).collect();
        if let When::On { node: Some(node), .. } = &statement.when {
            names.push(node);
        }
        for name in names {
            if known.contains(name) || problems.len() >= PROBLEMS_MAX {
                continue;
            }
            let near = (problems.len() < 50 && known.len() < 3_000)
                .then(|| nearest(name, known.iter().map(String::as_str)))
                .flatten();
            let (start, end) = place_of(lines, statement, name);
            let message = match near {
                Some(near) => {
                    format!("Nothing is called \"{name}\" here. Did you mean \"{near}\"?")
                }
                None => format!("Nothing is called \"{name}\" here."),
            };
            let suggestion = near.map(String::from);
            let line = statement.line;
            say(problems, Diagnostic { line, start, end, message, suggestion, mild: false });
        }
    }
}

/// The span of the token `name`, or else of the whole statement.
pub(super) fn place_of(
    lines: &[shardlab_base::text::Line<'_>],
    statement: &Statement,
    name: &str,
) -> (u32, u32) {
    let line = lines.iter().find(|line| line.number == statement.line);
    let token = line.and_then(|line| line.tokens.iter().find(|token| token.raw == name));
    token.map_or(statement.span, |token| (token.start, token.end()))
}

/// Reports node sets used where one node is required.
pub(super) fn single(
    scenario: &Scenario,
    lines: &[shardlab_base::text::Line<'_>],
    problems: &mut Vec<Diagnostic>,
) {
    for statement in &scenario.statements {
        let name = match &statement.what {
            Command::Move(_, _, name) => name.as_str(),
            Command::Own(it) => match it.own.names() {
                (names, true) => names.first().copied().unwrap_or_default(),
                (_, false) => continue,
            },
            _ => continue,
        };
        let nodes = scenario.stand_for(name).len();
        if !scenario.is_set(name) || nodes == 1 {
            continue;
        }
        let (start, end) = place_of(lines, statement, name);
        let message = format!("\"{name}\" stands for {nodes} nodes; one node is needed here.");
        let line = statement.line;
        let problem = Diagnostic { line, start, end, message, suggestion: None, mild: false };
        say(problems, problem);
    }
}

/// Checks the subjects, metrics and invariants of expectations.
pub(super) fn expectations(
    scenario: &Scenario,
    lines: &[shardlab_base::text::Line<'_>],
    known: &BTreeSet<String>,
    problems: &mut Vec<Diagnostic>,
) {
    let tables = scenario.tables.iter().map(|table| table.name.as_str());
    let parties: Vec<&str> = scenario.parties().chain(tables).collect();
    // A lone cluster may be unnamed.
    let named: Vec<&str> = parties.iter().copied().filter(|name| !name.is_empty()).collect();
    for expectation in &scenario.expectations {
        if let Claim::Measure { metric, .. } = &expectation.claim {
            let (word, of) = (metric.word.as_str(), metric.of.as_deref());
            uncounted(scenario, expectation.span, (word, of), lines, problems);
        }
        if let Claim::Law(law, of) = &expectation.claim {
            foreign(scenario, expectation.span, (law, of.as_deref()), (lines, known), problems);
        }
        let (first, second) = match &expectation.claim {
            Claim::Law(_, of) => (of.as_deref(), None),
            Claim::Measure { metric, expected: Expected::Metric(other), .. } => {
                (metric.of.as_deref(), other.of.as_deref())
            }
            Claim::Measure { metric, .. } => (metric.of.as_deref(), None),
        };
        for name in first.into_iter().chain(second) {
            if parties.contains(&name) || known.contains(name) || problems.len() >= PROBLEMS_MAX {
                continue;
            }
            let ending = format!("({name})");
            let tokens = lines.iter().flat_map(|line| line.tokens.iter().map(|t| (line.number, t)));
            let within = |start: u32| (expectation.span.0..expectation.span.1).contains(&start);
            let found = tokens.filter(|(_, token)| within(token.start));
            let Some((line, token)) = found.into_iter().find(|(_, t)| t.raw.ends_with(&ending))
            else {
                continue;
            };
            let near =
                (problems.len() < 50).then(|| nearest(name, named.iter().copied())).flatten();
            let mut message = format!("Nothing is called \"{name}\" here.");
            if let Some(near) = near {
                message += &format!(" Did you mean \"{near}\"?");
            }
            problems.push(Diagnostic {
                line,
                start: token.end() - ending.len() as u32 + 1,
                end: token.end() - 1,
                message,
                suggestion: near.map(String::from),
                mild: false,
            });
        }
    }
}

fn foreign(
    scenario: &Scenario,
    (start, end): (u32, u32),
    (law, of): (&str, Option<&str>),
    (lines, known): (&[shardlab_base::text::Line<'_>], &BTreeSet<String>),
    problems: &mut Vec<Diagnostic>,
) {
    let meant = || {
        let parties = scenario.parties().enumerate();
        parties.filter(|(_, name)| of.is_none_or(|of| of == *name)).map(|(party, _)| party)
    };
    if meant().any(|party| scenario.has_law(party, law)) || scenario.parties().next().is_none() {
        return;
    }
    let message = match of.filter(|_| meant().next().is_none()) {
        // Unknown names are reported by the caller.
        Some(of) if !known.contains(of) => return,
        Some(of) => {
            format!("A law is about a whole cluster, and {of} is none, so this cannot hold.")
        }
        None => {
            let mut own = scenario.clusters.iter().flat_map(|it| it.kind.lab().invariants);
            let like = own.find(|(word, _)| word.starts_with(law));
            let like = like.map_or_else(String::new, |(word, _)| format!(" Here there is {word}."));
            format!(
                "The law {law} is one of another kind of cluster than what runs here, so this cannot hold.{like}"
            )
        }
    };
    let line = lines.iter().rfind(|line| line.start <= start).map_or(1, |line| line.number);
    say(problems, Diagnostic { line, start, end, message, suggestion: None, mild: true });
}

fn uncounted(
    scenario: &Scenario,
    (start, end): (u32, u32),
    (word, of): (&str, Option<&str>),
    lines: &[shardlab_base::text::Line<'_>],
    problems: &mut Vec<Diagnostic>,
) {
    let owner = scenario.labs.metric_owner(word);
    let some = owner.is_some() || client::words::METRICS.iter().any(|(known, _)| *known == word);
    let meant = || {
        let parties = scenario.parties().enumerate();
        parties.filter(|(_, name)| of.is_none_or(|of| of == *name)).map(|(party, _)| party)
    };
    // A placement analysis reports metrics of several labs.
    let counts = |at: usize| {
        let on_paper = scenario.party(at).is_some_and(|spec| !spec.kind.lab().has_machines);
        on_paper || scenario.has_metric(at, word)
    };
    if !some || meant().next().is_none() || meant().any(counts) {
        return;
    }
    let home = owner.map_or("another kind of cluster", crate::lab::LabInfo::keyword);
    let message = format!("The measure {word} is one of {home}. Nothing that runs here has it.");
    let line = lines.iter().rfind(|line| line.start <= start).map_or(1, |line| line.number);
    say(problems, Diagnostic { line, start, end, message, suggestion: None, mild: true });
}

/// Resolves to the current leader when a statement executes.
pub const LEADER: &str = "leader";

/// The qualifier of `x.leader`, empty for plain `leader`; `None` for other names.
#[must_use]
pub fn leader_of(name: &str) -> Option<&str> {
    let of = name.strip_suffix(LEADER)?;
    if of.is_empty() { Some(of) } else { of.strip_suffix('.') }
}

/// Every name that a statement may use.
#[must_use]
pub fn known_names(scenario: &Scenario) -> BTreeSet<String> {
    let mut names = node_names(scenario);
    let groups = names.iter().filter(|name| super::replicas::is_group(scenario, name));
    let leaders: Vec<String> = groups.map(|group| format!("{group}.{LEADER}")).collect();
    names.extend(leaders);
    for cluster in scenario.clusters.iter().filter(|it| it.kind.capabilities().elects()) {
        names.insert(String::from(LEADER));
        if scenario.parties().count() > 1 {
            names.insert(format!("{}.{LEADER}", cluster.name));
        }
    }
    names.extend(scenario.groups.iter().map(|(name, _)| name.clone()));
    names.extend(scenario.sites.iter().map(|site| site.name.clone()));
    names
}

/// Metric subjects other than nodes: objects (`x`), sessions (`t1`) and a session's view of an
/// object (`t1.x`), each also qualified by cluster.
fn things(scenario: &Scenario) -> BTreeSet<String> {
    let (mut people, mut things) = (BTreeSet::new(), BTreeSet::new());
    for statement in &scenario.statements {
        if let Command::Own(it) = &statement.what {
            people.extend(it.own.doer());
            things.extend(it.own.things());
        }
    }
    let mut names = BTreeSet::new();
    for spec in &scenario.clusters {
        let own: BTreeSet<&str> =
            things.iter().copied().chain(spec.kind.capabilities().things()).collect();
        let of_people =
            || people.iter().flat_map(|who| own.iter().map(move |it| format!("{who}.{it}")));
        let all =
            people.iter().chain(own.iter()).map(|name| String::from(*name)).chain(of_people());
        for name in all.take(NAMES_MAX) {
            names.insert(format!("{}.{name}", spec.name));
            names.insert(name);
        }
    }
    names
}

/// Names of all nodes and clients, including those added later.
fn node_names(scenario: &Scenario) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let several = scenario.parties().count() > 1;
    let mut plain: Vec<String> = Vec::new();
    for statement in &scenario.statements {
        match &statement.what {
            Command::Join(names, _) | Command::Learn(names) => {
                let new = names.iter().flat_map(|name| scenario.stand_for(name));
                plain.extend(new.map(String::from));
            }
            Command::Get(client, ..)
            | Command::Put(client, ..)
            | Command::Delete(client, ..)
            | Command::Operate(client, ..) => {
                plain.push(client.clone());
            }
            Command::Traffic(traffic) if plain.len() < NAMES_MAX => {
                plain.extend((1..=traffic.clients).map(|n| format!("{}{n}", traffic.name)));
            }
            _ => {}
        }
    }
    plain.push(String::from("controller"));
    for spec in &scenario.clusters {
        let (party, nodes) = (&spec.name, spec.kind.capabilities().nodes(&spec.head));
        let plain =
            if spec.kind.lab().grows || spec.kind.lab().has_clients { &plain[..] } else { &[] };
        let own = (1..=nodes).map(|number| format!("n{number}"));
        let named = spec.kind.lab().named_nodes.iter().map(|name| String::from(*name));
        let own = own.chain(named).chain(spec.kind.capabilities().members());
        for name in own.chain(plain.iter().cloned()) {
            if several && !name.contains('.') {
                names.insert(format!("{party}.{name}"));
            }
            names.insert(name);
        }
    }
    names
}

/// Reports duplicate names and unknown members of groups, racks and regions.
pub(super) fn sets(
    scenario: &Scenario,
    lines: &[shardlab_base::text::Line<'_>],
    problems: &mut Vec<Diagnostic>,
) {
    let nodes = node_names(scenario);
    let mut given: Vec<(&str, &str)> = Vec::new();
    for line in lines {
        let [first, name, colon, members @ ..] = &line.tokens[..] else { continue };
        if !matches!(first.raw, "group" | "rack" | "region") || colon.raw != ":" {
            continue;
        }
        let (what, number) = (first.raw, line.number);
        let mut complain = |(start, end): (u32, u32), message: String| {
            let suggestion = None;
            say(
                problems,
                Diagnostic { line: number, start, end, message, suggestion, mild: false },
            );
        };
        // A rack or region may be declared over several lines.
        let twice =
            |(known, kind): &(&str, &str)| *known == name.raw && (*kind != what || what == "group");
        let party = scenario.parties().any(|party| party == name.raw);
        if party || nodes.contains(name.raw) || given.iter().any(twice) {
            let message = format!("Something is called \"{}\" already.", name.raw);
            complain((name.start, name.end()), message);
        }
        given.push((name.raw, what));
        // Node names are unknown if no cluster parsed.
        for member in members.iter().filter(|_| !nodes.is_empty() && nodes.len() < NAMES_MAX) {
            if member.raw != "," && !nodes.contains(member.raw) {
                let message = format!("There is no node \"{}\" here.", member.raw);
                complain((member.start, member.end()), message);
            }
        }
    }
}

/// True for what happens to machines, links and disks only.
pub(super) fn needs_machines(command: &Command) -> bool {
    !matches!(
        command,
        Command::Join(..)
            | Command::Leave(..)
            | Command::Weight(..)
            | Command::Split(..)
            | Command::Merge(..)
            | Command::Move(..)
            | Command::Explain(..)
            | Command::Say(_)
            | Command::Stop
    )
}

/// The names that a command uses, excluding those that it declares.
#[must_use]
pub fn names_of(command: &Command) -> alloc::boxed::Box<dyn Iterator<Item = &str> + '_> {
    use alloc::boxed::Box;
    match command {
        Command::Crash(names)
        | Command::Restart(names)
        | Command::Pause(names)
        | Command::Resume(names)
        | Command::Wipe(names)
        | Command::Corrupt(names)
        | Command::Tear(names)
        | Command::Skew(names, _)
        | Command::Drift(names, _)
        | Command::Disk(names, _)
        | Command::Node(names, _)
        | Command::Leave(names)
        | Command::Weight(names, _) => Box::new(names.iter().map(String::as_str)),
        Command::Cut { left, right, .. } => Box::new(left.iter().chain(right).map(String::as_str)),
        Command::Link { from, to, .. } => Box::new(from.iter().chain(to).map(String::as_str)),
        Command::Meddle { from, to, .. } | Command::Forge { from, to, .. } => {
            Box::new([from.as_str(), to.as_str()].into_iter())
        }
        Command::Heal
        | Command::Join(..)
        | Command::Get(..)
        | Command::Put(..)
        | Command::Delete(..)
        | Command::Operate(..)
        | Command::Learn(_)
        | Command::Nemesis(_)
        | Command::Traffic(_)
        | Command::Quiet(_)
        | Command::Say(_)
        | Command::Split(..)
        | Command::Merge(..)
        | Command::Explain(..)
        | Command::Stop => Box::new(core::iter::empty()),
        Command::Own(it) => Box::new(it.names.iter().map(String::as_str).chain(it.own.names().0)),
        Command::Move(_, _, node) => Box::new([node.as_str()].into_iter()),
    }
}
