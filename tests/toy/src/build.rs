//! Builds the ring from a scenario. The first node starts with the token.

use super::machine::Config;
use super::{Process, Request, Spec, bugs, words};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::{NodeId, Role, Span};
use shardlab_placement::Strategy;
use shardlab_runtime::lab::Site;
use shardlab_runtime::lab::setup::{Builder, Head, NoWay, Setup};
use shardlab_runtime::lab::{Capabilities, LabInfo};

/// Per-cluster state: the node that receives cluster-wide requests.
#[derive(Clone, Debug)]
pub struct Door(NodeId);

pub(crate) const INFO: LabInfo = LabInfo {
    statements: words::STATEMENTS,
    options: words::OPTIONS,
    invariants: words::LAWS,
    events: words::EVENTS,
    examples: words::EXAMPLES,
    metrics: words::METRICS,
    suggested_expectation: words::CLAIM,
    commands: words::ORDERS,
    holds_keys: false,
    has_clients: false,
    grows: false,
    ..LabInfo::DEFAULT
};

impl Capabilities for Spec {
    /// The token circulates without clients, so faults always have an effect.
    fn is_busy(&self) -> bool {
        true
    }

    fn word(&self, _: &Head) -> &'static str {
        "toy"
    }

    fn bears(&self, _: &Head) -> Option<u32> {
        Some(0)
    }
}

impl Setup for Spec {
    type Built = Door;
    type Process = Process;
    type Way = NoWay;
    type Own = Span;

    fn read(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Self, Head)> {
        // The strategy is unused: this lab stores no keys.
        let mut head = Head::of(Strategy::Directory);
        let mut spec = Self { every: Span::millis(100) };
        while reader.peek().is_some() {
            spec.option(reader, &mut head.nodes)?;
            if !reader.accept(",") {
                break;
            }
        }
        Ok((spec, head))
    }

    fn read_order(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Vec<String>, Span)> {
        let nodes = reader.names("who keeps the token, such as n2")?;
        Ok((nodes, reader.time("how long it keeps the token")?))
    }

    fn obey(span: &Span, _: &mut Self::Built, _: Site<'_, Process>, _: NodeId) -> Option<Request> {
        Some(Request::Hold(*span))
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> Door {
        let count = builder.cluster().head.nodes;
        let doubles = builder.bugs().any(|bug| bug == bugs::Bug::DoubleToken);
        let numbers = 1..=count;
        let nodes: Vec<NodeId> =
            numbers.map(|number| builder.enroll(&format!("n{number}"), Role::Storage)).collect();
        let nexts = nodes.iter().cycle().skip(1);
        for (node, next) in nodes.iter().zip(nexts) {
            let (next, first) = (*next, *node == nodes[0]);
            let config = Config { next, every: self.every, first, doubles };
            builder.install(*node, config);
        }
        Door(nodes[0])
    }

    fn desk(built: &Door) -> NodeId {
        built.0
    }
}
