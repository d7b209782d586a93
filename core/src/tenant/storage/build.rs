//! A storage engine, from the text into the world: one machine with its workers.

use super::bugs::{self, Bug};
use super::machine::Config;
use super::{Process, Spec, spec, words};
use crate::base::{NodeId, Role};
use crate::placement::Strategy;
use crate::tenant::setup::{Builder, Head, NoOrder, NoWay, Setup};
use crate::text::reader::{Read, Reader};
use crate::text::{Chapter, Entry};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// The machine of an engine; what is kept of a party has a type of its own in each tenant.
#[derive(Clone, Copy, Debug)]
pub struct Machine(NodeId);

impl Setup for Spec {
    type Built = Machine;
    type Process = Process;
    type Way = NoWay;
    type Own = NoOrder;

    const STATEMENTS: &[Entry] = words::STATEMENTS;
    const OPTIONS: &[Entry] = words::OPTIONS;
    const LAWS: &[Entry] = words::LAWS;
    const METRICS: &[Entry] = words::METRICS;
    const CLAIM: &str = words::CLAIM;
    const MANY: (&str, usize) = ("engines", 16);
    const HOLDS_KEYS: bool = false;
    const HAS_CLIENTS: bool = false;
    const GROWS: bool = false;
    const READS_WALL: bool = false;

    fn read(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Self, Head)> {
        let mut spec = Self::read(reader)?;
        while reader.accept(",") {
            spec.option(reader)?;
        }
        // No keys are placed here.
        Ok((spec, Head { nodes: 1, ..Head::of(Strategy::Directory) }))
    }

    fn next(behind: &[&str]) -> Vec<Entry> {
        match behind {
            [] => spec::KINDS.to_vec(),
            [name] if name.ends_with(':') => spec::KINDS.to_vec(),
            [.., "lsm"] => spec::COMPACTIONS.to_vec(),
            _ => Vec::new(),
        }
    }

    fn counts(&self, word: &str) -> bool {
        words::OF_CLIENTS.contains(&word)
    }

    fn is_busy(&self) -> bool {
        true
    }

    fn chapters() -> Vec<Chapter> {
        Vec::from([
            Chapter::new("Kinds of storage engines", spec::KINDS, |(word, _)| {
                format!("engine a: {word}, 10000 keys, reads 50%")
            }),
            Chapter::new("How an LSM merges its runs", spec::COMPACTIONS, |(word, _)| {
                format!("engine a: lsm {word}, 10000 keys, reads 50%")
            }),
        ])
    }

    fn word(&self, _: &Head) -> &'static str {
        "engine"
    }

    fn bears(&self, _: &Head) -> Option<u32> {
        Some(0)
    }

    fn build(&self, builder: &mut impl Builder) -> Machine {
        let node = builder.enroll("n1", Role::Storage);
        let own: Vec<Bug> = builder.bugs().iter().filter_map(|bug| bug.storage()).collect();
        let config =
            Config { engine: self.engine, mistakes: bugs::mistakes(&own), load: self.load };
        builder.install(node, Rc::new(config).into());
        Machine(node)
    }

    fn desk(built: &Machine) -> NodeId {
        built.0
    }
}
