//! Compares the number of versions per read with Dynamo (DeCandia et al., SOSP 2007, §6.3).
//!
//! The paper attributes divergent shopping carts to concurrent writers, mostly automated clients
//! ("robots"), rather than to failures. It does not give their frequency, so we calibrate that from
//! its share of multi-version reads. The test shows that versions are bounded by the number of
//! concurrent writers and that failures alone create none.

use std::collections::BTreeMap;
use std::rc::Rc;

use shardlab_base::{Duration, NodeId, Rng};
use shardlab_lab_quorum::system::layout::{Layout, Member};
use shardlab_lab_quorum::system::replication::NodeLocation;
use shardlab_lab_quorum::system::router::{ClientConfig, QuorumRouterConfig};
use shardlab_lab_quorum::{Config, Process, QuorumEvent, Request, Spec};
use shardlab_runtime::client::{NodeEvent, Timeouts};
use shardlab_sim::{
    DiskProfile, Event, LinkProfile, NetworkPartition, NodeSelector, PowerState, SimEventKind,
    World,
};
use shardlab_storage::{Key, Value};

const NODES: u32 = 5;
/// One customer's browser and three robots.
const CLIENTS: u32 = 4;
const CARTS: u64 = 50;

#[derive(Clone, Copy)]
struct CartWorkload {
    /// Number of read-modify-write rounds, each on one cart.
    rounds: u64,
    /// Rounds per million in which robots write the same cart concurrently.
    robots_ppm: u32,
    /// Enables crashes and network partitions.
    failures: bool,
}

struct TestCluster {
    world: World<Process>,
    /// Maps a number of versions to the number of reads that returned that many.
    reads_by_version_count: BTreeMap<usize, u64>,
    failed_ops: u64,
}

impl TestCluster {
    fn new(seed: u64) -> Self {
        let members: Vec<Member> = (0..NODES)
            .map(|node| Member {
                node: NodeId(node),
                name: format!("n{node}").into(),
                location: NodeLocation::default(),
            })
            .collect();
        let spec = Spec::default();
        let layout = Rc::new(Layout::new(&members, spec.replicas as usize));
        let mut world = World::new(seed, LinkProfile::default());
        let config = Rc::new(spec.node_config(layout.clone(), /* planted bugs */ &[]));
        for node in 0..NODES {
            world.add_node(
                /* rng_stream */ u64::from(node),
                Config::Node(config.clone()),
                DiskProfile::default(),
            );
        }
        for client in 0..CLIENTS {
            let router_config = QuorumRouterConfig {
                coordinator_deadline: spec.coordinator_deadline(),
                levels: shardlab_lab_quorum::system::replication::DefaultLevels::default(),
                layout: layout.clone(),
                // Keep concurrent versions as siblings instead of letting the last write win.
                lww: false,
                sloppy: false,
                region: 0,
                read_quorum: spec.read_quorum(),
                write_quorum: spec.write_quorum(),
            };
            let timeouts =
                Timeouts { attempt: Duration::millis(150), deadline: Duration::millis(600) };
            let config = Rc::new(ClientConfig::new(timeouts, router_config));
            let rng_stream = 100 + u64::from(client);
            world.add_node(rng_stream, Config::Client(config), DiskProfile::default());
        }
        let mut cluster = Self { world, reads_by_version_count: BTreeMap::new(), failed_ops: 0 };
        for node in 0..NODES + CLIENTS {
            cluster.with_world(|world, out| world.start(NodeId(node), out));
        }
        cluster
    }

    fn with_world(&mut self, action: impl FnOnce(&mut World<Process>, &mut Vec<Event<Process>>)) {
        let mut out = Vec::new();
        action(&mut self.world, &mut out);
        for event in out {
            match event.kind {
                SimEventKind::Traced(NodeEvent::Lab(QuorumEvent::ReadCompleted {
                    versions,
                    ..
                })) if !versions.is_empty() => {
                    *self.reads_by_version_count.entry(versions.len()).or_default() += 1;
                }
                SimEventKind::Traced(NodeEvent::Lab(QuorumEvent::Abandoned { .. })) => {
                    self.failed_ops += 1;
                }
                _ => {}
            }
        }
    }

    fn run(&mut self, duration: Duration) {
        let until = self.world.now() + duration;
        self.with_world(|world, out| {
            while world.next_due().is_some_and(|due| due <= until) {
                world.step(out);
            }
            world.advance_to(until);
        });
    }

    fn submit(&mut self, client: u64, request: Request) {
        self.with_world(|world, out| {
            world.request(NodeId(NODES + client as u32), request, out);
        });
    }

