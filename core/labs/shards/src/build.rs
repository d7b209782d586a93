//! Builds a simulated cluster from a scenario.
//!
//! Nodes are named n1, n2, ...: storage nodes first, then controllers. Groups are named g1, g2, ...
//! A joining node brings a new group with a replica on that node.

use super::app::State;
use super::bugs::{Bug, Bugs};
use super::configuration::{CONTROLLER, Configuration, Group, Reason, ShardId};
use super::controller::{Order as Wanted, Which};
use super::data::Data;
use super::estate::{Estate, Zones};
use super::measure::Measures;
use super::orders::{self, Deed, shard_meant, shard_named};
use super::reach::{ClientConfig, Start, is_pair};
use super::region::plan::Cause;
use super::region::table::Table;
use super::server::ServerConfig;
use super::store::Founding;
use super::{Config, Message, Process, Request, Spec, words};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::hash::Fold;
use shardlab_base::text::Chapter;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::{NodeId, Role, Span, Time};
use shardlab_placement::Strategy;
use shardlab_placement::rebalance::rebalance;
use shardlab_raft::Membership;
use shardlab_raft::host::{self, GroupId};
use shardlab_runtime::client::Op;
use shardlab_runtime::lab::setup::{Builder, Change, Deeds, Head, Newcomer, Operation, Setup};
use shardlab_runtime::lab::{Capabilities, LabInfo};
use shardlab_runtime::lab::{Found, Order, Site};
use shardlab_sim::{Fault, Power};
use shardlab_storage::{Item, Key};

const LOADED_MAX: usize = 100_000;

/// Upper bound for the replicas of a wiped node to vote again.
const READMITTED: Span = Span::seconds(8);

#[derive(Clone, Debug)]
pub struct Built {
    pub first: Rc<Configuration>,
    pub controllers: Rc<[NodeId]>,
    pub machines: Rc<[NodeId]>,
}

/// A `gN` name above this bound denotes a node.
const GROUP_MAX: u32 = 1_000_000;

fn group_named(name: &str) -> Option<GroupId> {
    let number = name.strip_prefix('g')?.parse().ok()?;
    (1..=GROUP_MAX).contains(&number).then_some(GroupId(number))
}

fn replicas_named(name: &str) -> Option<GroupId> {
    if name == "controller" { Some(CONTROLLER) } else { group_named(name) }
}

pub(crate) const INFO: LabInfo = LabInfo {
    statements: words::STATEMENTS,
    options: words::OPTIONS,
    invariants: words::LAWS,
    operation_metrics: words::OF_OPERATIONS,
    duration_metrics: words::TIMES,
    events: words::EVENTS,
    examples: words::EXAMPLES,
    metrics: words::METRICS,
    suggested_expectation: words::CLAIM,
    holds_keys: true,
    has_clients: true,
    has_heavy_events: true,
    operation_modes: words::WAYS,
    read_modes: words::WAYS,
    commands: words::ORDERS,
    ..LabInfo::DEFAULT
};

impl Capabilities for Spec {
    fn elects(&self) -> bool {
        true
    }

    fn has_ranges(&self) -> bool {
        self.by_range
    }

    fn reads_wall(&self, _: &Head, _: Deeds) -> bool {
        self.versions.is_some()
    }

    fn members(&self) -> Vec<String> {
        (1..=self.groups).map(|number| format!("g{number}")).collect()
    }

    fn word(&self, _: &Head) -> &'static str {
        "shards"
    }

    /// Every group tolerates the loss of a minority.
    fn bears(&self, _: &Head) -> Option<u32> {
        Some((self.replicas.min(self.controllers) - 1) / 2)
    }

    fn heals(&self) -> Option<Span> {
        Some(READMITTED)
    }

    fn is_group(&self, name: &str) -> bool {
        replicas_named(name).is_some()
    }
}

impl Setup for Spec {
    type Built = Built;
    type Process = Process;
    type Way = Span;
    type Own = Deed;

    fn read(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Self, Head)> {
        let (mut spec, mut head) = (Self::default(), Head::of(Strategy::Directory));
        head.options(reader, |reader, _| spec.option(reader))?;
        spec.check(reader)?;
        // The ledger treats each group as one holder, so every shard has one copy.
        (head.nodes, head.replicas) = (spec.machines + spec.controllers, 1);
        Ok((spec, head))
    }

    fn way(reader: &mut Reader<'_, '_>) -> Read<Span> {
        super::spec::snapshot(reader)
    }

