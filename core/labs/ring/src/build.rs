//! Builds a controller and storage nodes from a scenario and applies topology changes.

use super::bugs::Bug;
use super::controller::Ledger;
use super::map::{ClusterMap, Edit, Map, Member, Plan, Step, Task};
use super::reach::{ClientConfig, Start};
use super::storage::StorageConfig;
use super::{Config, Durable, Process, Request, Spec, fact, words};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::{NodeId, Role};
use shardlab_placement::Owners;
use shardlab_placement::strategy::Work;
use shardlab_runtime::client::{Op, Verb};
use shardlab_runtime::lab::setup::{
    Builder, Change, Deeds, Head, Newcomer, NoOrder, NoWay, Operation, Setup,
};
use shardlab_runtime::lab::{Capabilities, LabInfo};
use shardlab_runtime::lab::{Found, MapFact, Order, Site, Wish, strategy};
use shardlab_sim::Power;
use shardlab_storage::{Batch, Key};

#[derive(Clone, Debug)]
pub struct Built {
    pub controller: NodeId,
    /// The initial cluster map.
    pub plan: Plan,
    pub bugs: Rc<Vec<Bug>>,
}

impl Built {
    fn storage(&self, member: Member, plan: Plan) -> Config {
        let (controller, bugs) = (self.controller, self.bugs.clone());
        let Member { name, weight, site, .. } = member;
        let config = StorageConfig { controller, name, weight, site, plan, bugs };
        Config::Storage(Rc::new(config))
    }
}

pub(crate) const INFO: LabInfo = LabInfo {
    statements: words::STATEMENTS,
    invariants: words::LAWS,
    examples: words::EXAMPLES,
    duration_metrics: words::TIMES,
    events: words::EVENTS,
    places: true,
    metrics: words::METRICS,
    skips_down_replicas: true,
    suggested_expectation: words::CLAIM,
    holds_keys: true,
    has_clients: true,
    ..LabInfo::DEFAULT
};

impl Capabilities for Spec {
    /// Clocks matter only if several nodes can assign versions to one key.
    fn reads_wall(&self, head: &Head, deeds: Deeds) -> bool {
        head.replicas > 1 || deeds.moves
    }

    fn word(&self, head: &Head) -> &'static str {
        head.strategy.word()
    }

    fn copies(&self, head: &Head) -> u32 {
        head.replicas
    }

    fn work(&self, head: &Head) -> Option<Work> {
        Some(head.strategy.work(head.nodes.into()))
    }

    fn bears(&self, head: &Head) -> Option<u32> {
        Some(head.replicas.saturating_sub(1))
    }
}

impl Setup for Spec {
    type Built = Built;
    type Process = Process;
    type Way = NoWay;
    type Own = NoOrder;

    /// Also accepts unsupported strategies, so that parsing can reject them with a reason.
    fn begins(word: &str) -> bool {
        strategy::named(word).is_some()
    }

