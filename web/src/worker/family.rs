//! Runs the variants of a scenario.

use shardlab::LABS;
use shardlab::session::MetricFact;
use shardlab::session::family::Family;
use shardlab_worker::family::{FamilyJob, FamilyResponse, Member, Metric, Variants};

use super::{respond, yield_now};

const EVENTS_PER_STEP: u32 = 50_000;

pub(super) async fn run(job: FamilyJob) {
    let family = match job.variants {
        Variants::Parameter => Family::of(LABS, &job.scenario),
        Variants::Seeds(count) => Family::seeds(LABS, &job.scenario, count.into()),
    };
    let mut family = family.reading(job.files.into_files());
    respond::<FamilyJob>(FamilyResponse::Total(family.len() as u32));
    while !family.is_done() {
        let Some(member) = family.step(EVENTS_PER_STEP) else { continue };
        respond::<FamilyJob>(FamilyResponse::Member(Member {
            value: member.value,
            amount: member.amount.filter(|amount| amount.is_finite()),
            scenario: member.text,
            metrics: member.figures.into_iter().map(metric).collect(),
        }));
        yield_now().await;
    }
    respond::<FamilyJob>(FamilyResponse::Done);
}

fn metric(fact: MetricFact) -> Metric {
    Metric { name: fact.name, value: fact.value as f64 / 1e6, formatted: fact.shown }
}
