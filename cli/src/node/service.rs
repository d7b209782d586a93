//! The stores that node processes can run: a single Raft group, or a sharded store.

use std::rc::Rc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use shardlab::base::{NodeId, Span};
use shardlab::client::{Noted, Op, Reply};
use shardlab::labs::raft::kv::Rules;
use shardlab::labs::raft::read_mode::ReadMode;
use shardlab::labs::raft::replica::ReplicaConfig;
use shardlab::labs::shards::bugs::Bugs;
use shardlab::labs::shards::build::Built;
use shardlab::labs::shards::configuration::ShardId;
use shardlab::labs::shards::controller::Order;
use shardlab::labs::shards::estate::Zones;
use shardlab::labs::shards::{Happened, Spec};
use shardlab::labs::{raft as replicated, shards};
use shardlab::machine::Machine;
use shardlab::raft::host::GroupId;
use shardlab::raft::{self, Membership};

/// Process `i` hosts the servers whose ID is `i` modulo this value.
pub(super) const PLACES: u32 = 500;

/// Per-attempt and overall timeouts.
const PATIENCE: (Span, Span) = (Span::millis(250), Span::millis(900));

type Config<S> = <<S as Service>::Process as Machine>::Config;
type Request<S> = <<S as Service>::Process as Machine>::Request;

pub(super) trait Service {
    type Note;
    type Process: Machine<
            Reply = Reply,
            Note = Noted<Self::Note>,
            Message: Serialize + DeserializeOwned,
            Timer: Copy + Ord,
        >;

    const TRANSACTS: bool = true;

    /// The servers hosted by one of `count` processes.
    fn servers(&self, place: u32, count: u32) -> Vec<(NodeId, Config<Self>)>;

    fn client(&self, count: u32) -> Config<Self>;

    /// Builds an atomic request; `None` if the store cannot execute it.
    fn request(all: Vec<Op>) -> Option<Request<Self>>;

    /// Builds a migration request for the local controller; `None` if the store is unsharded.
    fn moves(&self, _number: u64, _shard: u64, _group: u64) -> Option<Request<Self>> {
        None
    }

    /// The shard and configuration number, if the event completes a migration.
    fn moved(_: &Self::Note) -> Option<(u16, u32)> {
        None
    }
}

/// Each process is a replica of one group.
pub(super) struct Replicated {
    pub(super) reading: ReadMode,
    pub(super) snapshot: u64,
}

impl Service for Replicated {
    type Note = replicated::Note;
    type Process = replicated::Process;

    fn servers(&self, place: u32, count: u32) -> Vec<(NodeId, replicated::Config)> {
        let voters = (0..count).map(NodeId);
        let set_up = raft::Config {
            members: Rc::new(Membership::of(voters.clone())),
            lease: (self.reading == ReadMode::Lease).then_some(Span::millis(100)),
            ..raft::Config::default()
        };
        let config = ReplicaConfig {
            raft: Rc::new(set_up),
            founders: voters.collect(),
            joins: None,
            log_bytes: self.snapshot,
            preloaded: Rc::new([]),
            rules: Rules::default(),
            reads_at_once: false,
        };
        vec![(NodeId(place), replicated::Config::Replica(Rc::new(config)))]
    }

    fn client(&self, count: u32) -> replicated::Config {
        use replicated::reach::{ClientConfig, Start};
        let start = Start { replicas: (0..count).map(NodeId).collect(), reading: self.reading };
        replicated::Config::Client(Rc::new(ClientConfig::new(PATIENCE, start)))
    }

    fn request(all: Vec<Op>) -> Option<replicated::Request> {
        Some(replicated::Request::Call(all.into(), None))
    }
}

/// Each process is a machine with replicas of several groups; the first three are controllers, too.
pub(super) struct Sharded(pub(super) Spec);

impl Sharded {
    fn built(&self, count: u32) -> (Spec, Built) {
        let mut spec = self.0;
        spec.replicas = spec.replicas.min(count);
        let controllers = (0..spec.controllers.min(count)).map(|place| NodeId(PLACES + place));
        (
            spec,
            spec.built(
                (0..count).map(NodeId).collect(),
                controllers.collect(),
                &[],
                Zones::default(),
            ),
        )
    }
}

impl Service for Sharded {
    type Note = shards::Note;
    type Process = shards::Process;

    const TRANSACTS: bool = false;

    fn servers(&self, place: u32, count: u32) -> Vec<(NodeId, shards::Config)> {
        let (spec, built) = self.built(count);
        let own =
            built.machines.iter().chain(&*built.controllers).filter(|it| it.0 % PLACES == place);
        let config = |node| Rc::new(spec.server(&built, node, &[], Bugs::default()));
        own.map(|node| (*node, shards::Config::Server(config(*node)))).collect()
    }

    fn client(&self, count: u32) -> shards::Config {
        use shards::reach::{ClientConfig, Start};
        let Built { first, controllers, .. } = self.built(count).1;
        let start = Start { controllers, first, breaker: None, reads: None, pairs: 0 };
        shards::Config::Client(Rc::new(ClientConfig::new(PATIENCE, start)))
    }

    /// Only single operations are supported, since multiple keys could span Raft groups.
    fn request(all: Vec<Op>) -> Option<shards::Request> {
        <[Op; 1]>::try_from(all).ok().map(|[op]| shards::Request::Do(op))
    }

    fn moves(&self, number: u64, shard: u64, group: u64) -> Option<shards::Request> {
        let shard = ShardId((shard % u64::from(self.0.shards)) as u16);
        let group = GroupId((group % u64::from(self.0.groups)) as u32 + 1);
        Some(shards::Request::Order(number, Rc::new(Order::Move(shard, group))))
    }

    fn moved(note: &shards::Note) -> Option<(u16, u32)> {
        let shards::Note::Applied { what: Happened::Installed(it), .. } = note else { return None };
        Some((it.piece.shard.0, it.piece.number))
    }
}
