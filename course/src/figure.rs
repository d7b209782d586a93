//! Fills in the numbers that a lesson's prose quotes from a simulation.
//!
//! An author writes a placeholder such as `{{moved(a)}}` instead of a number. It stands for the
//! metric `moved` of the cluster `a` at the end of the section's run, so the text stays correct
//! when the simulator changes.

use shardlab_runtime::scenario::MetricName;
use shardlab_runtime::session::Session;

/// Replaces each `{{name}}` in `text` with `value(name)`. An unclosed `{{` is left as it is.
pub fn substitute(text: &str, mut value: impl FnMut(&str) -> String) -> String {
    let (mut output, mut rest) = (String::new(), text);
    while let Some((before, tail)) = rest.split_once("{{")
        && let Some((name, after)) = tail.split_once("}}")
    {
        output.extend([before, &value(name.trim())]);
        rest = after;
    }
    output + rest
}

/// The formatted value of a metric, such as `moved(a)`, at the end of the run. Returns `None` if
/// the run is not complete or there is no such metric.
#[must_use]
pub fn measure(session: &Session, name: &str) -> Option<String> {
    let mut parts = name.split(['(', ')']).map(String::from);
    let metric = MetricName { keyword: parts.next()?, subject: parts.next() };
    if !session.is_complete() {
        return None;
    }
    let source = session.metric_source(session.timeline().frontier());
    source.evaluate(&metric).map(|number| number.format())
}
