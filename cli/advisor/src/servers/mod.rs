//! Real database servers on the local machine, which are removed on drop and on termination signals.

mod binaries;
mod cleanup;
mod mongodb;
mod postgres;
mod process;

pub use self::postgres::Postgres;
pub use binaries::Package;
pub use cleanup::Cleanup;
pub use mongodb::{MongoClient, MongoDb};
pub use process::{Directory, Process, free_ports, run};
