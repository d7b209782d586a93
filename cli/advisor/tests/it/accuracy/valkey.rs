//! A Valkey cluster that grows from three nodes to five.

use super::{ROWS, find_or_skip, list, print_header, print_version};
use shardlab_advisor_cli::Result;
use shardlab_advisor_cli::servers::{Directory, Package, Process, free_ports, run};
use shardlab_base::NodeId;
use shardlab_placement::slots::SlotHash;
use shardlab_placement::{HashedKey, NodeSpec, Placement, PlacementMap, Strategy};
use std::io::{self, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;

const SLOTS: usize = 16_384;
const KEY_PREFIX: &str = "user:";

struct Server {
    process: Process,
    port: u16,
    cli: PathBuf,
    _directory: Directory,
}

impl Server {
    fn start(bin_dir: &Path) -> Result<Self> {
        let (directory, ports) = (Directory::new("valkey")?, free_ports(2)?);
        let mut command = Command::new(bin_dir.join("valkey-server"));
        command.args(["--bind", "127.0.0.1", "--cluster-enabled", "yes", "--save", ""]);
        command.args(["--port", &ports[0].to_string(), "--cluster-port", &ports[1].to_string()]);
        let process = Process::spawn(command.current_dir(directory.path()))?;
        let server = Self {
            process,
            port: ports[0],
            cli: bin_dir.join("valkey-cli"),
            _directory: directory,
        };
        server.wait_for("ping", "PONG")?;
        Ok(server)
    }

    fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    fn cli(&self, arguments: &str) -> Result<String> {
        run(Command::new(&self.cli).args(["-p", &self.port.to_string()]).args(arguments.split(' ')))
    }

    fn wait_for(&self, arguments: &str, expected: &str) -> Result<()> {
        self.process.wait_until(|| {
            let output = self.cli(arguments)?;
            if output.contains(expected) { Ok(()) } else { Err(output.into()) }
        })
    }

    /// The server refuses other servers' keys, so loading does not depend on the simulator's hash.
    fn offer_all_keys(&self) -> Result<()> {
        let mut stream = TcpStream::connect(self.address())?;
        let commands: Vec<_> =
            (0..ROWS).map(|key| format!("set {KEY_PREFIX}{key} 1\r\n")).collect();
        write!(stream, "{}quit\r\n", commands.concat())?;
        io::copy(&mut stream, &mut io::sink())?;
        Ok(())
    }

    /// Inclusive ranges, such as `0-5460`, or single slots.
    fn slot_ranges(&self) -> Result<Vec<String>> {
        const FIELDS_BEFORE_SLOTS: usize = 8;
        let nodes = self.cli("cluster nodes")?;
        let own = nodes.lines().find(|line| line.contains("myself")).unwrap_or_default();
        Ok(own.split_whitespace().skip(FIELDS_BEFORE_SLOTS).map(String::from).collect())
    }
}

fn wait_for_agreement(servers: &[Server]) -> Result<()> {
    servers.iter().try_for_each(|server| {
        server.wait_for("cluster info", &format!("cluster_known_nodes:{}", servers.len()))?;
        server.wait_for("cluster info", "cluster_state:ok")?;
        server.wait_for(&format!("--cluster check {}", server.address()), "All nodes agree")
    })
}

fn add_server(servers: &mut Vec<Server>, bin_dir: &Path) -> Result<()> {
    let (server, seed) = (Server::start(bin_dir)?, servers[0].address());
    server.cli(&format!("--cluster add-node {} {seed}", server.address()))?;
    servers.push(server);
    wait_for_agreement(servers)?;
    servers[0].cli(&format!("--cluster rebalance {seed} --cluster-use-empty-primaries"))?;
    wait_for_agreement(servers)
}

#[derive(PartialEq)]
struct Owners {
    slots: Vec<Option<NodeId>>,
    keys: Vec<Option<NodeId>>,
}

impl Owners {
    fn predict(map: &PlacementMap) -> Self {
        let owner = |key| map.owner(HashedKey::new(format!("{KEY_PREFIX}{key}").as_bytes()));
        Self {
            slots: map.partition_owners().iter().copied().map(Some).collect(),
            keys: (0..ROWS).map(owner).collect(),
        }
    }

    fn observe(servers: &[Server]) -> Result<Self> {
        let mut owners = Self { slots: vec![None; SLOTS], keys: vec![None; ROWS] };
        for (server, node) in servers.iter().zip((0..).map(NodeId)) {
            for range in server.slot_ranges()? {
                let (first, last) = range.split_once('-').unwrap_or((&range, &range));
                owners.slots[first.parse::<usize>()?..=last.parse()?].fill(Some(node));
            }
            for key in server.cli("keys *")?.lines() {
                owners.keys[key.trim_start_matches(KEY_PREFIX).parse::<usize>()?] = Some(node);
            }
        }
        Ok(owners)
    }

    fn describe_moves(&self, after: &Self) -> String {
        let moved = |old: &[Option<NodeId>], new: &[Option<NodeId>]| {
            old.iter().zip(new).filter(|(old, new)| old != new).count()
        };
        format!(
            "{} slots, {} keys",
            moved(&self.slots, &after.slots),
            moved(&self.keys, &after.keys)
        )
    }
}

#[test]
#[ignore = "full tier: needs Valkey"]
fn every_slot_and_key_has_the_predicted_owner() -> Result<()> {
    let Some(bin_dir) = find_or_skip(Package::VALKEY) else { return Ok(()) };
    print_version(&bin_dir.join("valkey-server"))?;
    let mut servers = (0..3).map(|_| Server::start(&bin_dir)).collect::<Result<Vec<_>>>()?;
    let addresses: Vec<_> = servers.iter().map(Server::address).collect();
    servers[0].cli(&format!("--cluster create {} --cluster-yes", addresses.join(" ")))?;
    wait_for_agreement(&servers)?;
    servers.iter().try_for_each(Server::offer_all_keys)?;

    let spec = |node: usize| NodeSpec { node: NodeId(node as u32), name: "", weight: 100 };
    let strategy = Strategy::Slots { count: SLOTS as u32, slot_hash: SlotHash::Redis };
    let mut map = PlacementMap::with_nodes(&strategy, &[0, 1, 2].map(spec));
    let mut before = Owners::observe(&servers)?;
    assert!(before == Owners::predict(&map));
    print_header(&["Nodes", "Moved: simulator", "Valkey", "Slots of the new node"]);
    for node in [3, 4] {
        add_server(&mut servers, &bin_dir)?;
        map.join(&spec(node));
        let (predicted, observed) = (Owners::predict(&map), Owners::observe(&servers)?);
        let moves = [&predicted, &observed].map(|layout| before.describe_moves(layout)).join(" | ");
        println!("| {node} to {} | {moves} | {} |", node + 1, list(servers[node].slot_ranges()?));
        assert!(predicted == observed && observed != before);
        before = observed;
    }
    Ok(())
}
