//! The planner's inputs, and their parsing from text.
//!
//! The page's form, the parameters of its link and the CLI's options must agree, so all are
//! generated from the one table at the call of `inputs!`. That macro turns each line into a field
//! of [`Inputs`] and an entry of [`FIELDS`].

use alloc::format;
use alloc::string::String;
use core::fmt;
use core::ops::RangeInclusive;
use serde::{Deserialize, Serialize};

/// A group of related inputs, which the form shows under one heading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Section {
    Load,
    Machine,
    Assumptions,
}

impl Section {
    #[must_use]
    pub fn title(self) -> &'static str {
        match self {
            Self::Load => "Load and data",
            Self::Machine => "Machine",
            Self::Assumptions => "Assumptions",
        }
    }
}

/// The description of one input.
#[derive(Debug)]
pub struct Field {
    /// The name in links and on the command line.
    pub key: &'static str,
    pub label: &'static str,
    pub section: Section,
    /// The default value, as a user would type it.
    pub default: &'static str,
    range: RangeInclusive<f64>,
    is_integer: bool,
}

/// An input that is unknown, or whose value is malformed or out of range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InputError {
    pub key: String,
    pub message: String,
}

impl fmt::Display for InputError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "invalid `{}`: {}", self.key, self.message)
    }
}

impl core::error::Error for InputError {}

impl Field {
    /// Parses a number with an optional suffix: `k`, `M` or `bn`.
    pub fn parse(&self, text: &str) -> Result<f64, InputError> {
        parse_number(text).filter(|value| self.accepts(*value)).ok_or_else(|| self.error())
    }

    fn accepts(&self, value: f64) -> bool {
        self.range.contains(&value) && (!self.is_integer || value % 1.0 == 0.0)
    }

    /// An error that says which values are valid.
    fn error(&self) -> InputError {
        let kind = if self.is_integer { "an integer" } else { "a number" };
        let (min, max) = (self.range.start(), crate::format::count(*self.range.end()));
        let message = format!("expected {kind} from {min} to {max}, such as {}", self.default);
        InputError { key: self.key.into(), message }
    }
}

fn parse_number(text: &str) -> Option<f64> {
    // A suffix becomes an exponent, because a multiplication would round a second time and make
    // `1.001k` slightly less than the integer 1,001.
    let exponents = [("k", "e3"), ("M", "e6"), ("bn", "e9"), ("", "")];
    exponents.into_iter().find_map(|(suffix, exponent)| {
        let digits = text.trim().strip_suffix(suffix)?.trim();
        format!("{digits}{exponent}").parse().ok()
    })
}

