//! The challenges of the SQL and key-value clusters: lose a leader, scale out, and cure a hot key.
//!
//! The presets share one scale. They are calm at 200 requests a second, saturate below 400, and
//! serve 440 once they have grown. One machine alone serves fewer than 170, so a key with 90 % of
//! the normal load overloads it.

use shardlab_base::Time;
use shardlab_runtime::scenario::change::TrafficSetting;
use shardlab_runtime::scenario::{Command, When};
use shardlab_runtime::session::probe::Sample;
use shardlab_runtime::session::{PlannedStatement, Session};

use super::Condition::{AtLeast, AtMost, Grows, GrowsAtMost};
use super::Quantity::{Completed, Custom, LongestQueue, MachinesDown, Metric, SlowerThan};
use super::{Challenge, Phase, at, new_machines};
use crate::quick::workload::{self, KeyParameter};
use crate::quick::{self, cure};
use crate::statement::statements;
use crate::{Kind, hot_key};

pub(crate) const SQL: &[Challenge] = &[KILL_LEADER, SCALE_OUT, CACHE_HOT_KEY];
pub(crate) const UNREPLICATED_SQL: &[Challenge] =
    &[LOSE_WORKER, SCALE_OUT_EVEN_LOAD, CACHE_HOT_KEY];
pub(crate) const KEY_VALUE: &[Challenge] = &[KILL_LEADER, SCALE_OUT, UPGRADE_FOR_HOT_KEY];

const NORMAL_LOAD: u32 = 200;
const HIGH_LOAD: u32 = 440;
const HOT_KEY: &str = "user:1";
const HOT_PERCENT: u32 = 90;

const KILL_LEADER: Challenge = Challenge {
    title: "Survive the loss of a leader",
    hint: "Press Crash and choose a machine with a star. Its shards stall until they elect a leader.",
    goal: &[
        Phase {
            awaits: "a crash to stall requests",
            seconds: 0,
            conditions: &[AtLeast(MachinesDown, 1.0), Grows(Custom(stalled_count), 1.0)],
        },
        Phase {
            awaits: "a new leader and 120 requests/s",
            seconds: 2,
            conditions: &[
                AtLeast(MachinesDown, 1.0),
                Grows(Completed, 240.0),
                GrowsAtMost(Metric("failed"), 0.0),
            ],
        },
    ],
    demonstration: |session| {
        with_load(session, NORMAL_LOAD, Keys::Even, [at(1_000, "crash g2.leader")])
    },
    cure_len: 0,
};

const LOSE_WORKER: Challenge = Challenge {
    title: "Lose a worker and bring it back",
    hint: "Crash a machine. No replica can take over, so requests fail until you press Heal all.",
    goal: &[
        Phase {
            awaits: "requests to fail",
            seconds: 0,
            conditions: &[AtLeast(MachinesDown, 1.0), Grows(Metric("failed"), 1.0)],
        },
        Phase {
            awaits: "“Heal all”, then 2 s without a failure",
            seconds: 2,
            conditions: &[Grows(Completed, 60.0), GrowsAtMost(Metric("failed"), 0.0)],
        },
    ],
    demonstration: |session| {
        with_load(
            session,
            NORMAL_LOAD,
            Keys::Even,
            [at(1_000, "crash n2"), at(5_000, "restart n2")],
        )
    },
    cure_len: 1,
};

const SCALE_OUT: Challenge = Challenge {
    title: "Serve 440 requests a second",
    hint: "Raise the load until a machine saturates, then press Add machine.",
    goal: &[Phase {
        awaits: "4 s at that throughput",
        seconds: 4,
        // The full load is 1,760 requests, of which a few are still in flight at the last sample.
        conditions: &[Grows(Completed, 1_728.0), GrowsAtMost(SlowerThan(500), 160.0)],
    }],
    demonstration: |session| scale_out(session, /* machines */ 1),
    cure_len: 1,
};

/// Where the load is even, one more machine relieves each of the others only a little.
const SCALE_OUT_EVEN_LOAD: Challenge = Challenge {
    hint: "Raise the load until the machines saturate, then add machines until they keep up.",
    demonstration: |session| scale_out(session, /* machines */ 3),
    ..SCALE_OUT
};

const CACHE_HOT_KEY: Challenge = Challenge {
    title: "Cause and cure a hot key",
    hint: "Move Hot key to 90 % and watch one machine’s queue. Then press Cache the reads.",
    goal: &[
        Phase {
            awaits: "a queue on one machine",
            seconds: 1,
            conditions: &[
                AtLeast(LongestQueue, 24.0),
                AtMost(MachinesDown, 0.0),
                GrowsAtMost(Completed, 260.0),
            ],
        },
        // Only a hot key is read again before its cache entry expires.
        Phase {
            awaits: "“Cache the reads”, then 2 s of fast requests",
            seconds: 2,
            conditions: &[
                AtLeast(Metric("cache-hit-rate"), 0.3),
                Grows(Completed, 320.0),
                GrowsAtMost(SlowerThan(300), 8.0),
            ],
        },
    ],
    demonstration: |session| {
        let cache = template_table(session).map(|table| at(5_000, &format!("cache {table}")));
        with_load(session, NORMAL_LOAD, Keys::OneHot, cache)
    },
    cure_len: 1,
};