    fn chapters() -> Vec<Chapter> {
        Vec::from([Chapter::new("A sharded store", words::OPTIONS, |entry| {
            let before = match entry.0 {
                "split-size" | "split-load" | "versions" => "3 regions, ",
                "reads" => "3 regions, versions 5s, ",
                _ => "",
            };
            format!("shards   {before}{}", Chapter::example(entry))
        })])
    }

    fn leads(process: &Process) -> Option<u32> {
        let Process::Server(server) = process else { return None };
        Some(server.groups_led()).filter(|count| *count > 0)
    }

    fn leads_group(process: &Process, name: &str) -> Option<u32> {
        let Process::Server(server) = process else { return None };
        Some(server.led(replicas_named(name)?)?.node().term().0)
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> Built {
        let machines: Vec<NodeId> = (1..=self.machines)
            .map(|number| builder.enroll(&format!("n{number}"), Role::Storage))
            .collect();
        let controllers: Vec<NodeId> = (self.machines + 1..=self.machines + self.controllers)
            .map(|number| builder.enroll(&format!("n{number}"), Role::Controller))
            .collect();
        let items = builder.items(LOADED_MAX);
        let built = self.built(machines, controllers, &items, zones(builder));
        for node in built.machines.iter().chain(built.controllers.iter()) {
            let config = self.server(&built, *node, &items, bugs(builder));
            builder.install(*node, Config::Server(Rc::new(config)));
        }
        built
    }

    fn in_line(process: &Process) -> u64 {
        if let Process::Client(client) = process { client.in_line() } else { 0 }
    }

    fn desk(built: &Built) -> NodeId {
        built.controllers.first().copied().unwrap_or(NodeId::WORLD)
    }

    fn preloaded(config: &Config) -> Option<Vec<Item>> {
        match config {
            Config::Server(config) if !config.loaded.is_empty() => Some(config.loaded.to_vec()),
            Config::Server(_) | Config::Client(_) => None,
        }
    }

    fn change(&self, built: &Built, change: &Change, builder: &mut Builder<'_, Process>) {
        let order = match change {
            Change::Join(newcomer) => self.join(built, newcomer, builder),
            Change::Leave(short) => match group_named(short) {
                Some(group) => Some(Wanted::Leave(Which::Group(group))),
                None => builder.find(short).map(|node| Wanted::Leave(Which::Home(node))),
            },
            // Regions split over time, so only the controller can resolve a key.
            Change::Move(what, to) if self.by_range && shard_named(what).is_none() => {
                group_named(to).map(|group| Wanted::Lay(what.clone(), group))
            }
            Change::Move(what, to) => {
                let shard = shard_meant(what, &built.first);
                group_named(to).map(|group| Wanted::Move(shard, group))
            }
            Change::Split(key) => Some(Wanted::Split(key.clone(), Cause::Wanted)),
            Change::Merge(key) => Some(Wanted::Merge(key.clone())),
            Change::Weight(..) => None,
        };
        let Some(order) = order else { return };
        // IDs increase with time so that the later of two conflicting commands wins. The event
        // sequence number breaks ties.
        let number = builder.world().now().0 << 16 | u64::from(builder.world().seq()) & 0xffff;
        let order = Rc::new(order);
        // The leader is unknown here, so send to every controller.
        for controller in built.controllers.iter() {
            builder.request(*controller, Request::Order(number, order.clone()));
        }
    }

    fn client(&self, _: &str, built: &Built, builder: &Builder<'_, Process>) -> Option<Config> {
        let (controllers, first) = (built.controllers.clone(), built.first.clone());
        let start = Start {
            controllers,
            first,
            breaker: self.breaker,
            reads: self.reads,
            pairs: self.pairs,
        };
        let config = ClientConfig::new(builder.cluster().head.timeout, start);
        Some(Config::Client(Rc::new(config)))
    }

    fn find(site: Site<'_, Process>, built: &Built, key: &str) -> Option<Found> {
        let key = Key::new(key);
        let of = |node: NodeId| match site.machine(node)? {
            Process::Server(server) => {
                let mut replicas = server.replicas().filter(|(group, _)| *group == CONTROLLER);
                let state: &State = replicas.next()?.1.state();
                state.controller.last().cloned()
            }
            Process::Client(_) => None,
        };
        let known = built.controllers.iter().filter_map(|node| of(*node));
        let last = known.max_by_key(|it| it.number).unwrap_or_else(|| built.first.clone());
        let shard = last.shard(&key);
        let group = last.owner(shard);
        let machines = group.and_then(|group| last.group(group));
        let machines = machines.map(|group| group.machines.clone()).unwrap_or_default();
        let name = |group: GroupId| format!("g{}", group.0);
        let steps = Vec::from([
            ("shard", format!("s{}", shard.0)),
            ("configuration", format!("{}", last.number)),
            ("group", group.map_or_else(|| String::from("none"), name)),
        ]);
        let owners = machines.iter().map(|node| site.table().name(*node)).collect();
        Some(Found { place: u64::from(shard.0), steps, owners })
    }

    fn harmed(counts: &mut Measures, site: &Site<'_, Process>, node: NodeId, fault: Fault) {
        counts.harmed(node, fault, site.now());
        counts.look_at_links(site);
    }

    fn survey(counts: &mut Measures, _: &super::law::Laws, site: &Site<'_, Process>) {
        if core::mem::take(&mut counts.has_new_leader) {
            counts.look_at_links(site);
        }
    }

    fn read_order(word: &str, reader: &mut Reader<'_, '_>) -> Read<(Vec<String>, Deed)> {
        Ok((Vec::new(), orders::read(word, reader)?))
    }

    /// Goes to every controller, because the leader is unknown here.
    fn obey(
        deed: &Deed,
        _: &mut Self::Built,
        site: Site<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        let Config::Server(config) = site.config(node)? else { return None };
        let machine = |name: &str| {
            let stores =
                |it: &NodeId| site.table().get(*it).is_some_and(|it| it.role == Role::Storage);
            site.table().meant(name).into_iter().find(|it| site.has(*it) && stores(it))
        };
        let order = deed.order(&config.first, &machine)?;
        let number = site.now().0 << 16 | Fold::of(&order) & 0xffff;
        config.controllers.contains(&node).then(|| Request::Order(number, Rc::new(order)))
    }

    fn names(deed: &Deed) -> (Vec<&str>, bool) {
        match deed {
            Deed::Drain(name, _) => (Vec::from([&**name]), true),
            _ => (Vec::new(), false),
        }
    }

    fn lacks(&self, deed: &Deed) -> Option<String> {
        (matches!(deed, Deed::Drain(..)) && !self.manner().is_apart)
            .then(|| String::from("Replicas go to other machines only with: balance apart"))
    }

    fn lacks_way(&self, _: Span) -> Option<String> {
        self.versions.is_none().then(|| String::from(super::spec::NO_VERSIONS))
    }

    fn worked(counts: &mut Measures, message: &Message, took: Span, at: Time) {
        counts.worked(message, took, at);
    }

    fn restores(deed: &Deed, _: &Head, _: &dyn Fn(&str) -> Vec<String>) -> Option<bool> {
        deed.restores()
    }

    fn order(order: &Order) -> Option<Request> {
        match order {
            Order::Work(work) => Some(Request::Work(work.clone())),
            // Departures go through the controller in `change`.
            Order::Leave | Order::Weight(_) => None,
        }
    }

    fn operate(operation: &Operation) -> Option<Request> {
        let op = match operation {
            Operation::Get(key) => Op::get(key.clone()),
            Operation::Put(key, value) => Op::put(key.clone(), value.clone()),
            // The only supported multi-key operation is a blind two-key write.
            Operation::Call(ops, None) => match &**ops {
                [op] => op.clone(),
                [one, other] if is_pair(one, other) => {
                    return Some(Request::Pair([one.clone(), other.clone()].into()));
                }
                _ => return None,
            },
            Operation::Call(ops, Some(way)) => match &**ops {
                [op] if op.verb.reads() => {
                    return Some(Request::Past(op.clone(), *way.get::<Process>()?));
                }
                _ => return None,
            },
        };
        Some(Request::Do(op))
    }
}

fn bugs(builder: &Builder<'_, Process>) -> Bugs {
    Bugs::of(&builder.bugs().collect::<Vec<Bug>>())
}

fn zones(builder: &Builder<'_, Process>) -> Zones {
    let zone = |node: NodeId| {
        let short = builder.short_name(node);
        let site = builder.site(&short, &builder.full_name(&short));
        Some((node, (site.region, site.rack))).filter(|it| it.1 != (0, 0))
    };
    Zones(Rc::new(builder.of_role(Role::Storage).into_iter().filter_map(zone).collect()))
}

impl Spec {
    #[must_use]
    pub fn built(
        &self,
        machines: Vec<NodeId>,
        controllers: Vec<NodeId>,
        items: &[Item],
        zones: Zones,
    ) -> Built {
        let first = Rc::new(self.first(&machines, items, zones));
        Built { first, controllers: controllers.into(), machines: machines.into() }
    }

