//! Creates and opens the advisor's share links, which carry a whole problem in the URL.
//!
//! A link holds the JSON array `[input, options]`, compressed and encoded like a scenario. The
//! input is redacted unless the user chooses to include values. To keep the link short, its samples
//! of rows and queries are thinned, and fields with default values are dropped.

use serde_json::{Value, json};
use shardlab::base::hash::mix;
use shardlab::session::{decode_link, encode_link};
use shardlab_advisor::input::redact;
use shardlab_advisor::model::Input;
use shardlab_advisor_page::protocol::{ShareJob, ShareLink};

use super::Problem;

/// Samples are thinned to about this much JSON, which keeps a link short enough to paste.
const MAX_SAMPLE_BYTES: usize = 200_000;
/// `decode_link` accepts only a scenario's size, so longer JSON is encoded in parts.
const PART_BYTES: usize = 250_000;
const PART_SEPARATOR: &str = "~";
/// Links are untrusted, so this bounds the JSON that opening one can produce.
const MAX_PARTS: usize = 8;
const TOO_LARGE: &str = "This input is too large for a link. Share report.html instead.";
const DAMAGED: &str = "This link is incomplete or damaged. Ask the sender for the whole link.";

pub(in crate::worker) fn run(job: &ShareJob) {
    super::respond::<ShareJob>(create(job));
}

pub(super) fn open(link: &str) -> Result<Problem, String> {
    let parts = link.split(PART_SEPARATOR).take(MAX_PARTS).map(decode_link);
    let json = parts.collect::<Result<String, _>>().map_err(|_| DAMAGED)?;
    let (input, options) = serde_json::from_slice(json.as_bytes()).map_err(|_| DAMAGED)?;
    Ok(Problem { input, options })
}

fn create(job: &ShareJob) -> Result<ShareLink, String> {
    let mut input = super::decode_input(&job.input)?;
    if !job.includes_values {
        input = redact(&input);
    }
    let is_thinned = thin_samples(&mut input);
    let mut input = json!(input);
    omit_defaults(&mut input);
    let encoded = encode_parts(&json!([input, job.options]).to_string()).ok_or(TOO_LARGE)?;
    Ok(ShareLink { encoded, is_thinned })
}

/// Returns `None` if the JSON does not fit in `MAX_PARTS` parts.
fn encode_parts(mut json: &str) -> Option<String> {
    let mut parts = Vec::new();
    while !json.is_empty() && parts.len() < MAX_PARTS {
        let (part, rest) = json.split_at(json.floor_char_boundary(PART_BYTES));
        parts.push(encode_link(part));
        json = rest;
    }
    json.is_empty().then(|| parts.join(PART_SEPARATOR))
}

/// Keeps about one in n items of each sample, with one n for all of them. Returns whether n exceeds
/// 1, which means that the samples were too large.
fn thin_samples(input: &mut Input) -> bool {
    let rows: Vec<_> = input.schema.tables.iter().map(|table| &table.sample).collect();
    let sample_bytes = json!([rows, input.workload.sample]).to_string().len();
    let keep_one_in = sample_bytes.div_ceil(MAX_SAMPLE_BYTES);
    thin(&mut input.workload.sample, keep_one_in);
    for table in &mut input.schema.tables {
        thin(&mut table.sample, keep_one_in);
    }
    keep_one_in > 1
}

/// Positions are hashed, because a fixed stride could fall in step with a periodic log and drop
/// every transaction of one kind.
fn thin<T>(sample: &mut Vec<T>, keep_one_in: usize) {
    let is_kept = |position: usize| mix(position as u64).is_multiple_of(keep_one_in as u64);
    let items = sample.drain(..).enumerate();
    *sample = items.filter_map(|(position, item)| is_kept(position).then_some(item)).collect();
}

/// Drops the fields that `#[serde(default)]` restores, which are most of a schema's JSON.
fn omit_defaults(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(omit_defaults),
        Value::Object(fields) => {
            fields.retain(|_, field| ![Value::Null, json!(false), json!([])].contains(field));
            fields.values_mut().for_each(omit_defaults);
        }
        _ => {}
    }
}
