//! YCSB core workloads A to F (Cooper et al., 2010) on one hash-sharded table.

use super::{Client, WorkloadArgs, WorkloadKind, WorkloadResult};

/// YCSB's Zipfian constant.
const SKEW: f64 = 0.99;

pub(super) fn run(client: &mut Client<'_>, args: &WorkloadArgs) -> WorkloadResult {
    let mut records = args.scale * 1_000;
    // A YCSB record has ten fields of 100 bytes.
    let columns: Vec<String> = (0..10).map(|index| format!("field{index} text")).collect();
    let fields = vec![format!("'{:0100}'", 0); 10].join(", ");
    client.run(&format!(
        "create table usertable (ycsb_key bigint primary key, {})",
        columns.join(", ")
    ))?;
    client.run(&format!(
        "insert into usertable select i, {fields} from generate_series(1, {records}) as i"
    ))?;
    let (mut cumulative_weights, mut total) = (Vec::new(), 0.0);
    for rank in 1..=records {
        total += (rank as f64).powf(-SKEW);
        cumulative_weights.push(total);
    }
    let (primary_percent, primary_op, secondary_op) = match args.name {
        WorkloadKind::YcsbA => (50, "read", "update"),
        WorkloadKind::YcsbB => (95, "read", "update"),
        WorkloadKind::YcsbD => (95, "read", "insert"),
        WorkloadKind::YcsbE => (95, "scan", "insert"),
        WorkloadKind::YcsbF => (50, "read", "read-modify-write"),
        // Workload C is read-only.
        _ => (100, "read", "read"),
    };
    for txn_number in 1..=args.transactions {
        // Draw a zero-based Zipfian rank: look up a uniform sample in the cumulative weights.
        let sample = total * client.rng.below(1 << 40) as f64 / (1_u64 << 40) as f64;
        let rank = cumulative_weights.partition_point(|it| *it < sample) as u64;
        // Workload D favors the most recently inserted records.
        let key = if args.name == WorkloadKind::YcsbD { records - rank } else { rank + 1 };
        let (field, scan_length) = (client.rng.below(10), client.rng.between(1, 100));
        let read = format!("select * from usertable where ycsb_key = {key}");
        let update = format!(
            "update usertable set field{field} = '{txn_number:0100}' where ycsb_key = {key}"
        );
        let kind = if client.percent_chance(primary_percent) { primary_op } else { secondary_op };
        client.start_txn_accounting(kind);
        match kind {
            "read" => drop(client.query_scalar(&read)?),
            "update" => client.run(&update)?,
            "scan" => client.run(&format!(
                "select * from usertable where ycsb_key >= {key} order by 1 limit {scan_length}"
            ))?,
            "insert" => {
                records += 1;
                client.run(&format!("insert into usertable values ({records}, {fields})"))?;
            }
            // Read-modify-write.
            _ => {
                client.query_scalar(&format!("begin; {read} for update"))?;
                client.run(&format!("{update}; commit"))?;
            }
        }
    }
    // EXCEPT yields no rows if the table has the expected number of records.
    client.expect_no_rows(&format!("select count(*) from usertable except select {records}"))
}
