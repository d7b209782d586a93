//! `shardlab key`: recommends a shard key for a table.

use std::io::Read;
use std::path::PathBuf;

use serde_json::json;
use shardlab::placement::choice::{self, Candidate, Sample, Wish};

use crate::fs;
use crate::scenario::report::aligned;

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

const PIECE: usize = 1 << 20;

/// Arguments of `shardlab key`.
#[derive(Debug, Clone, clap::Args)]
pub struct Key {
    /// CSV file with a header row, or `-` for standard input.
    file: PathBuf,
    /// Current number of nodes.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=i64::from(choice::NODES_MAX)))]
    nodes: u32,
    /// Number of nodes after resharding; one more by default.
    #[arg(long)]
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
pub fn key(args: &Key) -> Result<bool, ShardKeyError> {
    let mut file = fs::open(&args.file)?;
    let (mut sample, mut piece) = (None::<Sample>, Vec::with_capacity(PIECE));
    loop {
        piece.clear();
        let read = (&mut file)
            .take(PIECE as u64)
            .read_to_end(&mut piece)
            .map_err(fs::read_error(&args.file))?;
        let sample = sample.get_or_insert_with(|| Sample::new(&piece));
        sample.read(&piece, read == 0);
        if sample.underway() > PIECE {
            return Err(ShardKeyError::UnterminatedField(args.file.clone()));
        }
        if read == 0 {
            break;
        }
    }
    let sample = sample.filter(|sample| sample.kept() > 0);
    let empty = || ShardKeyError::EmptyTable(args.file.clone());
    let sample = sample.ok_or_else(empty)?;
    let (assumed, asked) = match &args.queries {
        Some(asked) => (false, asked.clone()),
        None => (true, choice::usual(&sample.names)),
    };
    let queries = choice::queries(&asked, &sample.names)
        .map_err(|reason| ShardKeyError::Queries { reason })?;

    let then = args.then.unwrap_or(args.nodes + 1);
    let wanted = Wish { nodes: args.nodes, then, queries, guessed: assumed };
    let columns = choice::candidates(sample.names.len(), &wanted.queries, args.pairs);
    let candidates: Vec<Candidate> =
        columns.iter().filter_map(|one| choice::measure(&sample, one, &wanted)).collect();
    let advice = choice::advise(&candidates, &sample.names, &wanted).ok_or_else(empty)?;
    let named = |at: usize| choice::name(&candidates[at], &sample.names);
    if args.json {
        let candidate = |at: &usize| {
            let it = &candidates[*at];
            json!({
                "key": named(*at), "distinct": it.distinct, "top": it.top.0, "top_share": it.top.1,
                "balance": it.balance, "asked": it.asked, "alone": it.alone, "busiest": it.busiest, "moved": it.moved,
                "rises": it.rises, "fault": choice::fault(it, &wanted),
            })
        };
        let all: Vec<_> = advice.order.iter().map(candidate).collect();
        println!(
            "{}",
            json!({
                "rows": sample.seen, "measured": sample.kept(), "queries": asked, "sound": advice.is_sound,
                "head": advice.head, "reasons": advice.reasons, "steps": advice.steps, "overturns": advice.overturns, "candidates": all,
            })
        );
        return Ok(true);
    }
    println!("{}", advice.head);
    for words in advice.reasons.iter().chain(&advice.steps).chain(&advice.overturns) {
        println!("  {words}");
    }
    let exact = match sample.is_whole() {
        true => format!("All {} rows were measured.", sample.seen),
        false => format!(
            "{} of {} rows were measured, drawn by lot: a share is within 0.3 % of the whole table's.",
            sample.kept(),
            sample.seen
        ),
    };
    println!("\n{exact} {}: {asked}.\n", if assumed { "Queries, assumed" } else { "Queries" });
    let head =
        ["key", "values", "top value", "its rows", "max/mean", "nodes/query", "busiest", "moved"];
    let mut lines = vec![head.map(String::from).to_vec()];
    lines.extend(advice.order.iter().map(|at| {
        let it = &candidates[*at];
        let mut line = vec![
            named(*at),
            it.distinct.to_string(),
            it.top.0.clone(),
            format!("{:.1} %", it.top.1 * 100.0),
            format!("{:.2}", it.balance),
            format!("{:.1}", it.asked),
            format!("{:.0} %", it.busiest * 100.0),
            format!("{:.0} %", it.moved * 100.0),
        ];
        line.extend(choice::fault(it, &wanted));
        line
    }));
    print!("{}", aligned(&lines));
    Ok(true)
}
