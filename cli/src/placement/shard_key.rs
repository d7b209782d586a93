//! `shardlab key`: which column of a table should be its shard key.

use std::io::Read;
use std::path::PathBuf;

use serde_json::json;
use shardlab::placement::choice::{self, Candidate, Sample, Wish};

use crate::scenario::report::aligned;

/// How much is read at once.
const PIECE: usize = 1 << 20;

/// The table, and what its key is wanted for.
#[derive(Debug, Clone, clap::Args)]
pub struct Key {
    /// A table as CSV, or `-` for what is piped in. The first line names its columns.
    file: PathBuf,
    /// How many nodes there are.
    #[arg(long, default_value_t = 8)]
    nodes: u32,
    /// And how many there will be; without it, one more.
    #[arg(long)]
    then: Option<u32>,
    /// How the table is asked: `"tenant 70%, tenant + order 20%, created range 10%"`.
    #[arg(long)]
    queries: Option<String>,
    /// Also the pairs of columns that no query gives.
    #[arg(long)]
    pairs: bool,
    /// All of it as one JSON value.
    #[arg(long)]
    json: bool,
}

/// Measures every column and prints the best first; an error for bad input.
pub fn key(wish: &Key) -> Result<bool, String> {
    let name = wish.file.display().to_string();
    let told = |error: std::io::Error| format!("{name}: {error}");
    let mut file: Box<dyn Read> = match name.as_str() {
        "-" => Box::new(std::io::stdin()),
        _ => Box::new(std::fs::File::open(&wish.file).map_err(told)?),
    };
    let (mut sample, mut piece) = (None::<Sample>, Vec::with_capacity(PIECE));
    loop {
        piece.clear();
        let read = (&mut file).take(PIECE as u64).read_to_end(&mut piece).map_err(told)?;
        let sample = sample.get_or_insert_with(|| Sample::new(&piece));
        sample.read(&piece, read == 0);
        if sample.underway() > PIECE {
            return Err(format!(
                "{name} has a cell without an end: a quotation mark may be missing"
            ));
        }
        if read == 0 {
            break;
        }
    }
    let sample = sample.filter(|sample| sample.kept() > 0);
    let sample = sample.ok_or_else(|| format!("{name} has no rows"))?;
    let (assumed, asked) = match &wish.queries {
        Some(asked) => (false, asked.clone()),
        None => (true, choice::usual(&sample.names)),
    };
    let queries = choice::queries(&asked, &sample.names)?;
    if !(1..=choice::NODES_MAX).contains(&wish.nodes) {
        return Err(format!("--nodes takes 1 to {}", choice::NODES_MAX));
    }
    let then = wish.then.unwrap_or(wish.nodes + 1);
    let wanted = Wish { nodes: wish.nodes, then, queries, guessed: assumed };
    let columns = choice::candidates(sample.names.len(), &wanted.queries, wish.pairs);
    let candidates: Vec<Candidate> =
        columns.iter().filter_map(|one| choice::measure(&sample, one, &wanted)).collect();
    let advice = choice::advise(&candidates, &sample.names, &wanted).ok_or("no columns")?;
    let named = |at: usize| choice::name(&candidates[at], &sample.names);
    if wish.json {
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
