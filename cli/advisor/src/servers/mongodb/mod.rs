//! Starts a temporary sharded MongoDB. Its members need TCP, so it listens on loopback ports.
//!
//! The config server and each shard are replica sets, which must be initiated before the router,
//! mongos, can use them. The shards are then added through the router.

mod client;

pub use client::MongoClient;

use super::{Directory, Process, free_ports};
use crate::Result;
use bson::doc;
use std::iter::once;
use std::path::Path;
use std::process::Command;

/// A router, a config server and shards. Each replica set has one member.
#[derive(Debug)]
pub struct MongoDb {
    /// Declared before the directory, so that the servers stop before their files are removed.
    _processes: Vec<Process>,
    _directory: Directory,
    router_port: u16,
}

impl MongoDb {
    pub fn start(bin_dir: &Path, shards: usize) -> Result<Self> {
        let directory = Directory::new("mongodb")?;
        let ports = free_ports(shards + 2)?;
        let (router_port, config_port, shard_ports) = (ports[0], ports[1], &ports[2..]);
        let config_server = spawn_member(bin_dir, directory.path(), "--configsvr", config_port)?;
        let mut shard_servers = Vec::new();
        for port in shard_ports {
            shard_servers.push(spawn_member(bin_dir, directory.path(), "--shardsvr", *port)?);
        }
        let shard_members = shard_servers.iter().zip(shard_ports);
        for (process, port) in once((&config_server, &config_port)).chain(shard_members) {
            let config =
                doc! { "_id": set_name(*port), "members": [{ "_id": 0, "host": address(*port) }] };
            connect(process, *port)?.run("admin", doc! { "replSetInitiate": config })?;
        }
        let mut mongos = command(&bin_dir.join("mongos"), directory.path(), router_port);
        let router = Process::spawn(mongos.args(["--configdb", &seed_list(config_port)]))?;
        let mut client = connect(&router, router_port)?;
        // `addShard` is retried until the shard has a primary. The death of the router also ends
        // the wait, so that the shard is not blamed for it.
        for (shard, port) in shard_servers.iter().zip(shard_ports) {
            shard.wait_until_with(&[&router], || {
                client.run("admin", doc! { "addShard": seed_list(*port) })
            })?;
        }
        let processes = once(config_server).chain(shard_servers).chain([router]).collect();
        Ok(Self { _processes: processes, _directory: directory, router_port })
    }

    /// The router's URL.
    #[must_use]
    pub fn url(&self) -> String {
        url(self.router_port)
    }
}

fn spawn_member(bin_dir: &Path, directory: &Path, role: &str, port: u16) -> Result<Process> {
    let name = set_name(port);
    std::fs::create_dir(directory.join(&name))?;
    let mut mongod = command(&bin_dir.join("mongod"), directory, port);
    mongod.args([role, "--replSet", &name, "--dbpath", &name]);
    // The default cache and oplog are sized for a server that has the machine to itself.
    Process::spawn(mongod.args(["--wiredTigerCacheSizeGB", "0.3", "--oplogSize", "64"]))
}

fn command(program: &Path, directory: &Path, port: u16) -> Command {
    let mut command = Command::new(program);
    command.current_dir(directory).args(["--bind_ip", "127.0.0.1", "--port", &port.to_string()]);
    command.args([
        "--nounixsocket",
        "--quiet",
        "--setParameter",
        "diagnosticDataCollectionEnabled=false",
    ]);
    command
}

fn connect(process: &Process, port: u16) -> Result<MongoClient> {
    process.wait_until(|| MongoClient::connect(&url(port)))
}

fn set_name(port: u16) -> String {
    format!("set{port}")
}

fn address(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

/// The notation by which a router finds a replica set: `name/host:port`.
fn seed_list(port: u16) -> String {
    format!("{}/{}", set_name(port), address(port))
}

fn url(port: u16) -> String {
    format!("mongodb://{}", address(port))
}
