//! `shardlab sql --listen`: serves the cluster to PostgreSQL clients.
//!
//! The wire protocol is in `shardlab-server`. When the server stops, it reports which statements
//! and transactions involved several shards.

use std::net::SocketAddr;
use std::path::Path;

use shardlab::sql::Cluster;
use shardlab_server::Server;

use super::SqlCommandError;
use crate::fs;

/// Runs until SIGINT or SIGTERM, then prints the report.
pub(super) fn serve(
    cluster: Cluster,
    address: SocketAddr,
    report_file: Option<&Path>,
) -> Result<(), SqlCommandError> {
    let listen_error = |source| SqlCommandError::Listen { address, source };
    let save = |report: &str| report_file.map_or(Ok(()), |path| fs::write(path, report));
    let server = Server::bind(address).map_err(listen_error)?;
    // An unwritable path should fail before the tests run, not after.
    save("")?;
    server.stop_on_signals().map_err(listen_error)?;
    eprintln!("{}", server.banner());
    let report = server.run(cluster).to_string();
    save(&report)?;
    print!("\n{report}");
    Ok(())
}
