//! The time from killing an idle leader until a write succeeds, in etcd and in the Raft lab.

use super::{find_or_skip, print_header, print_version};
use serde_json::Value;
use shardlab_advisor_cli::Result;
use shardlab_advisor_cli::servers::{Directory, Package, Process, free_ports};
use shardlab_runtime::lab::Registry;
use shardlab_testkit::{events, metric, run_strict};
use std::io::{self, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::path::PathBuf;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

static LABS: Registry = Registry::new(&[&shardlab_lab_raft::LAB]);

const NODES: usize = 3;
const REAL_KILLS: u64 = 30;
const SIMULATED_KILLS: u64 = 300;
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(50);
const SETUP_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_OUTAGE: Duration = Duration::from_secs(30);
/// The median of 30 outages has a standard error of about 5%.
const MEDIAN_TOLERANCE_PERCENT: u64 = 25;

struct Failover {
    outage_millis: u64,
    /// More than one if an election failed.
    terms: u64,
}

struct Etcd {
    processes: Vec<Process>,
    program: PathBuf,
    /// The client ports, then the peer ports.
    ports: Vec<u16>,
    directory: Directory,
}

/// The node that leads the cluster, and its Raft term.
struct Leader {
    node: usize,
    term: u64,
}

impl Etcd {
    fn start(program: PathBuf) -> Result<Self> {
        let mut etcd = Self {
            processes: Vec::new(),
            program,
            ports: free_ports(2 * NODES)?,
            directory: Directory::new("etcd")?,
        };
        etcd.processes = (0..NODES).map(|node| etcd.spawn(node)).collect::<Result<_>>()?;
        Ok(etcd)
    }

    fn spawn(&self, node: usize) -> Result<Process> {
        let url = |index: usize| format!("http://127.0.0.1:{}", self.ports[index]);
        let members: Vec<_> =
            (0..NODES).map(|node| format!("n{node}={}", url(NODES + node))).collect();
        let (client, peer) = (url(node), url(NODES + node));
        let mut command = Command::new(&self.program);
        command.args(["--name", &format!("n{node}"), "--initial-cluster", &members.join(",")]);
        command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
        command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
        command.args(["--election-timeout=1000", "--heartbeat-interval=100", "--pre-vote"]);
        Process::spawn(command.arg("--unsafe-no-fsync").current_dir(self.directory.path()))
    }

    fn post(&self, node: usize, path: &str, body: &str, timeout: Duration) -> Result<Value> {
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.ports[node]))?;
        stream.set_read_timeout(Some(timeout))?;
        let headers = format!("Host: localhost\r\nContent-Length: {}", body.len());
        stream
            .write_all(format!("POST /v3/{path} HTTP/1.0\r\n{headers}\r\n\r\n{body}").as_bytes())?;
        let response = io::read_to_string(stream)?;
        match response.split_once("\r\n\r\n") {
            Some((head, body)) if head.contains(" 200 ") => Ok(serde_json::from_str(body)?),
            _ => Err(response.into()),
        }
    }

    /// Returns the term in which the write was acknowledged.
    fn put(&self, node: usize, timeout: Duration) -> Result<u64> {
        let reply = self.post(node, "kv/put", r#"{"key": "eA==", "value": "MQ=="}"#, timeout)?;
        Ok(reply["header"]["raft_term"].as_str().unwrap_or_default().parse()?)
    }

    /// Waits until every node accepts writes.
    fn wait_for_leader(&self) -> Result<Leader> {
        self.processes[0].wait_until(|| {
            let mut leader = None;
            for node in 0..NODES {
                let term = self.put(node, SETUP_TIMEOUT)?;
                let status = self.post(node, "maintenance/status", "{}", SETUP_TIMEOUT)?;
                if status["leader"] == status["header"]["member_id"] {
                    leader = Some(Leader { node, term });
                }
            }
            Ok(leader.ok_or("no leader")?)
        })
    }

    fn fail_over(&mut self, trial: u64) -> Result<Failover> {
        let Leader { node: leader, term: old_term } = self.wait_for_leader()?;
        // Spreads the kills over the heartbeat interval.
        thread::sleep(Duration::from_millis(200 + trial * 100 / REAL_KILLS));
        let killed_at = Instant::now();
        drop(self.processes.remove(leader));
        let survivors = (0..NODES).filter(|node| *node != leader).cycle();
        let mut attempts = survivors.take_while(|_| killed_at.elapsed() < MAX_OUTAGE);
        let term = attempts
            .find_map(|node| self.put(node, ATTEMPT_TIMEOUT).ok())
            .ok_or("etcd did not recover")?;
        let outage_millis = killed_at.elapsed().as_millis() as u64;
        self.processes.insert(leader, self.spawn(leader)?);
        Ok(Failover { outage_millis, terms: term - old_term })
    }
}

fn simulate(seed: u64) -> Failover {
    const KILL_MILLIS: u64 = 6_000;
    let cluster = format!(
        "seed {seed}\nnetwork latency 100us..300us\n\
         raft {NODES} nodes, election 1s..2s, heartbeat 100ms, timeout {}ms, deadline 10s",
        ATTEMPT_TIMEOUT.as_millis()
    );
    let before = run_strict(LABS, &format!("{cluster}\nat 4s c1: put x 0\nend {KILL_MILLIS}ms"));
    let kill = format!("at {KILL_MILLIS}ms crash leader\nat {KILL_MILLIS}ms c1: put x 1");
    let after = run_strict(LABS, &format!("{cluster}\nat 4s c1: put x 0\n{kill}\nend 13s"));
    let completed = events(&after).into_iter().filter(|event| event.kind == "completed").nth(1);
    Failover {
        outage_millis: completed.expect("both writes complete").at.0 / 1_000 - KILL_MILLIS,
        terms: (metric(&after, "terms") - metric(&before, "terms")) as u64,
    }
}

/// Prints a row of the table and returns the median outage.
fn summarize(system: &str, mut failovers: Vec<Failover>) -> u64 {
    assert!(
        failovers.iter().all(|failover| failover.terms > 0),
        "every kill must cause an election"
    );
    failovers.sort_by_key(|failover| failover.outage_millis);
    let kills = failovers.len();
    let [p10, median, p90, max] = [10, 50, 90, 100]
        .map(|percentile| failovers[(kills * percentile).div_ceil(100) - 1].outage_millis);
    let repeated = failovers.iter().filter(|failover| failover.terms > 1).count();
    println!("| {system} | {kills} | {p10} | {median} | {p90} | {max} | {repeated} |");
    median
}

#[test]
#[ignore = "full tier: needs etcd"]
fn median_write_outage_is_close() -> Result<()> {
    let Some(bin_dir) = find_or_skip(Package::ETCD) else { return Ok(()) };
    print_version(&bin_dir.join("etcd"))?;
    print_header(&[
        "System",
        "Kills",
        "p10",
        "Median",
        "p90",
        "Maximum",
        "Needed a second election",
    ]);
    let predicted = summarize("Simulator", (1..=SIMULATED_KILLS).map(simulate).collect());
    let mut etcd = Etcd::start(bin_dir.join("etcd"))?;
    let observed =
        summarize("etcd", (0..REAL_KILLS).map(|kill| etcd.fail_over(kill)).collect::<Result<_>>()?);
    assert!(predicted.abs_diff(observed) * 100 <= observed * MEDIAN_TOLERANCE_PERCENT);
    Ok(())
}
