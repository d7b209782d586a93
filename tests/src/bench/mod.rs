//! `cargo lab bench`: figures beside named peers, all measured in one run on one machine.

mod browser;
mod commit;
mod frames;
mod shell;
mod stage;

use std::process::Command;

use clap::ValueEnum;

use crate::{place, say};

/// A figure that can be measured alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Figure {
    /// Events a second of the kernel, native with 5, 50 and 1000 nodes, beside a bare heap; and
    /// the same in Chromium.
    Kernel,
    /// A lookup on the ring, three copies, a node that joins and Maglev's table, beside the plainest
    /// code that does it and six published crates. Thread time in turns, the median over rounds of
    /// the ratio to the reference in the same round; the cost of hashing a 64-bit key is included.
    /// Then a million keys of a thousand tenants on ten nodes by every strategy that the page compares:
    /// the keys made and hashed, all placed, all placed again with one more node and with one less, and
    /// the rest of the table; natively, and in the worker of the release page in Chromium, where a
    /// lookup is timed too. The fastest of three rounds counts.
    Placement,
    /// Raft on three nodes in memory beside raft-rs 0.7.0, one proposal at a time and 64: the CPU
    /// time of the process in turns, best and median of seven rounds, and messages a proposal. Then
    /// events a second of a simulated cluster of five, and of a whole session of a replicated store
    /// with its clients, natively and in the release page in Chromium.
    Raft,
    /// Many Raft groups on three simulated machines beside one: events a second while they are idle, and
    /// under load proposals a second of processor time, messages and writes a proposal.
    Groups,
    /// A sharded store of 100 groups and 1,000 shards on three machines, with 50 clients: events a second of a whole
    /// session, the best of seven rounds.
    Shards,
    /// Transfers over Raft groups of three, in simulated time: delays, messages and rounds of consensus beside the formulas,
    /// and the latency of two-phase commit with a commit wait by participants, beside Spanner's table.
    Commit,
    /// A million events of a ring of 8 nodes with 3 copies: the slowest of 200 steps to moments
    /// drawn by chance, and the memory that all of it holds. Natively that is what the process has
    /// grown by; in Chromium it is all wasm memory of the release page, the page itself included.
    Seek,
    /// 50 nodes and 1000 messages on the stage of the release page in Chromium: frames a second over
    /// six seconds, and the longest time of our own code in one of them. Messages are counted by
    /// what the page says it has painted, twenty times a second, and the least count stands. Then frames a second
    /// of the eight clusters of `reads-laboratory` and of two runs of a million events side by side, and the longest
    /// task while a thousand nodes open and play.
    Stage,
    /// The first words of the release page: from the last byte of its HTML to the first paint, by the
    /// browser's own clock, in a new Chromium each time, in turns with a page that is one line of
    /// text. The median of nine starts counts. Then the start page on a line of 10 Mbit/s and 40 ms with the
    /// processor slowed four times, as Chromium imitates them: the first frame in which it has its nodes and
    /// buttons and nothing holds it. The median of five starts counts.
    Shell,
    /// Verdicts on histories: those of others, if they lie beside the repository, and generated ones
    /// of 50 clients and 2000 operations, right ones and ones with one planted stale read. Processor
    /// time of one thread without loading, beside Porcupine on the same histories, and the verdicts of
    /// both must agree. It needs Go, and Porcupine's module, from Go's proxy or from the folder that
    /// the variable PORCUPINE_SOURCE names. Without either, the peer is skipped, which is said, and
    /// what it took once stands beside ours.
    Check,
    /// The engines on a disk, an LSM and a B-tree, beside fjall 3.1 and redb 5.0: 100,000 random writes and as many
    /// random reads, all on files in one folder, with the same sizes of keys, values, blocks and caches. Processor time
    /// of the whole process in turns, the median of five rounds, and the better peer counts; once with each write
    /// handed to the system, once with each synced. Write and read amplification are the bytes that the process moved.
    Store,
    /// Transactions in memory: reads and writes of single rows, ten in each transaction, and scans of 100 rows, beside
    /// the same on a plain `BTreeMap`; serializable transactions beside repeatable read on SIBENCH and on a bank; and
    /// the judge of isolation on 100,000 transactions of four operations. Processor time, the median of several rounds
    /// in turns.
    Txn,
    /// SQL on a million orders and a hundred thousand users, on one shard and on eight, beside SQLite in the same process:
    /// four queries, and lookups by a key and by an index. Processor time of one thread, the median of nine rounds in turns.
    /// The four queries and TPC-H at 0.1 also beside DuckDB, if Python has it, and in the release page in Chromium. If the
    /// records of sqllogictest lie beside the repository: their time beside SQLite's, and our parser beside sqlparser.
    Sql,
}

/// Measures the figures, all if none is named; `Ok(false)` when one misses what we promise.
pub fn bench(figures: &[Figure]) -> Result<bool, String> {
    let wanted = |figure: &Figure| figures.is_empty() || figures.contains(figure);
    let mut held = true;
    for figure in Figure::value_variants().iter().filter(|figure| wanted(figure)) {
        held &= match figure {
            Figure::Kernel => native("kernel")? & browser::kernel()?,
            Figure::Placement => native("placement")? & browser::survey()?,
            Figure::Raft => native("raft")? & browser::group()?,
            Figure::Groups => native("groups")?,
            Figure::Shards => native("shards")?,
            Figure::Commit => commit::commit()?,
            Figure::Seek => native("seek")? & browser::seek()?,
            Figure::Stage => stage::stage()? & frames::frames()?,
            Figure::Shell => shell::shell()?,
            Figure::Check => native("check")?,
            Figure::Store => native("store")?,
            Figure::Txn => native("txn")? & browser::judge()?,
            Figure::Sql => native("sql")? & browser::sql()?,
        };
    }
    Ok(held)
}

/// A figure of the package `peers`, compiled for speed; it prints its own lines.
fn native(name: &str) -> Result<bool, String> {
    let mut run = peers("run");
    let label = "Compiling the measurements for speed";
    say::watch(label, &mut peers("build"))?.expect(label)?;
    run.args(["--", name]);
    Ok(run.status().map_err(|error| format!("cargo run: {error}"))?.success())
}

/// A cargo command on the package `peers`.
fn peers(action: &str) -> Command {
    let mut command = Command::new("cargo");
    command.args([action, "--release", "--quiet", "--manifest-path"]);
    command.arg(place::root().join("tests/peers/Cargo.toml")).current_dir(place::root());
    command
}

/// One line of a result: what, how much, and whether it is enough.
fn line(what: &str, figure: &str, wanted: &str, held: bool) -> bool {
    println!("{what:<44} {figure:>16}   {} {wanted}", if held { "holds:" } else { "MISSED:" });
    held
}
