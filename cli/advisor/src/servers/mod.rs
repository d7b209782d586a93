//! Starts real database servers on the local machine, for `shardlab verify` and the accuracy tests.
//!
//! The servers and their files are removed on drop and on termination signals; see `cleanup`.

mod binaries;
mod cleanup;
mod mongodb;
mod postgres;
mod process;

pub use self::postgres::Postgres;
pub use binaries::Package;
pub use cleanup::{Acquired, Cleanup};
pub use mongodb::{MongoClient, MongoDb};
pub use process::{Directory, Process, free_ports, run};
