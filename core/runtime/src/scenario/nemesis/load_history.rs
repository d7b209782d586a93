//! Finds the load that a scenario offers at a given time, from which a `burst` starts and to which
//! it returns.
//!
//! For example, under `traffic c: 100/s` and `at 5s change-traffic c: 200/s`, a burst from 4s to 6s
//! raises the rate to 1000/s and then sets it to 200/s.
//!
//! Only a load with a stated rate can be multiplied. A closed loop has none, and the rate of a load
//! that a `when` statement changes is not known in advance.

use crate::lab::OfferedLoad;
use crate::scenario::ast::{Command, Scenario, TrafficSpec, When};
use crate::scenario::change::TrafficSetting;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;

/// The factor by which a burst multiplies the load.
const BURST_FACTOR: u64 = 10;

/// The rate that one statement gives to a load.
#[derive(Clone, Debug)]
struct RateSetting {
    when: When,
    /// Requests per second, in millionths; `None` if the load stops or has no rate.
    rate: Option<u64>,
}

/// The rates of a scenario's loads, by the text of the command that changes them, up to the rate.
#[derive(Clone, Debug, Default)]
pub(super) struct LoadHistory {
    loads: BTreeMap<String, Vec<RateSetting>>,
}

/// The commands that begin and end a burst of one load.
pub(super) struct Burst {
    pub(super) begin: String,
    pub(super) end: String,
}

impl LoadHistory {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let mut history = Self::default();
        for statement in super::written_statements(scenario) {
            let when = &statement.when;
            match &statement.command {
                Command::Traffic(spec) => history.add_traffic(spec, when),
                Command::ChangeTraffic(change) if change.names(TrafficSetting::Pace) => {
                    history.add_traffic(&change.values, when);
                }
                Command::StopTraffic(name) => {
                    let prefix = traffic_prefix(name);
                    let loads = history.loads.iter_mut();
                    for (_, settings) in loads.filter(|(command, _)| command.starts_with(&prefix)) {
                        settings.push(RateSetting { when: when.clone(), rate: None });
                    }
                }
                Command::ChangeRate { cluster, rate_millionths } => {
                    history.add(
                        for_cluster(cluster.as_deref(), "change-rate"),
                        when,
                        *rate_millionths,
                    );
                }
                Command::Lab(targeted) => {
                    let command = for_cluster(targeted.cluster.as_deref(), "change-workload");
                    let info = targeted.command.info();
                    match info.offered_load {
                        OfferedLoad::Unchanged => continue,
                        OfferedLoad::Rate(rate) => history.add(command.clone(), when, Some(rate)),
                        OfferedLoad::NoRate => history.add(command.clone(), when, None),
                    }
                    if let (Some(duration), Some(start)) =
                        (info.duration, when.last_execution(Time::NEVER))
                    {
                        history.add(command, &When::At(start + duration), None);
                    }
                }
                _ => {}
            }
        }
        let is_predictable = |setting: &RateSetting| !matches!(setting.when, When::On { .. });
        history.loads.retain(|_, settings| settings.iter().all(is_predictable));
        history
    }

    fn add(&mut self, command: String, when: &When, rate: Option<u64>) {
        self.loads.entry(command).or_default().push(RateSetting { when: when.clone(), rate });
    }

    fn add_traffic(&mut self, spec: &TrafficSpec, when: &When) {
        let scope = spec.cluster.as_ref().map_or_default(|cluster| format!(" on {cluster},"));
        let rate = spec.think_time.is_none().then_some(spec.rate_millionths);
        self.add(traffic_prefix(&spec.name) + &scope, when, rate);
    }

    /// Whether any load ever has a rate.
    pub(super) fn has_rates(&self) -> bool {
        self.loads.values().flatten().any(|setting| setting.rate.is_some())
    }

    /// A burst for each load that has a rate at both times.
    pub(super) fn bursts(&self, begin: Time, end: Time) -> impl Iterator<Item = Burst> {
        self.loads.iter().filter_map(move |(command, settings)| {
            let rate_at = |time| {
                let executed = settings
                    .iter()
                    .filter_map(|setting| Some((setting.when.last_execution(time)?, setting.rate)));
                executed.max_by_key(|(at, _)| *at)?.1
            };
            let set_rate = |millionths: u64| match millionths % 1_000_000 {
                0 => format!("{command} {}/s", millionths / 1_000_000),
                fraction => format!("{command} {}.{fraction:06}/s", millionths / 1_000_000),
            };
            let peak = rate_at(begin)?.saturating_mul(BURST_FACTOR);
            Some(Burst { begin: set_rate(peak), end: set_rate(rate_at(end)?) })
        })
    }
}

fn traffic_prefix(name: &str) -> String {
    format!("change-traffic {name}:")
}

fn for_cluster(cluster: Option<&str>, keyword: &str) -> String {
    cluster.map_or_else(|| keyword.into(), |cluster| format!("{cluster}: {keyword}"))
}
