//! The native benchmarks, which `cargo xtask bench` builds and runs.
//!
//! The argument names one benchmark. Each needs a process of its own, because a heap that another
//! has used would distort its times and hide its memory use. A benchmark prints its results in the
//! format of `shardlab_bench_report`, and panics if it finds a wrong answer. `docs/benchmarks.md`
//! explains the methods.

mod bulk_placement;
mod check;
mod commit;
mod duckdb;
mod generated;
mod groups;
mod isolation;
mod kernel;
mod measure;
mod nexosim;
mod parser_oracle;
mod placement;
mod porcupine;
mod raft;
mod record;
mod seek;
mod shards;
mod sql;
mod sqllogictest;
mod store;
mod tpcc_cpu;
mod tpcc_load;
mod tpch;
mod txn;
mod writes;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() {
    let name = std::env::args().nth(1).expect("expected the name of a benchmark");
    match name.as_str() {
        "sql" => sql::run(),
        "writes" => writes::run(),
        "tpch" => tpch::run(),
        "tpcc-cpu" => tpcc_cpu::run().expect("failed to run TPC-C on PostgreSQL"),
        "tpcc-load" => tpcc_load::run(),
        "sqllogictest" => sqllogictest::run(),
        "record" => record::run().expect("failed to run pgbench through the proxy"),
        "raft" => raft::run(),
        "groups" => groups::run(),
        "commit" => commit::run(),
        "txn" => txn::run(),
        "store" => store::run(),
        "placement" => {
            placement::run();
            bulk_placement::run();
        }
        "check" => {
            check::run();
            isolation::run();
        }
        "kernel" => kernel::run(),
        "shards" => shards::run(),
        "seek" => seek::run(),
        // The `wasm` benchmark asks for these baselines, each of which is a single number.
        "kernel-nanos" => println!("{}", kernel::nanos_per_event(kernel::SMALL_CLUSTER)),
        "session-nanos" => println!("{}", raft::session_nanos_per_event()),
        "query-millis" => println!("{}", sql::mean_query_ms()),
        _ => panic!("unknown benchmark `{name}`"),
    }
}
