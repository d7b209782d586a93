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
pub struct ShardKeyArgs {
    /// CSV file with a header row, or `-` for standard input.
    file: PathBuf,
    /// Current number of nodes.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=i64::from(shard_key::MAX_NODES)))]
    nodes: u32,
    /// Number of nodes after resharding; one more by default.
    #[arg(long, alias = "then")]
    target_nodes: Option<u32>,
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

/// Evaluates the candidate keys and prints them, best first. Like every subcommand, returns whether
/// to exit successfully; that is true even if no candidate is acceptable.
pub fn recommend(args: &ShardKeyArgs) -> Result<bool, ShardKeyError> {
    let mut file = fs::open(&args.file)?;
    let (mut sample, mut chunk) = (None::<TableSample>, Vec::with_capacity(CHUNK_BYTES));
    loop {
        chunk.clear();
        let bytes_read = (&mut file)
            .take(CHUNK_BYTES as u64)
            .read_to_end(&mut chunk)
            .map_err(fs::read_error(&args.file))?;
        // `new` only inspects the first chunk; `read` must still be given it.
        let sample = sample.get_or_insert_with(|| TableSample::new(&chunk));
        let is_last_chunk = bytes_read == 0;
        sample.read(&chunk, is_last_chunk);
        // An unfinished row that keeps growing indicates an unbalanced quote.
        if sample.pending_bytes() > CHUNK_BYTES {
            return Err(ShardKeyError::UnterminatedField(args.file.clone()));
        }
        if is_last_chunk {
            break;
        }
    }
    let sample = sample.filter(|sample| sample.sampled_rows() > 0);
    let empty_table_error = || ShardKeyError::EmptyTable(args.file.clone());
    let sample = sample.ok_or_else(empty_table_error)?;
    let (is_guessed, query_mix) = match &args.queries {
        Some(query_mix) => (false, query_mix.clone()),
        None => (true, shard_key::guess_queries(&sample.column_names)),
    };
    let queries = shard_key::parse_queries(&query_mix, &sample.column_names)
        .map_err(|reason| ShardKeyError::Queries { reason })?;

    let target_nodes = args.target_nodes.unwrap_or(args.nodes + 1);
    let requirements = ShardingRequirements {
        nodes: args.nodes,
        target_nodes,
        queries,
        queries_guessed: is_guessed,
    };
    let candidate_keys =
        shard_key::candidates(sample.column_names.len(), &requirements.queries, args.pairs);
    let candidates: Vec<Candidate> = candidate_keys
        .iter()
        .filter_map(|key_columns| shard_key::measure(&sample, key_columns, &requirements))
        .collect();
    let advice = shard_key::advise(&candidates, &sample.column_names, &requirements)
        .ok_or_else(empty_table_error)?;
    let candidate_name =
        |index: usize| shard_key::candidate_name(&candidates[index], &sample.column_names);
    if args.json {
        let candidate_json = |index: &usize| {
            let candidate = &candidates[*index];
            json!({
                "key": candidate_name(*index),
                "distinct": candidate.distinct_values,
                // The most common value and its fraction of the rows.
                "top": candidate.top_value.0,
                "top_share": candidate.top_value.1,
                // Max/mean rows per node; 1 is perfectly even.
                "balance": candidate.imbalance,
                "mean_fan_out": candidate.mean_fan_out,
                "single_node_share": candidate.single_node_share,
                // The share of all queries that reach the node with the most rows.
                "peak_query_share": candidate.busiest_node_query_share,
                // The share of rows that move when resharding to `target_nodes`.
                "moved": candidate.moved_share,
                "monotonic": candidate.is_monotonic,
                "flaw": shard_key::describe_flaw(candidate, &requirements),
            })
        };
        let ranked: Vec<_> = advice.ranking.iter().map(candidate_json).collect();
        println!(
            "{}",
            json!({
                "rows": sample.total_rows,
                "sampled_rows": sample.sampled_rows(),
                "queries": query_mix,
                "acceptable": advice.is_acceptable,
                "headline": advice.headline,
                "reasons": advice.reasons,
                // Actions needed to adopt the recommended key.
                "steps": advice.adoption_steps,
                "caveats": advice.caveats,
                "candidates": ranked,
            })
        );
        return Ok(true);
    }
    println!("{}", advice.headline);
    for sentence in advice.reasons.iter().chain(&advice.adoption_steps).chain(&advice.caveats) {
        println!("  {sentence}");
    }
    let sampling_note = match sample.has_all_rows() {
        true => format!("Analyzed all {} rows.", sample.total_rows),
        false => format!(
            "Analyzed a random sample of {} of {} rows (margin of error: 0.3 percentage points).",
            sample.sampled_rows(),
            sample.total_rows
        ),
    };
    println!(
        "\n{sampling_note} {}: {query_mix}.\n",
        if is_guessed { "Assumed queries" } else { "Queries" }
    );
    let header = [
        "key",
        "distinct",
        "top value",
        "top frequency",
        "max/mean",
        "nodes/query",
        "peak node load",
        "moved",
    ];
    let mut lines = vec![header.map(String::from).to_vec()];
    lines.extend(advice.ranking.iter().map(|index| {
        let candidate = &candidates[*index];
        let (top_value, top_share) = &candidate.top_value;
        let mut line = vec![
            candidate_name(*index),
            candidate.distinct_values.to_string(),
            top_value.clone(),
            format!("{:.1} %", *top_share * 100.0),
            format!("{:.2}", candidate.imbalance),
            format!("{:.1}", candidate.mean_fan_out),
            format!("{:.0} %", candidate.busiest_node_query_share * 100.0),
            format!("{:.0} %", candidate.moved_share * 100.0),
        ];
        line.extend(shard_key::describe_flaw(candidate, &requirements));
        line
    }));
    print!("{}", format_table(&lines));
    Ok(true)
}
