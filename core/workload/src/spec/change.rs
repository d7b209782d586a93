//! The settings of a workload that can change while it runs.
//!
//! `change-workload 500/s, hot-key 7 gets 50%` names two settings and keeps all others. None of
//! them affects the tables, the audits or the isolation level, so the set-up is not repeated and
//! the checkers go on undisturbed.

use crate::workloads::Distribution;
use crate::{TrafficSpec, Workload};
use alloc::collections::BTreeMap;
use alloc::{format, string::String, vec::Vec};
use core::hash::{Hash, Hasher};
use shardlab_runtime::lab::OfferedLoad;

/// One key that takes a share of the requests. The others follow the usual distribution.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct HotKey {
    pub(crate) key: u64,
    /// In millionths.
    pub(crate) share: u32,
}

/// The departures from a workload's own choice of requests, keys and arrival times.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Overrides {
    /// The share of each kind of request, in millionths. Empty for the workload's own mix.
    pub(crate) mix: BTreeMap<String, u32>,
    /// The Zipf exponent of a built-in workload's keys, in thousandths. Zero is uniform.
    pub(crate) key_exponent: Option<u32>,
    pub(crate) hot_key: Option<HotKey>,
    pub(crate) parameters: BTreeMap<String, Distribution>,
    /// Requests arrive at equal intervals instead of random ones.
    pub(crate) is_steady: bool,
    /// The requests that may wait for a client, per client.
    pub(crate) backlog: Option<usize>,
}

/// Tests pin the hashes of whole traces. Skipping the default keeps those unchanged.
impl Hash for Overrides {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if *self != Self::default() {
            self.describe().join(",").hash(state);
        }
    }
}

impl Overrides {
    /// Each override as a scenario would write it.
    pub(super) fn describe(&self) -> Vec<String> {
        let mut options = Vec::new();
        if self.is_steady {
            options.push("steady".into());
        }
        options.extend(self.backlog.map(|backlog| format!("backlog {backlog}")));
        if !self.mix.is_empty() {
            let shares = self.mix.iter().map(|(kind, share)| format!("{} {kind}", percent(*share)));
            options.push(format!("mix {}", shares.collect::<Vec<_>>().join(" ")));
        }
        options.extend(self.key_exponent.map(|exponent| format!("keys {}", skew(exponent))));
        if let Some(HotKey { key, share }) = self.hot_key {
            options.push(format!("hot-key {key} gets {}", percent(share)));
        }
        for (name, distribution) in &self.parameters {
            options.push(match *distribution {
                Distribution::Zipf { exponent, count } => {
                    format!("{name} {} of {count}", skew(exponent))
                }
                Distribution::Hot { share, count } => {
                    format!("{name} hot {} of {count}", percent(share))
                }
                Distribution::Unique(_) | Distribution::Client | Distribution::Time => continue,
            });
        }
        options
    }
}

fn percent(millionths: u32) -> String {
    format!("{}%", f64::from(millionths) / 10_000.0)
}

fn skew(thousandths: u32) -> String {
    match thousandths {
        0 => "uniform".into(),
        _ => format!("zipf {}", f64::from(thousandths) / 1_000.0),
    }
}

/// One option of `change-workload`, in the units of the field that it sets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Setting {
    /// Millionths of a request per second. With `None`, the clients run in a closed loop.
    Rate(Option<u64>),
    Clients(u32),
    Mix(BTreeMap<String, u32>),
    /// The Zipf exponent, in thousandths.
    Keys(u32),
    HotKey(Option<HotKey>),
    Parameter(String, Distribution),
}

/// A `change-workload` command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkloadChange {
    pub(super) settings: Vec<Setting>,
    /// The options as they were written.
    pub text: String,
}

impl WorkloadChange {
    #[must_use]
    pub fn offered_load(&self) -> OfferedLoad {
        let rate = self.settings.iter().rev().find_map(|setting| match setting {
            Setting::Rate(rate) => Some(*rate),
            _ => None,
        });
        rate.map_or(OfferedLoad::Unchanged, OfferedLoad::from)
    }
}

impl Hash for WorkloadChange {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

impl TrafficSpec {
    /// The settings after `change`, or the reason why it does not fit this workload.
    pub fn changed(&self, change: &WorkloadChange) -> Result<Self, String> {
        let mut spec = self.clone();
        change.settings.iter().cloned().for_each(|setting| spec.set(setting));
        spec.check_overrides()?;
        Ok(spec)
    }

    pub(super) fn set(&mut self, setting: Setting) {
        match setting {
            Setting::Rate(rate) => self.rate_millionths = rate,
            Setting::Clients(count) => self.clients = count,
            Setting::Mix(shares) => self.overrides.mix = shares,
            Setting::Keys(exponent) => self.overrides.key_exponent = Some(exponent),
            Setting::HotKey(hot_key) => self.overrides.hot_key = hot_key,
            Setting::Parameter(name, distribution) => {
                self.overrides.parameters.insert(name, distribution);
            }
        }
    }

    /// Checks that the overrides name only requests, keys and parameters that the workload has.
    pub(super) fn check_overrides(&self) -> Result<(), String> {
        let Overrides { mix, key_exponent, hot_key, parameters, .. } = &self.overrides;
        let kinds = self.workload.request_kinds();
        if let Some(kind) = mix.keys().find(|kind| !kinds.contains(&kind.as_str())) {
            let kinds = kinds.join("`, `");
            return Err(format!("the workload has no request `{kind}`; it has `{kinds}`"));
        }
        for (name, distribution) in parameters {
            let Workload::Templates(templates) = &self.workload else {
                return Err("a built-in workload has no parameters; use `keys` or `hot-key`".into());
            };
            templates.check_redefinition(name, *distribution)?;
        }
        if key_exponent.is_none() && hot_key.is_none() {
            return Ok(());
        }
        match (self.workload.key_count(), hot_key) {
            (None, _) if !self.workload.is_built_in() => {
                Err("templates take their keys from parameters, as in `k hot 50% of 1000`".into())
            }
            (None, _) => Err("this workload follows its newest keys, which cannot change".into()),
            (Some(count), Some(hot)) if hot.key > count => {
                Err(format!("key {} does not exist; the keys are 1 to {count}", hot.key))
            }
            (Some(_), _) => Ok(()),
        }
    }
}