    /// Crashes a node, isolates a node or, half of the time, repairs all faults.
    fn inject_fault(&mut self, rng: &mut Rng) {
        let node = NodeId(rng.below(u64::from(NODES)) as u32);
        match rng.below(4) {
            0 => self.with_world(|world, out| world.crash(node, out)),
            1 => {
                let (left, right) = (Vec::from([node]), Vec::from([node]));
                let (left, right) = (NodeSelector::Only(left), NodeSelector::AllExcept(right));
                self.with_world(|world, out| {
                    world.partition(NetworkPartition { left, right, one_way: false }, out);
                });
            }
            _ => {
                self.with_world(World::heal_partitions);
                for node in (0..NODES).map(NodeId) {
                    if self.world.power(node) == PowerState::Down {
                        self.with_world(|world, out| world.start(node, out));
                    }
                }
            }
        }
    }
}

/// In each round, every writer reads the cart and writes it back at the default consistency level.
fn run_workload(workload: CartWorkload) -> TestCluster {
    let (mut cluster, mut rng) = (TestCluster::new(7), Rng::derive(/* seed */ 7, /* stream */ 23));
    for round in 0..workload.rounds {
        let key = Key::new(&format!("cart{}", rng.below(CARTS)));
        // After the first robot, each further one joins with probability 1/2.
        let mut writers = 1 + u64::from(rng.bernoulli(workload.robots_ppm));
        while (2..u64::from(CLIENTS)).contains(&writers) && rng.bernoulli(/* ppm */ 500_000) {
            writers += 1;
        }
        for client in 0..writers {
            cluster.submit(client, Request::Get(key.clone(), /* consistency */ None));
        }
        // With failures, wait past the clients' 600 ms deadline so that every operation has ended.
        cluster.run(Duration::millis(if workload.failures { 700 } else { 10 }));
        for client in 0..writers {
            // A filler is a synthetic value, made unique by its `stamp`.
            let stamp = (round * u64::from(CLIENTS) + client) as u32;
            let value = Box::new(Value::Filler { stamp, bytes: 8 });
            cluster.submit(client, Request::Put(key.clone(), value, /* consistency */ None));
        }
        cluster.run(Duration::millis(if workload.failures { 700 } else { 10 }));
        if workload.failures && rng.bernoulli(/* ppm */ 400_000) {
            cluster.inject_fault(&mut rng);
        }
    }
    cluster
}

#[test]
#[ignore = "full tier: the estimate needs 100,000 operations"]
fn siblings_come_from_concurrent_writers_not_failures() {
    // 600 ppm is the 0.06 % of reads for which the paper saw more than one version.
    let robot_run =
        run_workload(CartWorkload { rounds: 100_000, robots_ppm: 600, failures: false });
    let failure_run = run_workload(CartWorkload { rounds: 4_000, robots_ppm: 0, failures: true });
    let percent_of_reads = |cluster: &TestCluster, count: usize| {
        let total_reads: u64 = cluster.reads_by_version_count.values().sum();
        cluster.reads_by_version_count.get(&count).copied().unwrap_or(0) as f64 * 100.0
            / total_reads as f64
    };
    println!("versions   paper       robots, no failures   failures, one writer");
    // The percentages are as printed in the paper, although they do not add up to 100.
    for (count, published_percent) in [(1, 99.94), (2, 0.00057), (3, 0.00047), (4, 0.00009)] {
        let (with_robots, with_failures) =
            (percent_of_reads(&robot_run, count), percent_of_reads(&failure_run, count));
        println!(
            "{count}        {published_percent:9.5} % {with_robots:12.5} % {with_failures:20.5} %"
        );
    }
    println!("{} operations failed under failures", failure_run.failed_ops);
    let single_version_percent = percent_of_reads(&robot_run, 1);
    assert!((single_version_percent - 99.94).abs() < 0.03, "{single_version_percent}");
    // There are never more versions than writers.
    assert!(
        robot_run.reads_by_version_count.keys().all(|count| (1..=CLIENTS as usize).contains(count))
    );
    // At least three distinct version counts occur, so some round had several robots.
    assert!(robot_run.reads_by_version_count.len() > 2, "{:?}", robot_run.reads_by_version_count);
    assert_eq!(robot_run.failed_ops, 0);
    assert!(failure_run.failed_ops > 100, "{}", failure_run.failed_ops);
    assert_eq!(
        failure_run.reads_by_version_count.len(),
        1,
        "{:?}",
        failure_run.reads_by_version_count
    );
}
