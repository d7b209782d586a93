//! `shardlab shard-key`: recommends a shard key for a table.

use std::io::Read;
use std::path::PathBuf;

use serde_json::json;
use shardlab::placement::shard_key::{self, Candidate, ShardingRequirements, TableSample};

use crate::fs;
use crate::scenario::report::format_table;

/// A table could not be analyzed.
#[derive(Debug, thiserror::Error)]
pub enum ShardKeyError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("{0}: unterminated field; a closing quote may be missing")]
    UnterminatedField(PathBuf),
    #[error("{0}: the table is empty")]
    EmptyTable(PathBuf),
    #[error("invalid --queries: {reason}")]
    Queries { reason: String },
}

const CHUNK_BYTES: usize = 1 << 20;

/// Arguments of `shardlab shard-key`.
#[derive(Debug, Clone, clap::Args)]
pub struct KeyArgs {
    /// CSV file with a header row, or `-` for standard input.
    file: PathBuf,
    /// Current number of nodes.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=i64::from(shard_key::MAX_NODES)))]
    nodes: u32,
    /// Number of nodes after resharding; one more by default.
    #[arg(long, alias = "then")]
    then: Option<u32>,
    /// Query mix, such as `"tenant 70%, tenant + order 20%, created range 10%"`.
    #[arg(long)]
    queries: Option<String>,
    /// Also consider column pairs that no query uses.
    #[arg(long)]
    pairs: bool,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

/// Evaluates the candidate keys and prints them, best first.
pub fn key(args: &KeyArgs) -> Result<bool, ShardKeyError> {
    let mut file = fs::open(&args.file)?;
    let (mut sample, mut chunk) = (None::<TableSample>, Vec::with_capacity(CHUNK_BYTES));
    loop {
        chunk.clear();
        let read = (&mut file)
            .take(CHUNK_BYTES as u64)
            .read_to_end(&mut chunk)
            .map_err(fs::read_error(&args.file))?;
        let sample = sample.get_or_insert_with(|| TableSample::new(&chunk));
        sample.read(&chunk, read == 0);
        if sample.pending_bytes() > CHUNK_BYTES {
            return Err(ShardKeyError::UnterminatedField(args.file.clone()));
        }
        if read == 0 {
            break;
        }
    }
    let sample = sample.filter(|sample| sample.sampled_rows() > 0);
    let empty = || ShardKeyError::EmptyTable(args.file.clone());
    let sample = sample.ok_or_else(empty)?;
    let (assumed, query_mix) = match &args.queries {
        Some(query_mix) => (false, query_mix.clone()),
        None => (true, shard_key::guess_queries(&sample.names)),
    };
    let queries = shard_key::parse_queries(&query_mix, &sample.names)
        .map_err(|reason| ShardKeyError::Queries { reason })?;

    let then = args.then.unwrap_or(args.nodes + 1);
    let workload =
        ShardingRequirements { nodes: args.nodes, target_nodes: then, queries, guessed: assumed };
    let columns = shard_key::candidates(sample.names.len(), &workload.queries, args.pairs);
    let candidates: Vec<Candidate> =
        columns.iter().filter_map(|one| shard_key::measure(&sample, one, &workload)).collect();
    let advice = shard_key::advise(&candidates, &sample.names, &workload).ok_or_else(empty)?;
    let named = |at: usize| shard_key::candidate_name(&candidates[at], &sample.names);
    if args.json {
        let candidate = |at: &usize| {
            let it = &candidates[*at];
            json!({
                "key": named(*at),
                "distinct": it.distinct,
                // The most common value and its fraction of the rows.
                "top": it.top.0,
                "top_share": it.top.1,
                "balance": it.imbalance,
                "asked": it.mean_fan_out,
                "alone": it.single_node_share,
                "busiest": it.peak_query_share,
                "moved": it.moved,
                "rises": it.is_monotonic,
                "fault": shard_key::describe_flaw(it, &workload),
            })
        };
        let all: Vec<_> = advice.ranking.iter().map(candidate).collect();
        println!(
            "{}",
            json!({
                "rows": sample.total_rows,
                "measured": sample.sampled_rows(),
                "queries": query_mix,
                "sound": advice.is_sound,
                "head": advice.headline,
                "reasons": advice.reasons,
                "steps": advice.steps,
                "overturns": advice.caveats,
                "candidates": all,
            })
        );
        return Ok(true);
    }
    println!("{}", advice.headline);
    for sentence in advice.reasons.iter().chain(&advice.steps).chain(&advice.caveats) {
        println!("  {sentence}");
    }
    let exact = match sample.is_complete() {
        true => format!("Analyzed all {} rows.", sample.total_rows),
        false => format!(
            "Analyzed a random sample of {} of {} rows (margin of error: 0.3 percentage points).",
            sample.sampled_rows(),
            sample.total_rows
        ),
    };
    println!("\n{exact} {}: {query_mix}.\n", if assumed { "Assumed queries" } else { "Queries" });
    let header =
        ["key", "distinct", "top value", "top frequency", "max/mean", "nodes/query", "peak node load", "moved"];
    let mut lines = vec![header.map(String::from).to_vec()];
    lines.extend(advice.ranking.iter().map(|at| {
        let it = &candidates[*at];
        let mut line = vec![
            named(*at),
            it.distinct.to_string(),
            it.top.0.clone(),
            format!("{:.1} %", it.top.1 * 100.0),
            format!("{:.2}", it.imbalance),
            format!("{:.1}", it.mean_fan_out),
            format!("{:.0} %", it.peak_query_share * 100.0),
            format!("{:.0} %", it.moved * 100.0),
        ];
        line.extend(shard_key::describe_flaw(it, &workload));
        line
    }));
    print!("{}", format_table(&lines));
    Ok(true)
}