/// Defines `Inputs` and `FIELDS` from sections of lines of this form:
///
/// ```text
/// field_name: type, "key" = "default" in min..=max, "label";
/// ```
macro_rules! inputs {
    (@is_integer u32) => { true };
    (@is_integer f64) => { false };
    ($($section:ident {$(
        $name:ident: $type:ident, $key:literal = $default:literal in $range:expr, $label:literal;
    )*})*) => {
        /// A valid value for every input. [`Inputs::parse`] creates one.
        #[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
        pub struct Inputs {
            $($(#[doc = $label] pub(crate) $name: $type,)*)*
        }

        /// Every input, in the order of the form.
        pub const FIELDS: &[Field] = &[$($(Field {
            key: $key,
            label: $label,
            section: Section::$section,
            default: $default,
            range: $range,
            is_integer: inputs!(@is_integer $type),
        },)*)*];

        impl Inputs {
            /// A placeholder whose fields `parse` overwrites.
            const ZERO: Self = Self { $($($name: 0_u8 as $type,)*)* };

            /// `value` must have passed `Field::parse`, so that the cast loses nothing.
            fn set(&mut self, key: &str, value: f64) {
                match key {
                    $($($key => self.$name = value as _,)*)*
                    _ => {}
                }
            }
        }
    };
}

inputs! {
    Load {
        monthly_writes: f64, "writes" = "500M" in 1.0..=1e12, "Rows written per month";
        reads_per_write: f64, "reads" = "4" in 0.0..=1e5, "Reads per write";
        peak_factor: f64, "peak" = "10" in 1.0..=1e3, "Peak to average ratio";
        row_kb: f64, "row-size" = "5" in 0.001..=1e5, "Row size (kB)";
        existing_gb: f64, "existing" = "0" in 0.0..=1e9, "Existing data (GB)";
        growth_percent: f64, "growth" = "3" in 0.0..=100.0, "Growth per month (%)";
        months: u32, "months" = "12" in 1.0..=120.0, "Planning horizon (months)";
        scanned_rows: f64, "scanned" = "0" in 0.0..=1e9, "Unindexed rows scanned per read";
    }
    Machine {
        machine_reads: f64, "machine-reads" = "20k" in 100.0..=1e6, "Indexed reads per second";
        machine_writes: f64, "machine-writes" = "5k" in 100.0..=1e6, "Writes per second";
        disk_gb: f64, "disk" = "8000" in 1.0..=1e6, "Disk (GB)";
        memory_gb: f64, "memory" = "128" in 0.1..=1e5, "Memory (GB)";
        price: f64, "price" = "1500" in 1.0..=1e6, "Price per month ($)";
        shards: u32, "shards" = "0" in 0.0..=1e5, "Shard count (0 to recommend one)";
    }
    Assumptions {
        target_percent: f64, "target" = "70" in 10.0..=95.0, "Utilization limit (%)";
        replicas: u32, "replicas" = "3" in 1.0..=7.0, "Replicas per shard";
        read_replicas: u32, "read-replicas" = "5" in 1.0..=7.0,
            "Most replicas that serve reads (1 if reads must be fresh)";
        max_size: u32, "max-size" = "4" in 1.0..=64.0, "Largest machine, as a multiple";
        retention: u32, "retention" = "120" in 1.0..=120.0, "Retention of new rows (months)";
        overhead_percent: f64, "overhead" = "30" in 0.0..=1e3, "Storage overhead (%)";
        working_set_percent: f64, "working-set" = "1" in 0.0..=100.0, "Working set (% of data)";
        skew_percent: f64, "skew" = "10" in 0.0..=1e3, "Busiest shard above the mean (%)";
        scan_rate: f64, "scan-rate" = "2M" in 1e3..=1e9, "Rows scanned per second";
        index_percent: f64, "index-cost" = "20" in 0.0..=1e3,
            "Write and storage cost of an index (%)";
        hit_percent: f64, "cache-hits" = "90" in 0.0..=100.0, "Cache hit rate (%)";
        cache_reads: f64, "cache-reads" = "100k" in 100.0..=1e7, "Reads per second per cache node";
        cache_price: f64, "cache-price" = "400" in 1.0..=1e6, "Cache node price per month ($)";
    }
}

impl Inputs {
    /// Parses pairs of key and value. Omitted inputs take their defaults.
    pub fn parse<'a>(
        pairs: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, InputError> {
        let mut inputs = Self::ZERO;
        for field in FIELDS {
            inputs.set(field.key, field.parse(field.default)?);
        }
        for (key, text) in pairs {
            let unknown = || InputError { key: key.into(), message: "unknown input".into() };
            let field = FIELDS.iter().find(|field| field.key == key).ok_or_else(unknown)?;
            inputs.set(key, field.parse(text)?);
        }
        Ok(inputs)
    }

    /// The shard count that the user chose, or `None` if the planner should recommend one.
    pub(crate) fn manual_shards(&self) -> Option<u32> {
        (self.shards != 0).then_some(self.shards)
    }

    /// The utilization limit, as a fraction.
    pub(crate) fn target(&self) -> f64 {
        self.target_percent / 100.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suffix_scales_a_fraction_to_an_exact_integer() {
        let inputs = Inputs::parse([("shards", "1.001k")]).expect("the count is an integer");
        assert_eq!(inputs.manual_shards(), Some(1_001));
    }
}
