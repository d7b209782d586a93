//! Builds a quorum cluster from a scenario and preloads its disks.

use super::layout::{Layout, VNODES};
use super::reach::{ClientConfig, Start};
use super::record::Record;
use super::{Config, Durable, Process, Request, Spec, fact, words};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::text::{Chapter, Entry};
use shardlab_base::{NodeId, Role};
use shardlab_placement::strategy::Work;
use shardlab_placement::{Owners, Strategy, way};
use shardlab_quorum::{self as quorum, Level};
use shardlab_runtime::client::{Op, Verb};
use shardlab_runtime::lab::setup::{Builder, Deeds, Head, Operation, Setup};
use shardlab_runtime::lab::{Capabilities, LabInfo};
use shardlab_runtime::lab::{Found, MapFact, MemberFact, Order, Site, Standing};
use shardlab_storage::{Batch, Key, Value};

#[derive(Clone, Debug)]
pub struct Built {
    pub layout: Rc<Layout>,
}

/// Makes a node run anti-entropy with all its peers immediately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repair;

pub(crate) const INFO: LabInfo = LabInfo {
    statements: words::STATEMENTS,
    options: words::OPTIONS,
    negatable_options: words::WITHOUT,
    operation_metrics: words::OF_OPERATIONS,
    events: words::EVENTS,
    examples: words::EXAMPLES,
    invariants: words::LAWS,
    metrics: words::METRICS,
    suggested_expectation: words::CLAIM,
    holds_keys: true,
    has_clients: true,
    operation_modes: words::LEVELS,
    commands: words::ORDERS,
    grows: false,
    ..LabInfo::DEFAULT
};

impl Capabilities for Spec {
    /// Clients assign versions; nodes read the wall clock only to age tombstones.
    fn reads_wall(&self, _: &Head, deeds: Deeds) -> bool {
        deeds.deletes
    }

    fn word(&self, _: &Head) -> &'static str {
        "quorum"
    }

    fn copies(&self, head: &Head) -> u32 {
        head.replicas
    }

    fn work(&self, head: &Head) -> Option<Work> {
        Some(head.strategy.work(head.nodes.into()))
    }

    /// An acknowledged write may exist on only W replicas.
    fn bears(&self, _: &Head) -> Option<u32> {
        Some(self.writes().saturating_sub(1))
    }
}

impl Setup for Spec {
    type Built = Built;
    type Process = Process;
    type Way = Level;
    type Own = Repair;

    fn read(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Self, Head)> {
        // Must match `Layout`, whose strategy is fixed.
        let (mut spec, mut head) = (Self::default(), Head::of(Strategy::ring(VNODES)));
        head.options(reader, |reader, head| spec.option(reader, &mut head.nodes))?;
        spec.check(reader, head.nodes)?;
        head.replicas = spec.replicas;
        Ok((spec, head))
    }

    fn read_order(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Vec<String>, Repair)> {
        Ok((reader.names("the names of nodes, such as n1 n2")?, Repair))
    }

    fn obey(
        _: &Repair,
        _: &mut Self::Built,
        site: Site<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        matches!(site.config(node)?, Config::Node(_)).then_some(Request::Repair)
    }

    fn way(reader: &mut Reader<'_, '_>) -> Read<Level> {
        let Some(token) = reader.take() else {
            return reader.refuse(String::from("By which level? Such as: c1: get x by QUORUM"));
        };
        match Level::named(token.raw) {
            Some(level) => Ok(level),
            None => reader.unknown("level", token, words::LEVELS),
        }
    }

