//! Runs scenarios on any set of labs. A lab simulates one kind of system, such as a Raft store.
//!
//! [`scenario`] parses the text and [`session`] runs it. [`lab`] is the interface that lab crates
//! implement, with [`client`] and [`metric`] as shared parts. This crate depends on no lab: callers
//! pass a [`lab::Registry`].
#![no_std]

extern crate alloc;

pub mod client;
pub mod lab;
pub mod metric;
pub mod scenario;
pub mod session;
