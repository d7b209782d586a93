//! Starts a temporary sharded MongoDB. Its members need TCP, so it listens on loopback ports.
//!
//! The config server and each shard are replica sets, which must be initiated before the router,
//! mongos, can use them. The shards are then added through the router.

mod client;

pub use client::MongoClient;

use super::{Directory, Process, free_ports};
use crate::Result;
use bson::doc;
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
        let router_port = ports[0];
        // The ports of the replica sets: first the config server's, and then those of the shards.
        let members = &ports[1..];
        let mut processes = Vec::new();
        for (member, port) in members.iter().enumerate() {
            let role = if member == 0 { "--configsvr" } else { "--shardsvr" };
            processes.push(spawn_member(bin_dir, directory.path(), role, *port)?);
        }
        for (process, port) in processes.iter().zip(members) {
            let config =
                doc! { "_id": set_name(*port), "members": [{ "_id": 0, "host": address(*port) }] };
            connect(process, *port)?.run("admin", doc! { "replSetInitiate": config })?;
        }
        let mut mongos = command(&bin_dir.join("mongos"), directory.path(), router_port);
        let router = Process::spawn(mongos.args(["--configdb", &seed_list(members[0])]))?;
        let mut client = connect(&router, router_port)?;
        // The config server is skipped. `addShard` is retried until its replica set has a primary.
        for (process, port) in processes.iter().zip(members).skip(1) {
            process.wait_until(|| client.run("admin", doc! { "addShard": seed_list(*port) }))?;
        }
        processes.push(router);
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