    /// Places replicas round-robin, or across failure domains if any are declared.
    fn first(&self, machines: &[NodeId], items: &[Item], zones: Zones) -> Configuration {
        let mut groups: Vec<Group> = Vec::new();
        for number in 1..=self.groups {
            let places = (number - 1) * self.replicas..number * self.replicas;
            let load = |machine| groups.iter().filter(|it| it.machines.contains(&machine)).count();
            let machines = match zones.0.is_empty() {
                true => places.map(|at| machines[at as usize % machines.len()]).collect(),
                false => zones.choose(places.len(), machines, None, &load).into(),
            };
            groups.push(Group { id: GroupId(number), capacity: 100, machines, home: None });
        }
        let keys = || items.iter().map(|item| item.key.text()).collect();
        let regions = self.by_range.then(|| Rc::new(Table::even(keys(), self.shards as usize)));
        let shards = regions.as_ref().map_or(self.shards as usize, |it| it.len());
        let nobody = alloc::vec![None; shards];
        let owners = rebalance(&nobody, &Configuration::members(&groups)).into();
        let (groups, estate) = (groups.into(), Estate { zones, ..Estate::default() });
        Configuration { number: 1, reason: Reason::Founded, owners, groups, regions, estate }
    }

    #[must_use]
    pub fn server(&self, built: &Built, node: NodeId, items: &[Item], bugs: Bugs) -> ServerConfig {
        let first = &built.first;
        let mut groups = Vec::new();
        if built.controllers.contains(&node) {
            let members = Membership::of(built.controllers.iter().copied());
            groups.push((CONTROLLER, Rc::new(members)));
        }
        let here = first.groups.iter().filter(|group| group.machines.contains(&node));
        for group in here.clone() {
            let members = Membership::of(group.machines.iter().copied());
            groups.push((group.id, Rc::new(members)));
        }
        // One node reports the preloaded data to the ledger.
        let (teller, manner) = (Self::desk(built), self.manner());
        let mut of_shard = alloc::vec![Vec::new(); first.owners.len()];
        for item in items {
            if let Some(own) = of_shard.get_mut(usize::from(first.shard(&item.key).0)) {
                own.push(item);
            }
        }
        let founding = |group: &Group| {
            let owned = first.shards().filter(|shard| first.owner(*shard) == Some(group.id));
            let data = |shard: ShardId| {
                let own = of_shard[usize::from(shard.0)].iter().copied();
                (shard, Rc::new(Data::loaded(own)))
            };
            let shards = owned.map(data).collect();
            Rc::new(Founding {
                group: group.id,
                first: first.clone(),
                shards,
                teller,
                bugs,
                manner,
            })
        };
        ServerConfig {
            host: Rc::new(host::Config {
                groups,
                log_bytes: self.log_bytes,
                ..host::Config::default()
            }),
            controllers: built.controllers.clone(),
            machines: built.machines.clone(),
            first: first.clone(),
            foundings: here.map(founding).collect(),
            loaded: if node == teller { items.into() } else { Rc::default() },
            poll: self.poll,
            lock_ttl: self.lock_ttl,
            way: self.way,
            verifies: self.verifies,
            policy: self.policy(),
            manner,
            bugs,
        }
    }