    fn chapters() -> Vec<Chapter> {
        let option = |(word, meaning): Entry| {
            let said = Chapter::example((word, meaning));
            match word {
                "nodes" => format!("quorum   {said}"),
                "siblings" | "lww" | "sloppy" => format!("quorum   5 nodes, {word}"),
                _ => format!("quorum   5 nodes, {said}"),
            }
        };
        let level = |(word, _): Entry| match word {
            "ANY" => String::from("at 1s    c1: put x 1 by ANY"),
            word => format!("at 1s    c1: get x by {word}"),
        };
        Vec::from([
            Chapter::new("A store without a leader", words::OPTIONS, option),
            Chapter::new("How many copies answer", words::LEVELS, level),
        ])
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> Built {
        let head = builder.cluster().head.clone();
        let mut nodes = Vec::new();
        for number in 1..=head.nodes {
            let short = format!("n{number}");
            let node = builder.enroll(&short, Role::Storage);
            nodes.push((node, Rc::from(short.as_str()), site(&short, builder)));
        }
        let layout = Rc::new(Layout::new(&nodes, head.replicas as usize));
        let bugs: Vec<_> = builder.bugs().collect();
        let config = Rc::new(self.build(layout.clone(), &bugs));
        for (node, ..) in nodes {
            builder.install(node, Config::Node(config.clone()));
        }
        Built { layout }
    }

    fn in_line(process: &Process) -> u64 {
        if let Process::Client(client) = process { client.in_line() } else { 0 }
    }

    fn desk(built: &Built) -> NodeId {
        // There is no controller, so the first node represents the cluster.
        built.layout.nodes().next().unwrap_or(NodeId::WORLD)
    }

    fn homes(built: &Built, key: &Key) -> Owners {
        let mut owners = Owners::NONE;
        for home in built.layout.preference(key).homes {
            owners.add(home);
        }
        owners
    }

    fn find(site: Site<'_, Process>, built: &Built, key: &str) -> Option<Found> {
        let key = Key::new(key);
        let homes = built.layout.preference(&key).homes;
        let owners = homes.into_iter().map(|node| site.table().name(node)).collect();
        let steps = way::on_circle(key.position(), built.layout.points());
        Some(Found { place: key.position(), steps, owners })
    }

    fn signs(process: &Process) -> Vec<String> {
        fact::signs(process)
    }

    fn map(_: Site<'_, Process>, built: &Built) -> Option<MapFact> {
        let mut members = BTreeMap::new();
        for (node, share) in built.layout.shares().iter() {
            let standing = Standing::Serving;
            members.insert(
                *node,
                MemberFact { standing, may_leave: false, weight: 100, share: *share },
            );
        }
        Some(MapFact { points: built.layout.points().to_vec(), members, ..MapFact::default() })
    }

    fn lay(durable: &mut Durable, batch: &Rc<Batch>) {
        for item in &batch.items {
            durable.records.put(Record::loaded(item.clone()));
        }
    }

    fn client(&self, short: &str, built: &Built, builder: &Builder<'_, Process>) -> Option<Config> {
        let start = Start {
            layout: built.layout.clone(),
            lww: self.lww,
            sloppy: self.sloppy,
            region: site(short, builder).region,
            reads: self.reads(),
            writes: self.writes(),
        };
        let config = ClientConfig::new(builder.cluster().head.timeout, start);
        Some(Config::Client(Rc::new(config)))
    }

    fn order(order: &Order) -> Option<Request> {
        Some(match order {
            Order::Work(work) => Request::Work(work.clone()),
            Order::Leave | Order::Weight(_) => return None,
        })
    }

    fn operate(operation: &Operation) -> Option<Request> {
        let request = match operation {
            Operation::Get(key) => Request::Get(key.clone(), None),
            Operation::Put(key, value) => Request::Put(key.clone(), Box::new(value.clone()), None),
            Operation::Call(ops, way) => {
                let [Op { verb, key, value, .. }] = &**ops else { return None };
                if let (Verb::Scan(count), None) = (verb, way) {
                    return Some(Request::Scan(key.clone(), *count));
                }
                let level = Some(*way.as_ref()?.get::<Process>()?);
                match verb {
                    // `ANY` applies only to writes: hints do not serve reads.
                    Verb::Get if level == Some(Level::Any) => return None,
                    Verb::Get => Request::Get(key.clone(), level),
                    Verb::Put | Verb::Delete => {
                        let value = value.clone().unwrap_or(Value::Gone);
                        Request::Put(key.clone(), Box::new(value), level)
                    }
                    Verb::Append | Verb::Cas | Verb::Scan(_) => return None,
                }
            }
        };
        Some(request)
    }
}

fn site(short: &str, builder: &Builder<'_, Process>) -> quorum::Site {
    let site = builder.site(short, &builder.full_name(short));
    quorum::Site { region: site.region.into(), rack: site.rack.into() }
}
