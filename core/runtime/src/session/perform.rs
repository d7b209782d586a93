//! Executes scenario commands against a run.

mod fault;
mod network;

use super::build::{Out, Site};
use super::name::split;
use super::run::Run;
use super::script::Script;
use super::source::rows;
use crate::client::workload::{Keys, VALUE_BYTES, Workload};
use crate::lab::{BuildContext, Change, Newcomer, Note, Operation, Order, ScriptNote};
use crate::scenario::check::{leader_of, names_of};
use crate::scenario::replicas::led_by;
use crate::scenario::{Command, LoadSource, OwnOrder, Scenario, TrafficSpec};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Role, Span};
use shardlab_placement::Strategy;
use shardlab_placement::prune::{Condition, prune};
use shardlab_storage::{Key, Value};

/// Executes `command` at the current simulation time.
pub(super) fn perform(run: &mut Run, script: &Script, command: &Command, out: Out<'_>) {
    let means =
        Means { scenario: &script.scenario, leaders: leaders(run, &script.scenario, command) };
    match command {
        Command::Crash(names) => {
            each(run, &means.nodes(run, names), |run, node| run.world.crash(node, out));
        }
        Command::Restart(names) => each(run, &means.nodes(run, names), |run, node| {
            // Restarting a running node power-cycles it.
            run.world.crash(node, out);
            run.world.start(node, out);
            // Recovery also restarts the deadlines of `eventually` expectations.
            run.judge.fault(run.world.now());
        }),
        Command::Pause(names)
        | Command::Resume(names)
        | Command::Wipe(names)
        | Command::Corrupt(names)
        | Command::Tear(names)
        | Command::Skew(names, _)
        | Command::Drift(names, _)
        | Command::Disk(names, _)
        | Command::Node(names, _) => fault::befall(run, &means, command, names, out),
        Command::Cut { .. }
        | Command::Heal
        | Command::Link { .. }
        | Command::Meddle { .. }
        | Command::Forge { .. } => network::change(run, &means, command, out),
        Command::Join(names, weight) => {
            let join = |short: Rc<str>, name: &str| {
                let (weight, name) = (*weight, name.into());
                Change::Join(Newcomer { short, name, weight, votes: true })
            };
            change_named(run, script, names, join, out);
        }
        Command::Leave(names) => {
            each(run, &means.nodes(run, names), |run, node| ask(run, node, &Order::Leave, out));
            change_named(run, script, names, |short, _| Change::Leave(short), out);
        }
        Command::Weight(names, weight) => {
            let order = Order::Weight(*weight);
            each(run, &means.nodes(run, names), |run, node| ask(run, node, &order, out));
            change_named(run, script, names, |short, _| Change::Weight(short, *weight), out);
        }
        Command::Learn(names) => {
            let learn = |short: Rc<str>, name: &str| {
                Change::Join(Newcomer { short, name: name.into(), weight: 100, votes: false })
            };
            change_named(run, script, names, learn, out);
        }
        Command::Split(of, _)
        | Command::Merge(of, _)
        | Command::Move(of, ..)
        | Command::Explain(of, _) => table(run, script, command, of.as_deref(), out),
        Command::Get(client, key) => {
            operate(run, script, client, &Operation::Get(Key::new(key)), out);
        }
        Command::Put(client, key, value) => {
            let value = Value::Text(value.as_str().into());
            operate(run, script, client, &Operation::Put(Key::new(key), value), out);
        }
        Command::Delete(client, key) => {
            operate(run, script, client, &Operation::Put(Key::new(key), Value::Gone), out);
        }
        Command::Operate(client, ops, way) => {
            let operation = Operation::Call(ops.as_slice().into(), way.clone());
            operate(run, script, client, &operation, out);
        }
        Command::Own(order) => own(run, &means, order, out),
        Command::Traffic(spec) => traffic(run, script, spec, out),
        Command::Quiet(name) => quiet(run, name, out),
        // Already expanded into individual statements.
        Command::Nemesis(_) => {}
        Command::Say(text) => run.say(text, out),
        Command::Stop => run.stop(out),
    }
}

/// Resolves the names in a command to nodes.
struct Means<'s> {
    scenario: &'s Scenario,
    leaders: Vec<NodeId>,
}

impl Means<'_> {
    fn nodes(&self, run: &Run, names: &[String]) -> Vec<NodeId> {
        names.iter().flat_map(|name| self.node(run, name)).collect()
    }

    fn node(&self, run: &Run, name: &str) -> Vec<NodeId> {
        let Some(of) = leader_of(name) else { return run.nodes.meant(name) };
        if led_by(self.scenario, name).is_some() {
            return run.led_groups.iter().filter(|it| it.0 == name).map(|it| it.1).collect();
        }
        let of = chosen(self.scenario, Some(of).filter(|of| !of.is_empty()));
        let is = |node: &NodeId| run.nodes.get(*node).is_some_and(|it| of.contains(&it.cluster));
        self.leaders.iter().copied().filter(is).collect()
    }
}

