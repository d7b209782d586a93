//! The `estimate` control: a typed number that must be near the truth.
//!
//! Nearness is a ratio, because an estimate is about magnitude. With a factor of 2 and a true value
//! of 1,000, anything from 500 to 2,000 passes.

use serde::{Deserialize, Serialize};
use shardlab_runtime::session::Session;

use crate::GoalResult;

/// The suffixes that a learner may type, with their multipliers.
const SUFFIXES: [(&str, f64); 8] = [
    ("thousand", 1e3),
    ("million", 1e6),
    ("billion", 1e9),
    ("trillion", 1e12),
    ("k", 1e3),
    ("m", 1e6),
    ("b", 1e9),
    ("bn", 1e9),
];

/// A quantity to estimate, which is either calculated by the author or measured in the run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EstimateControl {
    #[serde(default)]
    pub unit: String,
    /// The greatest ratio between estimate and truth that passes, in either direction.
    #[serde(default = "default_factor")]
    pub factor: f64,
    /// The metric that gives the true value. Exactly one of `metric` and `value` is set.
    pub(super) metric: Option<String>,
    /// The true value as the author has calculated it, in `unit`.
    value: Option<f64>,
    /// The calculation, which is shown once the estimate is near enough.
    #[serde(default)]
    pub working: String,
    #[serde(default)]
    mistakes: Vec<Mistake>,
}

/// A result to which a common misconception leads. It fails even if it is near the truth.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Mistake {
    value: f64,
    /// Names the misconception, without giving away the right result.
    why: String,
}

impl Mistake {
    /// Allows for a learner who has rounded the wrong result.
    const ROUNDING_TOLERANCE: f64 = 0.03;

    fn explains(&self, guess: f64) -> bool {
        (guess - self.value).abs() <= Self::ROUNDING_TOLERANCE * self.value
    }
}

fn default_factor() -> f64 {
    2.0
}

/// A unit such as `million likes`, split into its multiplier and the rest.
struct ScaledUnit<'u> {
    multiplier: f64,
    noun: &'u str,
}

impl<'u> ScaledUnit<'u> {
    fn new(unit: &'u str) -> Self {
        let (first_word, noun) = unit.split_once(' ').unwrap_or_default();
        match SUFFIXES.into_iter().find(|(suffix, _)| *suffix == first_word) {
            Some((_, multiplier)) => Self { multiplier, noun },
            None => Self { multiplier: 1.0, noun: unit },
        }
    }
}

/// A comma that groups thousands is followed by exactly three digits.
fn has_decimal_comma(text: &str) -> bool {
    text.rsplit_once(',')
        .is_some_and(|(_, group)| group.chars().take_while(char::is_ascii_digit).count() != 3)
}

impl EstimateControl {
    /// Reads a number such as `1,200`, `1.2k` or `3e6`, which may be followed by the unit.
    ///
    /// If the unit is `million likes`, then `200`, `200 million` and `0.2bn` all mean the same.
    pub fn parse(&self, text: &str) -> Result<f64, String> {
        // Commas are dropped below, which would silently turn `1,5` into 15.
        if has_decimal_comma(text) {
            return Err("Write decimals with a point, as in 1.5.".into());
        }
        let compact = |text: &str| text.to_lowercase().replace([',', '_', ' '], "");
        let unit = ScaledUnit::new(&self.unit);
        let text = compact(text);
        let text = text.trim_suffix(&compact(unit.noun));
        let split = |(suffix, multiplier)| Some((text.strip_suffix(suffix)?, multiplier));
        // A number without a suffix is already in the unit.
        let (digits, multiplier) =
            SUFFIXES.into_iter().find_map(split).unwrap_or((text, unit.multiplier));
        let number = digits.parse::<f64>().ok();
        let in_unit = number.map(|number| number * (multiplier / unit.multiplier));
        let valid = in_unit.filter(|number| number.is_finite() && *number >= 0.0);
        valid.ok_or_else(|| "Enter each estimate as a number, such as 250, 1.2k or 3e6.".into())
    }

    pub(super) fn validate(&self) -> Result<(), String> {
        if !(1.0..).contains(&self.factor) {
            return Err("`factor` must be at least 1".into());
        }
        match (&self.metric, self.value) {
            (Some(_), None) => Ok(()),
            (None, Some(_)) if !self.working.is_empty() => Ok(()),
            _ => Err("expected either a `metric`, or a `value` with its `working`".into()),
        }
    }

    /// The metric at the end of the run, in this control's unit.
    fn measure(&self, session: &Session) -> Option<f64> {
        let name = crate::figure::metric_name(self.metric.as_ref()?)?;
        let number = session.metric_source(session.timeline().frontier()).evaluate(&name)?;
        // A metric is in millionths of its base unit, such as a second, a byte or a whole share.
        let unit = ScaledUnit::new(&self.unit);
        let millionths_per_unit = match unit.noun {
            "us" => 1.0,
            "ms" => 1e3,
            "%" => 1e4,
            "kB" => 1e9,
            "MB" => 1e12,
            "GB" => 1e15,
            "TB" => 1e18,
            _ => 1e6,
        };
        Some(number.millionths as f64 / millionths_per_unit / unit.multiplier)
    }

    /// A miss reveals only its direction, so that the learner has to revisit the calculation.
    pub(crate) fn grade(
        &self,
        guess: f64,
        session: Option<&Session>,
    ) -> Result<GoalResult, String> {
        let truth = self.value.or_else(|| self.measure(session?));
        let truth = truth.ok_or("The run did not measure the estimated quantity.")?;
        let is_within = |factor: f64| (truth / factor..=truth * factor).contains(&guess);
        let mistake = self.mistakes.iter().find(|mistake| mistake.explains(guess));
        let is_met = is_within(self.factor) && mistake.is_none();
        let measured =
            format!("{} {}", (truth * 100.0).round() / 100.0, self.unit).trim().to_owned();
        let direction = if guess > truth { "high" } else { "low" };
        let feedback = if let Some(mistake) = mistake {
            mistake.why.clone()
        } else if is_met && self.metric.is_some() {
            format!("The run measured {measured}.")
        } else if is_met {
            "Your estimate is close enough.".to_owned()
        } else if is_within(10.0) {
            format!("Your estimate is too {direction}.")
        } else {
            format!("Your estimate is more than ten times too {direction}.")
        };
        let reason = format!("estimated {guess} for {measured}");
        Ok(GoalResult { is_met, measured, reason, feedback, at_micros: 0 })
    }
}