const UPGRADE_FOR_HOT_KEY: Challenge = Challenge {
    hint: "Move Hot key to 90 % and watch one machine’s queue. Then press Upgrade its machine.",
    goal: &[
        Phase {
            awaits: "a hot key to slow requests",
            seconds: 1,
            conditions: &[AtLeast(Custom(hot_share), 0.5), Grows(SlowerThan(300), 40.0)],
        },
        Phase {
            awaits: "“Upgrade its machine”, then 2 s of fast requests",
            seconds: 2,
            conditions: &[
                AtLeast(Custom(hot_share), 0.5),
                Grows(Completed, 360.0),
                GrowsAtMost(SlowerThan(300), 8.0),
            ],
        },
    ],
    demonstration: |session| {
        let upgrade = cure::upgrade(session, HOT_KEY).map(|cure| at(5_000, &cure.statement));
        with_load(session, NORMAL_LOAD, Keys::OneHot, upgrade)
    },
    ..CACHE_HOT_KEY
};

/// A request for a shard without a leader either waits for the election or times out before it ends.
fn stalled_count(sample: &Sample<'_>) -> f64 {
    SlowerThan(500).read(sample) + Metric("failed").read(sample)
}

/// The share of the key-value traffic that goes to a hot key. Taking the key away is no cure.
fn hot_share(sample: &Sample<'_>) -> f64 {
    let changes = sample.source.scenario.statements.iter().filter_map(|statement| {
        let time = match statement.when {
            When::Start => Time::ZERO,
            When::At(time) if time <= sample.source.now => time,
            _ => return None,
        };
        let traffic = match &statement.command {
            Command::Traffic(declared) if declared.hot_key.is_some() => declared,
            Command::ChangeTraffic(change) if change.names(TrafficSetting::HotKey) => {
                &change.values
            }
            _ => return None,
        };
        Some((time, traffic.hot_key.as_ref()))
    });
    let latest = changes.max_by_key(|(time, _)| *time).and_then(|(_, hot_key)| hot_key);
    latest.map_or(0.0, |hot_key| f64::from(hot_key.share_ppm) / 1e6)
}

/// The distribution of a demonstration's requests over the keys.
#[derive(Clone, Copy)]
enum Keys {
    Even,
    OneHot,
}

fn scale_out(session: &Session, machines: u32) -> Vec<PlannedStatement> {
    let join = at(5_000, &format!("join {}", new_machines(session, machines)));
    with_load(session, HIGH_LOAD, Keys::Even, [join])
}

/// The table that the preset's own workload reads.
fn template_table(session: &Session) -> Option<String> {
    let all = statements(session.text());
    workload::cacheable_table(all.iter().find(|start| workload::has_templates(start))?)
}

/// Removes earlier cures and sets the load, and then continues with `steps`.
fn with_load(
    session: &Session,
    per_second: u32,
    keys: Keys,
    steps: impl IntoIterator<Item = PlannedStatement>,
) -> Vec<PlannedStatement> {
    let (past, text) = (quick::past(session), session.text());
    let cache = template_table(session).and_then(|table| cure::remove_cache(&past, text, &table));
    let removals = cache.into_iter().chain(cure::downgrade(session));
    let mut commands: Vec<_> = removals.map(|removal| removal.statement).collect();
    let all = statements(text);
    let rate = Some(format!("{per_second}/s"));
    if let Some(start) = all.iter().find(|start| workload::has_templates(start)) {
        let running = past.running(&all, Kind::Workload);
        let running = running.filter(|running| workload::has_templates(running.start));
        if running.is_none() {
            commands.push(workload::replacement(
                &past,
                text,
                workload::TEMPLATES,
                /* rate */ None,
            ));
        }
        let key = KeyParameter::declared(start).map(|key| match keys {
            Keys::Even => key.without_hot_key,
            Keys::OneHot => key.with_hot_share(HOT_PERCENT),
        });
        commands.extend(change_if_needed(session, "change-workload", [rate, key]));
    } else {
        let key = match keys {
            Keys::Even => hot_key::NONE.to_owned(),
            Keys::OneHot => format!("hot-key \"{HOT_KEY}\" gets {HOT_PERCENT}%"),
        };
        commands.extend(change_if_needed(session, "change-traffic web:", [rate, Some(key)]));
    }
    commands.iter().map(|command| at(0, command)).chain(steps).collect()
}

/// The statement that sets those `options` that are not in force, so that no action is idle.
fn change_if_needed(
    session: &Session,
    command: &str,
    options: [Option<String>; 2],
) -> Option<String> {
    let settings = quick::settings(&quick::past(session), session.text());
    let is_new = |option: &String| settings.iter().all(|setting| setting.control.value != *option);
    let options: Vec<_> = options.into_iter().flatten().filter(is_new).collect();
    (!options.is_empty()).then(|| format!("{command} {}", options.join(", ")))
}