fn own(run: &mut Run, means: &Means<'_>, order: &OwnOrder, out: Out<'_>) {
    let OwnOrder { of, names, own, .. } = order;
    let nodes = match names.is_empty() {
        false => means.nodes(run, names),
        true => {
            let clusters = chosen(means.scenario, of.as_deref());
            let actors = (0..).zip(run.nodes.all());
            let own = actors.filter(|(_, actor)| clusters.contains(&actor.cluster));
            own.map(|(number, _)| NodeId(number)).collect()
        }
    };
    each(run, &nodes, |run, node| {
        let built = Rc::make_mut(&mut run.built).as_mut_slice();
        if let Some(request) = own.asks(built, &run.world, &run.nodes, node) {
            run.world.request(node, request, out);
        }
    });
}

fn quiet(run: &mut Run, name: &str, out: Out<'_>) {
    let fits = |short: &str| {
        let number = short.strip_prefix(name).unwrap_or("x");
        number.bytes().all(|b| b.is_ascii_digit())
    };
    let actors = run.nodes.all().iter().enumerate();
    let clients: Vec<NodeId> = actors
        .filter(|(_, actor)| actor.role == Role::Client && fits(&actor.short))
        .map(|(n, _)| NodeId(n as u32))
        .collect();
    each(run, &clients, |run, node| ask(run, node, &Order::Work(None), out));
}

/// Executes `split`, `merge`, `move` or `explain`.
fn table(run: &mut Run, script: &Script, command: &Command, of: Option<&str>, out: Out<'_>) {
    let scenario = &script.scenario;
    let change = match command {
        Command::Split(_, key) => Change::Split(key.as_str().into()),
        Command::Merge(_, key) => Change::Merge(key.as_str().into()),
        Command::Move(_, key, node) => {
            // Static checks guarantee that a group here has exactly one node.
            let nodes = scenario.stand_for(node);
            let (_, short) = split(scenario, nodes.first().copied().unwrap_or(node));
            Change::Move(key.as_str().into(), short.into())
        }
        Command::Explain(_, question) => return explain(run, scenario, of, question, out),
        _ => return,
    };
    for cluster in chosen(scenario, of) {
        alter(run, script, cluster, &change, out);
    }
}

/// Traces the partitions of a multi-level table that remain after pruning by `predicates`.
fn explain(
    run: &mut Run,
    scenario: &Scenario,
    of: Option<&str>,
    question: &[Condition],
    out: Out<'_>,
) {
    for cluster in chosen(scenario, of) {
        let Strategy::Layered { levels } = &scenario.clusters[cluster].head.strategy else {
            continue;
        };
        let found = prune(levels, question);
        let (touched, of, tree) = (found.touched, found.of, found.shown().into());
        let node = run.built[cluster].desk();
        run.world.note(node, Note::Script(ScriptNote::Explained { touched, of, tree }), out);
    }
}

/// Resolves `leader` to the highest-term leader of each cluster. `restart` and `resume` reuse the
/// previous resolution, because another node has been elected since the fault.
fn leaders(run: &mut Run, scenario: &Scenario, command: &Command) -> Vec<NodeId> {
    let mends = matches!(command, Command::Restart(_) | Command::Resume(_));
    for name in names_of(command).filter(|name| !mends && leader_of(name).is_some()) {
        if let Some(group) = led_by(scenario, name) {
            find_leaders(run, name, split(scenario, group));
            continue;
        }
        let mut best: BTreeMap<usize, (u32, NodeId)> = BTreeMap::new();
        for (node, entry) in (0..).map(NodeId).zip(run.nodes.all()) {
            if let Some(term) = run.world.machine(node).and_then(|process| process.leads()) {
                let best = best.entry(entry.cluster).or_insert_with(|| (term, node));
                *best = (*best).max((term, node));
            }
        }
        run.led = best.into_iter().map(|(_, (_, node))| node).collect();
    }
    run.led.clone()
}

/// Binds `name` to the leader of `group` in each of `clusters`.
fn find_leaders(run: &mut Run, name: &str, (clusters, group): (Vec<usize>, &str)) {
    run.led_groups.retain(|it| it.0 != name);
    for cluster in clusters {
        let own = (0..).map(NodeId).zip(run.nodes.all()).filter(|it| it.1.cluster == cluster);
        let term = |(node, _)| Some((run.world.machine(node)?.leads_group(group)?, node));
        let newest = own.filter_map(term).max();
        run.led_groups.extend(newest.map(|(_, node)| (String::from(name), node)));
    }
}

