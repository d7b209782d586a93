//! Builds a single-node storage engine and its workers from a scenario.

use super::bugs::{self, Bug};
use super::machine::Config;
use super::{Process, Spec, spec, words};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::text::{Chapter, Entry};
use shardlab_base::{NodeId, Role};
use shardlab_placement::Strategy;
use shardlab_runtime::lab::Deeds;
use shardlab_runtime::lab::setup::{Builder, Head, NoOrder, NoWay, Setup};
use shardlab_runtime::lab::{Capabilities, LabInfo};

#[derive(Clone, Copy, Debug)]
pub struct Machine(NodeId);

pub(crate) const INFO: LabInfo = LabInfo {
    statements: words::STATEMENTS,
    options: words::OPTIONS,
    invariants: words::LAWS,
    duration_metrics: words::TIMES,
    events: words::EVENTS,
    examples: words::EXAMPLES,
    metrics: words::METRICS,
    suggested_expectation: words::CLAIM,
    plural: "engines",
    max_clusters: 16,
    holds_keys: false,
    has_clients: false,
    grows: false,
    ..LabInfo::DEFAULT
};

impl Capabilities for Spec {
    fn is_busy(&self) -> bool {
        true
    }

    fn counts(&self, word: &str) -> bool {
        words::OF_CLIENTS.contains(&word)
    }

    fn word(&self, _: &Head) -> &'static str {
        "engine"
    }

    fn bears(&self, _: &Head) -> Option<u32> {
        Some(0)
    }

    fn reads_wall(&self, _: &Head, _: Deeds) -> bool {
        false
    }
}

impl Setup for Spec {
    type Built = Machine;
    type Process = Process;
    type Way = NoWay;
    type Own = NoOrder;

    fn read(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Self, Head)> {
        let mut spec = Self::read(reader)?;
        while reader.accept(",") {
            spec.option(reader)?;
        }
        // The strategy is unused: this lab places no keys.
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

    fn build(&self, builder: &mut Builder<'_, Process>) -> Machine {
        let node = builder.enroll("n1", Role::Storage);
        let own: Vec<Bug> = builder.bugs().collect();
        let config =
            Config { engine: self.engine, mistakes: bugs::mistakes(&own), load: self.load };
        builder.install(node, Rc::new(config));
        Machine(node)
    }

    fn desk(built: &Machine) -> NodeId {
        built.0
    }
}