    fn read(word: &str, reader: &mut Reader<'_, '_>) -> Read<(Self, Head)> {
        let Some(strategy) = strategy::named(word) else {
            return reader.refuse(format!("There is no kind of cluster \"{word}\"."));
        };
        if strategy.is_by_load() {
            return reader.refuse(String::from(
                "Bounded load needs to know every key; it has only a placement analysis: place a: bounded, 10 nodes",
            ));
        }
        let (mut spec, mut head) = (Self::default(), Head::of(strategy));
        strategy::options(reader, &mut head, true, |reader, head| {
            Ok(spec.option(reader)? || head.timeout(reader)?)
        })?;
        Ok((spec, head))
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> Built {
        let head = builder.cluster().head.clone();
        let strategy = Rc::new(head.strategy);
        let bugs = builder.bugs().collect();
        let controller = builder.enroll("controller", Role::Controller);
        let mut members = Vec::new();
        for number in 1..=head.nodes {
            let short = format!("n{number}");
            let node = builder.enroll(&short, Role::Storage);
            let site = builder.site(&short, &builder.full_name(&short));
            let weight = builder.weight(&short);
            members.push(Member::founding(node, short.as_str().into(), weight, site));
        }
        let mut map = Map::new(&strategy, head.replicas as usize, members);
        if map.placed().learns() {
            map = map.taught(builder.key_set().iter());
        }
        let plan = Plan::new(ClusterMap {
            epoch: 1,
            map,
            next: None,
            task: None,
            step: Step::Idle,
            floor: 0,
        });
        let built = Built { controller, plan, bugs: Rc::new(bugs) };
        let plan = &built.plan;
        builder.install(controller, Config::Controller(Rc::new(self.build(plan.clone()))));
        for member in plan.map.members() {
            let node = member.node;
            builder.install(node, built.storage(member.clone(), plan.clone()));
            builder.preload(node, |durable| durable.disk.give());
        }
        built
    }

    fn in_line(process: &Process) -> u64 {
        if let Process::Client(client) = process { client.in_line() } else { 0 }
    }

    fn desk(built: &Built) -> NodeId {
        built.controller
    }

    fn homes(built: &Built, key: &Key) -> Owners {
        built.plan.map.owners(key)
    }

    fn lay(durable: &mut Durable, batch: &Rc<Batch>) {
        durable.disk.load(batch);
    }

    fn change(&self, built: &Built, change: &Change, builder: &mut Builder<'_, Process>) {
        let edit = match change {
            Change::Join(newcomer) if newcomer.votes => return join(built, newcomer, builder),
            // This lab has no learners.
            Change::Join(_) => return,
            // A running node requests these changes itself; for a node that is down, queue them at
            // the controller.
            Change::Leave(short) => return away(built, short, Task::Leave, builder),
            Change::Weight(short, weight) => {
                return away(built, short, |node| Task::Weight(node, *weight), builder);
            }
            Change::Split(key) => Edit::Split(key.clone()),
            Change::Merge(key) => Edit::Merge(key.clone()),
            Change::Move(key, to) => {
                let Some(node) = builder.find(to) else { return };
                Edit::Give(key.clone(), node)
            }
        };
        builder.request(built.controller, Request::Edit(edit));
    }

    fn client(&self, _: &str, built: &Built, builder: &Builder<'_, Process>) -> Option<Config> {
        let start = Start { controller: built.controller, plan: built.plan.clone() };
        let config = ClientConfig::new(builder.cluster().head.timeout, start);
        Some(Config::Client(Rc::new(config)))
    }

    fn map(site: Site<'_, Process>, built: &Built) -> Option<MapFact> {
        fact::map(site, built)
    }

    fn find(site: Site<'_, Process>, built: &Built, key: &str) -> Option<Found> {
        let plan = fact::plan(site, built)?;
        let owners = plan.map.owners(&Key::new(key));
        let owners = owners.as_slice().iter().map(|node| site.table().name(*node)).collect();
        Some(Found::by(plan.map.placed(), key, owners))
    }

    fn waits(site: Site<'_, Process>, built: &Built, wish: &Wish) -> Option<String> {
        fact::waits(site, built, wish)
    }

    fn order(order: &Order) -> Option<Request> {
        Some(match order {
            Order::Leave => Request::Leave,
            Order::Weight(weight) => Request::Weight(*weight),
            Order::Work(work) => Request::Work(work.clone()),
        })
    }

    fn operate(operation: &Operation) -> Option<Request> {
        let request = match operation {
            Operation::Get(key) => Request::Get(key.clone()),
            Operation::Put(key, value) => Request::Put(key.clone(), value.clone()),
            Operation::Call(ops, way) => match (&**ops, way) {
                ([Op { verb: Verb::Scan(count), key, .. }], None) => {
                    Request::Scan(key.clone(), *count)
                }
                _ => return None,
            },
        };
        Some(request)
    }
}

/// Starts a new or stopped node, which then asks to join. A retired or leaving node needs an
/// explicit task, because the controller does not readmit it automatically.
fn join(built: &Built, newcomer: &Newcomer, builder: &mut Builder<'_, Process>) {
    let Newcomer { short, name, weight, .. } = newcomer;
    if let Some(node) = builder.find(short) {
        if builder.world().power(node) == Power::Down {
            builder.start(node);
        }
        let disk = builder.world().durable(built.controller);
        let ledger = disk.and_then(|disk| disk.get::<Process>()?.ledger.clone());
        if ledger.is_some_and(|ledger| ledger.goes(node)) {
            tell_controller(built, Task::Join(node, *weight), builder);
        }
        return;
    }
    let node = builder.enroll(short, Role::Storage);
    let first = &built.plan.map;
    let plan = Plan::new(ClusterMap::empty(first.strategy(), first.replicas()));
    let site = builder.site(short, name);
    let member = Member::founding(node, short.clone(), *weight, site);
    builder.install(node, built.storage(member, plan));
    builder.start(node);
}

fn away(
    built: &Built,
    short: &str,
    task: impl FnOnce(NodeId) -> Task,
    builder: &mut Builder<'_, Process>,
) {
    let Some(node) = builder.find(short) else { return };
    if builder.world().power(node) == Power::Down {
        tell_controller(built, task(node), builder);
    }
}

/// Queues a task at the controller, directly on its disk if it is down.
fn tell_controller(built: &Built, task: Task, builder: &mut Builder<'_, Process>) {
    let controller = built.controller;
    if builder.world().power(controller) == Power::Down {
        builder.preload(controller, |durable| {
            let ledger = &mut durable.ledger;
            *ledger =
                Some(Rc::new(Ledger::with_task(ledger.as_deref(), &built.plan, task.clone())));
        });
    }
    builder.request(controller, Request::Change(task));
}