/// Indexes of the clusters named `of`, or all clusters for `None`.
pub(super) fn chosen(scenario: &Scenario, of: Option<&str>) -> Vec<usize> {
    let fits = |name: &str| of.is_none_or(|of| of == name);
    let clusters = scenario.clusters.iter().enumerate();
    clusters.filter(|(_, spec)| fits(&spec.name)).map(|(at, _)| at).collect()
}

/// Applies `change` for each named node to the clusters that its prefix selects.
fn change_named(
    run: &mut Run,
    script: &Script,
    names: &[String],
    change: impl Fn(Rc<str>, &str) -> Change,
    out: Out<'_>,
) {
    let scenario = &script.scenario;
    for name in names.iter().flat_map(|name| scenario.stand_for(name)) {
        let (clusters, short) = split(scenario, name);
        for cluster in clusters {
            alter(run, script, cluster, &change(short.into(), name), out);
        }
    }
}

fn alter(run: &mut Run, script: &Script, party: usize, change: &Change, out: Out<'_>) {
    let (Some(spec), built) = (script.scenario.party(party), run.built.clone()) else { return };
    if let (Some(built), Some(mut site)) = (built.get(party), Site::of(run, script, party, out)) {
        spec.kind.change(built, change, &mut site);
    }
}

pub(super) fn each(run: &mut Run, nodes: &[NodeId], mut order: impl FnMut(&mut Run, NodeId)) {
    for node in nodes {
        order(run, *node);
    }
}

/// Finds or creates a client. Returns `None` if the lab has no clients.
pub(super) fn client(
    run: &mut Run,
    script: &Script,
    cluster: usize,
    short: &str,
    out: Out<'_>,
) -> Option<NodeId> {
    if let Some(node) = run.nodes.find(cluster, short) {
        return Some(node);
    }
    let (spec, built) = (script.scenario.party(cluster)?, run.built.clone());
    let mut site = Site::of(run, script, cluster, out)?;
    let config = spec.kind.client(short, built.get(cluster)?, &mut site)?;
    let node = site.enroll(short, Role::Client);
    site.install(node, config);
    site.start(node);
    Some(node)
}

pub(super) fn operate(
    run: &mut Run,
    script: &Script,
    name: &str,
    operation: &Operation,
    out: Out<'_>,
) {
    let (clusters, short) = split(&script.scenario, name);
    for cluster in clusters {
        let spec = script.scenario.party(cluster);
        let request = spec.and_then(|spec| spec.kind.operate(operation));
        if let Some(request) = request
            && let Some(node) = client(run, script, cluster, short, out)
        {
            run.world.request(node, request, out);
        }
    }
}

/// Does nothing if the node's machine does not support the command.
fn ask(run: &mut Run, node: NodeId, order: &Order, out: Out<'_>) {
    if let Some(request) = run.world.config(node).and_then(|config| config.asked(order)) {
        run.world.request(node, request, out);
    }
}

pub(super) fn traffic(run: &mut Run, script: &Script, spec: &TrafficSpec, out: Out<'_>) {
    let scenario = &script.scenario;
    let first = scenario.loads.first();
    let loaded: u32 = scenario.loads.iter().map(|load| load.count).sum();
    let pattern = match first.map(|load| &load.source) {
        Some(LoadSource::Pattern(pattern)) => pattern.as_str(),
        _ => "user:{n}",
    };
    let count = spec.count.unwrap_or(if loaded > 0 { loaded } else { 1_000 });
    let mut rows = rows(scenario, &script.files);
    let keys = match rows.is_empty() {
        true => Keys::new(pattern, count, spec.choice).sharing(&run.loaded),
        false => {
            rows.truncate(spec.count.map_or(usize::MAX, |count| count as usize));
            Keys::listed(rows, pattern, spec.choice)
        }
    };
    let every = match spec.closed {
        Some(think) => u128::from(think.0),
        None => u128::from(spec.clients) * 1_000_000_000_000 / u128::from(spec.rate.max(1)),
    };
    for (cluster, of) in scenario.clusters.iter().enumerate() {
        let other = spec.cluster.as_ref().is_some_and(|name| *name != of.name);
        if other || !of.kind.lab().has_clients {
            continue;
        }
        for number in 0..spec.clients {
            let short = format!("{}{}", spec.name, number + 1);
            let Some(node) = client(run, script, cluster, &short, out) else { continue };
            let work = Workload {
                every: Span(every.min(1 << 50) as u64),
                gets: spec.gets,
                puts: spec.puts,
                appends: spec.appends,
                swaps: spec.swaps,
                scans: spec.scans,
                writes: spec.writes,
                keys: keys.clone(),
                value_bytes: spec.value_bytes.unwrap_or(VALUE_BYTES),
                sized: spec.value_bytes.is_some(),
                closed: spec.closed.is_some(),
                turn: (number, spec.clients),
            };
            ask(run, node, &Order::Work(Some(Rc::new(work))), out);
        }
    }
}
