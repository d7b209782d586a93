//! Builds a placement analysis from a scenario. Only the analyzer is simulated; storage nodes are
//! just names.

use super::finding::Revision;
use super::{Process, Request, Spec, words};
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::{NodeId, Role};
use shardlab_placement::placing::Given;
use shardlab_placement::strategy::Work;
use shardlab_placement::{Placed, Placement, Spot};
use shardlab_runtime::lab::setup::{Builder, Change, Head, NoOrder, NoWay, Setup};
use shardlab_runtime::lab::{Capabilities, LabInfo};
use shardlab_runtime::lab::{Found, Site, strategy};

#[derive(Clone, Debug)]
pub struct Built {
    pub survey: NodeId,
}

pub(crate) const INFO: LabInfo = LabInfo {
    statements: words::STATEMENTS,
    invariants: words::LAWS,
    examples: words::EXAMPLES,
    places: true,
    metrics: words::METRICS,
    suggested_expectation: words::CLAIM,
    holds_keys: true,
    has_clients: false,
    has_machines: false,
    is_surveyed: true,
    ..LabInfo::DEFAULT
};

impl Capabilities for Spec {
    fn word(&self, head: &Head) -> &'static str {
        head.strategy.word()
    }

    fn work(&self, head: &Head) -> Option<Work> {
        Some(head.strategy.work(head.nodes.into()))
    }

    fn bears(&self, head: &Head) -> Option<u32> {
        Some(head.replicas.saturating_sub(1))
    }
}

impl Setup for Spec {
    type Built = Built;
    type Process = Process;
    type Way = NoWay;
    type Own = NoOrder;

    fn read(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Self, Head)> {
        let Some(token) = reader.take() else {
            return reader
                .refuse(String::from("By which strategy? Such as: place a: ring, 10 nodes"));
        };
        let Some(strategy) = strategy::named(token.raw) else {
            return reader.unknown("strategy", token, strategy::STRATEGIES);
        };
        reader.accept(",");
        let (mut spec, mut head) = (Self::default(), Head::of(strategy));
        strategy::options(reader, &mut head, false, |reader, _| spec.option(reader))?;
        Ok((spec, head))
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> Built {
        let survey = builder.enroll("survey", Role::Survey);
        let Given { nodes, keys, start } = builder.survey();
        let config = self.build(&builder.cluster().head.strategy, nodes, keys, start);
        builder.install(survey, Rc::new(config));
        Built { survey }
    }

    fn desk(built: &Built) -> NodeId {
        built.survey
    }

    fn change(&self, built: &Built, change: &Change, builder: &mut Builder<'_, Process>) {
        let revision = match change {
            Change::Join(newcomer) if !newcomer.votes => return,
            Change::Join(newcomer) => Revision::Join(newcomer.short.clone(), newcomer.weight),
            Change::Leave(node) => Revision::Leave(node.clone()),
            Change::Weight(node, weight) => Revision::Weight(node.clone(), *weight),
            Change::Split(key) => Revision::Split(key.clone()),
            Change::Merge(key) => Revision::Merge(key.clone()),
            Change::Move(key, node) => Revision::Give(key.clone(), node.clone()),
        };
        builder.prepare(built.survey, Request::Revise(revision));
    }

    fn find(site: Site<'_, Process>, built: &Built, key: &str) -> Option<Found> {
        let survey = site.machine(built.survey)?;
        let spot = Spot::of(key.as_bytes());
        let owners = survey.placed().owners(spot, 3);
        // With bounded loads the owner depends on load, so it is defined only for keys that were
        // placed.
        let held = matches!(survey.placed(), Placed::Bounded(_)).then(|| survey.holder(spot));
        let held = held.flatten();
        let others = owners.as_slice().iter().copied().filter(|node| Some(*node) != held);
        let owners = held.into_iter().chain(others);
        let owners = owners.map(|node| String::from(survey.name(node))).collect();
        Some(Found::by(survey.placed(), key, owners))
    }

    fn prepare(survey: &mut Process, Request::Revise(revision): &Request, work: &mut u64) -> bool {
        survey.prepare(revision, work)
    }

    fn preparing(survey: &Process) -> Option<(usize, usize)> {
        survey.working()
    }
}
