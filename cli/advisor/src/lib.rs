//! The commands `shardlab advise` and `shardlab verify`.

pub mod advise;
pub mod inputs;
pub mod servers;
mod terminal;
pub mod verify;

pub type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;
