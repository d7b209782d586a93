//! Integration tests of the recording proxy, linked as one binary.

mod applications;
mod check;
mod harness;
mod messages;
mod postgres;
mod privacy;
mod recording;
mod relay;
mod tls;
mod tracker;
mod transactions;
