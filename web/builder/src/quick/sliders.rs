//! The stops of the Load and Hot key sliders.
//!
//! A slider is a control whose choices ascend. A value that the script has set by hand becomes a
//! further stop, so the thumb always shows the value in force.

use shardlab_base::text::quantity::parse_quantity;
use shardlab_layout::unit::with_commas;

use super::workload::KeyParameter;
use super::{Setting, control};
use crate::field::Field;
use crate::statement::Statement;
use crate::{Choice, ControlView, Kind, Section, hot_key};

/// Requests per second for a cluster of unknown capacity.
const RATES: [u32; 14] = [1, 2, 5, 10, 20, 30, 50, 75, 100, 150, 200, 300, 500, 1000];
/// Slow machines saturate early, so they get this many equal steps instead.
const SMALL_CLUSTER_STOPS: u32 = 12;
/// Each step adds about this much CPU time per second, in microseconds, for every four machines.
const SMALL_CLUSTER_STEP_MICROS: u64 = 260_000;
/// Roughly the CPU time of a read on a real server. The figure only sizes the slider's steps.
const REAL_READ_MICROS: u64 = 50;
const HOT_PERCENTAGES: [u32; 9] = [10, 20, 30, 40, 50, 60, 70, 80, 90];

pub(super) fn millionths(quantity: &str) -> Option<i64> {
    parse_quantity(quantity).map(|quantity| quantity.millionths)
}

/// The declaration of a cluster whose machines are slower than real ones.
pub(super) fn small_cluster<'s, 't>(all: &'s [Statement<'t>]) -> Option<&'s Statement<'t>> {
    all.iter().find(|statement| {
        matches!(Kind::of(statement), Some(Kind::Sql | Kind::Shards))
            && statement.has_any(&["request", "cpu-scale"])
    })
}

fn cpu_scale(cluster: &Statement<'_>) -> Option<u64> {
    Field::After("cpu-scale").read(cluster)?.strip_suffix('x')?.parse().ok()
}

/// The CPU time of a read on the machines of a small cluster.
fn read_micros(cluster: &Statement<'_>) -> Option<u64> {
    match cpu_scale(cluster) {
        Some(scale) => scale.checked_mul(REAL_READ_MICROS),
        None => u64::try_from(millionths(&Field::After("request").read(cluster)?)?).ok(),
    }
}

/// Says which real load the `rate` stands for, if the cluster has a `cpu-scale`.
pub(super) fn scale_note(rate: &str, all: &[Statement<'_>]) -> Option<String> {
    let scale = cpu_scale(small_cluster(all)?).filter(|scale| *scale > 1)?;
    let real_rate = millionths(rate).map_or_default(|millionths| {
        let per_second = millionths as f64 / 1e6 * scale as f64;
        format!(", so this stands for {} requests/s", with_commas(per_second.round() as u64))
    });
    Some(format!("CPUs are {scale} times slower than real ones{real_rate}."))
}

/// The slider for the rate of a `traffic` or `workload`.
pub(super) fn load(rate: &ControlView, all: &[Statement<'_>]) -> ControlView {
    let rates = small_cluster(all).map_or(RATES.to_vec(), |cluster| {
        let exact_step = SMALL_CLUSTER_STEP_MICROS / read_micros(cluster).unwrap_or(0).max(1_000);
        // A step has one significant digit.
        let unit = 10_u64.pow(exact_step.max(1).ilog10());
        let round_step = ((exact_step + unit / 2) / unit * unit).max(1) as u32;
        let machines =
            Field::Count(&["machine"]).read(cluster).and_then(|count| count.parse::<u8>().ok());
        let step = round_step * u32::from(machines.unwrap_or(1).div_ceil(4).max(1));
        (1..=SMALL_CLUSTER_STOPS).map(|stop| stop * step).collect()
    });
    with_rates(rate.clone(), rates.iter().map(|rate| format!("{rate}/s")), "{} requests/s")
}

/// The slider of a cluster that generates its own load.
pub(super) fn own_load(rate: &ControlView, cluster: &Section) -> ControlView {
    let rates = rate.choices.iter().map(|choice| choice.value.clone());
    let Some(declared) = control(cluster, "Rate per node") else {
        return with_rates(rate.clone(), rates, "at most {}/s");
    };
    // An ID generator always has a rate, which the empty value restores.
    let or_declared = |value: String| if value.is_empty() { declared.value.clone() } else { value };
    let in_force = ControlView { value: or_declared(rate.value.clone()), ..rate.clone() };
    with_rates(in_force, rates.map(or_declared), "{}/s per node")
}

/// Makes `rates` the stops. `pattern` is their label, with `{}` in place of the number.
fn with_rates(
    control: ControlView,
    rates: impl Iterator<Item = String>,
    pattern: &str,
) -> ControlView {
    let mut rates: Vec<_> = rates.chain([control.value.clone()]).collect();
    rates.sort_by_key(|rate| millionths(rate).unwrap_or(i64::MAX));
    rates.dedup();
    let stop = |rate: &String| match rate.strip_suffix("/s") {
        Some(number) => Choice::new(rate, &pattern.replace("{}", number)),
        None => Choice::new(rate, "no limit"),
    };
    ControlView { choices: rates.iter().map(stop).collect(), ..control }
}

/// The slider for the option `hot-key`.
pub(super) fn hot_key(share: &ControlView) -> Option<ControlView> {
    let input = share.hot_key.as_ref()?;
    let shares = HOT_PERCENTAGES.into_iter().filter_map(|percent| input.value_with_share(percent));
    Some(with_shares(share.clone(), shares.chain([hot_key::NONE.to_owned()])))
}

/// The slider for a workload of templates, whose keys come from a parameter.
pub(super) fn hot_parameter(key: &KeyParameter) -> ControlView {
    let value = key.in_force.clone();
    let control = ControlView { label: hot_key::LABEL, value, ..ControlView::default() };
    let shares = HOT_PERCENTAGES.into_iter().map(|percent| key.with_hot_share(percent));
    with_shares(control, shares.chain([key.without_hot_key.clone()]))
}

/// Makes `options` the stops, in the order of the percentage that each contains.
fn with_shares(control: ControlView, options: impl Iterator<Item = String>) -> ControlView {
    fn percentage(option: &str) -> Option<&str> {
        option.rsplit(' ').find_map(|word| word.strip_suffix('%'))
    }
    // The value in force comes first, so that it outlasts another spelling of the same share.
    let mut options: Vec<_> = [control.value.clone()].into_iter().chain(options).collect();
    options.sort_by_key(|option| percentage(option).and_then(millionths));
    options.dedup_by_key(|option| percentage(option).and_then(millionths));
    let stop = |option: &String| match percentage(option) {
        Some(percent) => Choice::new(option, &format!("{percent} % on one key")),
        None => Choice::new(option, "none added"),
    };
    ControlView { choices: options.iter().map(stop).collect(), ..control }
}

impl Setting {
    /// The place of a rate on the Load slider, from 0 to 1. `None` if it is beyond the stops.
    #[must_use]
    pub fn place_of_rate(&self, per_second: f64) -> Option<f64> {
        let stops = &self.control.choices;
        let rate_of = |stop: &Choice| Some(millionths(&stop.value)? as f64 / 1e6);
        stops.windows(2).enumerate().find_map(|(index, pair)| {
            let (low, high) = (rate_of(&pair[0])?, rate_of(&pair[1])?);
            let steps = index as f64 + (per_second - low) / (high - low);
            (low..high).contains(&per_second).then(|| steps / (stops.len() - 1) as f64)
        })
    }
}
