//! Builds a cluster of ID generators from a scenario.

use super::spec::IDS_MAX;
use super::{Process, Spec, spec, words};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::text::{Chapter, Entry};
use shardlab_base::{NodeId, Role};
use shardlab_placement::Strategy;
use shardlab_runtime::lab::setup::{Builder, Head, NoOrder, NoWay, Setup};
use shardlab_runtime::lab::{Capabilities, LabInfo};

pub(crate) const INFO: LabInfo = LabInfo {
    statements: words::STATEMENTS,
    invariants: words::LAWS,
    metrics: words::METRICS,
    duration_metrics: words::TIMES,
    events: words::EVENTS,
    examples: words::EXAMPLES,
    suggested_expectation: words::CLAIM,
    plural: "makers of ids",
    max_clusters: 8,
    holds_keys: false,
    has_clients: false,
    grows: false,
    ..LabInfo::DEFAULT
};

impl Capabilities for Spec {
    fn word(&self, _: &Head) -> &'static str {
        "ids"
    }

    fn bears(&self, _: &Head) -> Option<u32> {
        None
    }
}

impl Setup for Spec {
    type Built = ();
    type Process = Process;
    type Way = NoWay;
    type Own = NoOrder;

    fn read(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Self, Head)> {
        let spec = Self::read(reader)?;
        // The strategy is unused: this lab places no keys.
        let head = Head { nodes: spec.nodes, ..Head::of(Strategy::Directory) };
        Ok((spec, head))
    }

    fn check<'s>(
        &'s self,
        reader: &mut Reader<'_, '_>,
        others: impl Iterator<Item = &'s Self>,
    ) -> Read<()> {
        let asked: u64 = others.map(|other| u64::from(other.count)).sum();
        if asked + u64::from(self.count) > IDS_MAX {
            return reader.refuse(format!("A scenario asks for at most {IDS_MAX} ids in all."));
        }
        Ok(())
    }

    fn next(behind: &[&str]) -> Vec<Entry> {
        match behind {
            [] => spec::kinds().to_vec(),
            [name] if name.ends_with(':') => spec::kinds().to_vec(),
            [.., "backwards"] => spec::ways().to_vec(),
            _ => Vec::new(),
        }
    }

    fn chapters() -> Vec<Chapter> {
        let line = |(word, _)| format!("ids      a: {word}, 3 nodes, 1000/s each, 10000 ids");
        Vec::from([Chapter::new("Makers of ids", &spec::kinds(), line)])
    }

    fn build(&self, builder: &mut Builder<'_, Process>) {
        for number in 1..=self.nodes {
            let node = builder.enroll(&format!("n{number}"), Role::Maker);
            builder.install(node, Rc::new(self.build(number)));
        }
    }

    /// Generators are independent and have no coordinator.
    fn desk((): &()) -> NodeId {
        NodeId::WORLD
    }
}
