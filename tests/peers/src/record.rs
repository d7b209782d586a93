//! Measures what the recording proxy costs pgbench, compared with a direct connection.
//!
//! The server is durable, as a user's would be. Direct and proxied runs alternate, so that other
//! load on the machine affects both alike, and the median of the rounds is reported. A relay that
//! only copies bytes runs too, to separate the cost of the extra hop from the cost of recording.
//!
//! The target applies to pgbench's default workload. The read-only one is the worst case for any
//! proxy, because the server does almost nothing but wait for the network.

use std::io;
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;
use std::thread;

use shardlab_advisor_cli::Result;
use shardlab_advisor_cli::servers::{self, Directory, Package, Postgres, free_ports};
use shardlab_bench_report::{Measurement, Peer, Target, median, report_skipped};
use shardlab_record::{Proxy, Recording, TransactionMode, Upstream, ValuePolicy};

/// The proxy should keep 80 % of the direct throughput.
const MAX_TIME_RATIO: f64 = 1.0 / 0.8;
const ROUNDS: usize = 5;
const RUN_OPTIONS: &str = "--no-vacuum --client=8 --jobs=2 --time=2";

fn pgbench(port: u16, options: &str) -> Result<String> {
    let mut command = Command::new("pgbench");
    command.args(["--host=127.0.0.1", "--username=postgres", &format!("--port={port}")]);
    servers::run(command.args(options.split(' ')).arg("postgres"))
}

/// The inverse of the throughput of all clients together.
fn micros_per_transaction(port: u16, workload: &str) -> Result<f64> {
    let output = pgbench(port, &format!("{RUN_OPTIONS} {workload}"))?;
    let rate = output.split_once("tps = ").and_then(|(_, rest)| rest.split(' ').next());
    Ok(1e6 / rate.ok_or("pgbench printed no rate")?.parse::<f64>()?)
}

/// The three ways to reach the server.
#[derive(Clone, Copy)]
struct Ports {
    server: u16,
    bare_relay: u16,
    proxy: u16,
}

/// Reports the proxy's time on one workload against the relay's and a direct connection's.
fn compare(ports: Ports, label: &str, workload: &str, target: Option<Target>) -> Result<()> {
    let [mut direct, mut relayed, mut proxied] = [const { Vec::new() }; 3];
    for _ in 0..ROUNDS {
        direct.push(micros_per_transaction(ports.server, workload)?);
        relayed.push(micros_per_transaction(ports.bare_relay, workload)?);
        proxied.push(micros_per_transaction(ports.proxy, workload)?);
    }
    let proxied = Measurement::new(label, median(proxied), "µs");
    let against_direct =
        proxied.clone().against(&Peer::baseline("Direct connection"), median(direct));
    Measurement { target, ..against_direct }.report();
    proxied.against(&Peer::baseline("Bare relay"), median(relayed)).report();
    Ok(())
}

/// Copies bytes between each client and the server, and does nothing else.
fn run_bare_relay(listener: &TcpListener, server_port: u16) -> io::Result<()> {
    loop {
        let client = listener.accept()?.0;
        let server = TcpStream::connect((Ipv4Addr::LOCALHOST, server_port))?;
        for (source, destination) in [(&client, &server), (&server, &client)] {
            let (mut source, mut destination) = (source.try_clone()?, destination.try_clone()?);
            destination.set_nodelay(true)?;
            thread::spawn(move || {
                io::copy(&mut source, &mut destination)?;
                destination.shutdown(Shutdown::Write)
            });
        }
    }
}

pub(crate) fn run() -> Result<()> {
    let has_pgbench = Command::new("pgbench").arg("--version").output().is_ok();
    let Some(bin_dir) = Package::POSTGRES.find(None).ok().filter(|_| has_pgbench) else {
        report_skipped("PostgreSQL or pgbench is not installed.");
        return Ok(());
    };
    let server_port = free_ports(1)?[0];
    let settings = ["listen_addresses=127.0.0.1", "fsync=on"];
    let _server = Postgres::start_at(server_port, &bin_dir, 1, &settings)?;
    pgbench(server_port, "--initialize --scale=8")?;

    let directory = Directory::new("recording")?;
    let policy = ValuePolicy::new(/* keeps_values */ false);
    let recording = Arc::new(Recording::create(&directory.path().join("recording"), policy)?);
    let upstream = Upstream::from_url(&format!("postgresql://127.0.0.1:{server_port}"))?;
    let proxy = Proxy::bind(0)?;
    let (proxy_port, sink) = (proxy.address().port(), recording.clone());
    thread::spawn(|| proxy.run(upstream, TransactionMode::Server, sink));

    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let bare_relay = listener.local_addr()?.port();
    thread::spawn(move || run_bare_relay(&listener, server_port));

    let ports = Ports { server: server_port, bare_relay, proxy: proxy_port };
    let target = Some(Target::RatioAtMost(MAX_TIME_RATIO));
    compare(ports, "Default transaction", "--builtin=tpcb-like", target)?;
    compare(ports, "Prepared statements", "--builtin=tpcb-like --protocol=prepared", None)?;
    compare(ports, "Single read", "--builtin=select-only", None)?;
    eprint!("{}", recording.finish()?);
    Ok(())
}