    /// Builds the join command, first starting the node if one is joining.
    fn join(
        &self,
        built: &Built,
        newcomer: &Newcomer,
        builder: &mut Builder<'_, Process>,
    ) -> Option<Wanted> {
        let which = match group_named(&newcomer.short) {
            Some(group) => Which::Group(group),
            None => {
                let node = self.machine(built, &newcomer.short, builder);
                // Initial nodes have no group of their own.
                if built.machines.contains(&node) || built.controllers.contains(&node) {
                    return None;
                }
                Which::Home(node)
            }
        };
        let (capacity, replicas) = (newcomer.weight, self.replicas);
        let machines = builder.of_role(Role::Storage).into();
        Some(Wanted::Join { which, capacity, replicas, machines, zones: zones(builder) })
    }

    /// Starts the named node, creating it if necessary.
    fn machine(&self, built: &Built, short: &str, builder: &mut Builder<'_, Process>) -> NodeId {
        if let Some(node) = builder.find(short) {
            if builder.world().power(node) == Power::Down {
                builder.start(node);
            }
            return node;
        }
        let node = builder.enroll(short, Role::Storage);
        let config = self.server(built, node, &[], bugs(builder));
        builder.install(node, Config::Server(Rc::new(config)));
        builder.start(node);
        node
    }
}
