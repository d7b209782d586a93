//! TPC-C's five transactions (clauses 2.4 to 2.8) in the standard mix. Warehouses are assigned to
//! shards round-robin.
//!
//! Variables follow the specification's column prefixes: `w`, `d`, `c` and `o` are warehouse,
//! district, customer and order IDs; `c_w` and `c_d` are the customer's warehouse and district.
//! `args.scale` is the number of warehouses. `args.remote_lines` and `args.remote_payments` are the
//! percentages of order lines and payments that involve another warehouse. `query_scalar` returns
//! the first value of a result, and fails if there is none.
//!
//! The database has 1 % of the specification's items, customers and orders, so each district starts
//! with 30 orders.

use super::{Client, WorkloadArgs, WorkloadError, WorkloadResult};

const ITEMS: u64 = 1_000;
const CUSTOMERS_PER_DISTRICT: u64 = 30;

/// Queries for rows that violate consistency conditions 1 to 5, 8 and 12 of clause 3.3.2, and for
/// stock that does not match the orders placed by the run (those with IDs above 30).
const CONSISTENCY_CHECKS: [&str; 8] = [
    "select w_id from warehouse where w_ytd <> (select sum(d_ytd) from district where d_w_id = w_id)",
    "select d_id from district where d_next_o_id - 1 <> (select max(o_id) from orders where o_w_id = d_w_id and o_d_id = d_id)",
    "select no_d_id from new_order group by no_w_id, no_d_id having max(no_o_id) - min(no_o_id) + 1 <> count(*)",
    "select o_w_id, o_d_id, sum(o_ol_cnt) from orders group by 1, 2 \
    except select ol_w_id, ol_d_id, count(*) from order_line group by 1, 2",
    "select o_id from orders left join new_order on no_w_id = o_w_id and no_d_id = o_d_id and no_o_id = o_id \
    where (o_carrier_id is null) = (no_o_id is null)",
    "select w_id from warehouse where w_ytd <> (select sum(h_amount) from history where h_w_id = w_id)",
    "select c_w_id, c_d_id, c_id, c_balance + c_ytd_payment from customer \
    except select o_w_id, o_d_id, o_c_id, sum(case when ol_delivery_d is null then 0 else ol_amount end) \
    from orders join order_line on ol_w_id = o_w_id and ol_d_id = o_d_id and ol_o_id = o_id group by 1, 2, 3",
    "select s_w_id, s_i_id, s_ytd from stock where s_ytd > 0 \
    except select ol_supply_w_id, ol_i_id, sum(ol_quantity) from order_line where ol_o_id > 30 group by 1, 2",
];

/// The emulated terminal that submits a transaction.
struct Terminal<'w> {
    args: &'w WorkloadArgs,
    /// Home warehouse ID.
    w: u64,
    /// District ID.
    d: u64,
    /// The current time, as an SQL expression.
    now: String,
}

pub(super) fn run(client: &mut Client<'_>, args: &WorkloadArgs) -> WorkloadResult {
    let range_split_points: Vec<String> = (2..=args.scale + 1).map(|it| it.to_string()).collect();
    let tables = include_str!("tpcc.sql").replace(":bounds", &range_split_points.join(", "));
    client.run(&tables.replace(":warehouses", &args.scale.to_string()))?;
    for second in 0..args.transactions {
        // The transactions are stamped one second apart.
        let now = format!("timestamptz '2024-01-02' + interval '{second} seconds'");
        let terminal = Terminal {
            args,
            w: client.rng.between(1, args.scale),
            d: client.rng.between(1, 10),
            now,
        };
        let (kind, body): (_, fn(&mut Client<'_>, &Terminal<'_>) -> WorkloadResult) =
            match client.rng.below(100) {
                0..45 => ("new-order", new_order),
                45..88 => ("payment", payment),
                88..92 => ("order-status", order_status),
                92..96 => ("delivery", delivery),
                _ => ("stock-level", stock_level),
            };
        // `start_txn_accounting` only attributes the following costs to this transaction type.
        client.start_txn_accounting(kind);
        client.run("begin")?;
        body(client, &terminal)?;
    }
    CONSISTENCY_CHECKS.iter().try_for_each(|sql| client.expect_no_rows(sql))
}

/// TPC-C's non-uniform random function NURand (clause 2.1.6) over `1..=max`.
/// `mask` is the specification's constant A, which callers scale down along with the tables.
fn nurand(client: &mut Client<'_>, mask: u64, max: u64) -> u64 {
    (client.rng.between(0, mask) | client.rng.between(1, max)) % max + 1
}

/// A remote warehouse with probability `percent`, otherwise the home warehouse.
fn pick_warehouse(client: &mut Client<'_>, terminal: &Terminal<'_>, percent: u64) -> u64 {
    let warehouses = terminal.args.scale;
    if warehouses > 1 && client.percent_chance(percent) {
        (terminal.w + client.rng.below(warehouses - 1)) % warehouses + 1
    } else {
        terminal.w
    }
}

/// Selects a customer by ID (40 %) or as the median match of a last name (clause 2.5.2.2).
fn pick_customer(client: &mut Client<'_>, w: u64, d: u64) -> Result<String, WorkloadError> {
    if client.percent_chance(40) {
        return Ok(nurand(client, 7, CUSTOMERS_PER_DISTRICT).to_string());
    }
    // The last names are `last 0` to `last 9`.
    let last_name = nurand(client, 3, 10) - 1;
    let matches = client.query(&format!(
        "select c_id from customer where c_w_id = {w} and c_d_id = {d} and c_last = 'last {last_name}' order by c_first"
    ))?;
    matches
        .get(matches.len().saturating_sub(1) / 2)
        .map(|it| it.concat())
        .ok_or(WorkloadError::NoCustomer)
}

fn new_order(client: &mut Client<'_>, terminal: &Terminal<'_>) -> WorkloadResult {
    let Terminal { args, w, d, now } = terminal;
    let (c, line_count) = (nurand(client, 7, CUSTOMERS_PER_DISTRICT), client.rng.between(5, 15));
    let suppliers: Vec<u64> =
        (0..line_count).map(|_| pick_warehouse(client, terminal, args.remote_lines)).collect();
    let all_local = u8::from(suppliers.iter().all(|it| it == w));
    client.query_scalar(&format!(
        "select c_discount, c_last, c_credit, w_tax from customer, warehouse \
        where w_id = {w} and c_w_id = w_id and c_d_id = {d} and c_id = {c}"
    ))?;
    let o = client.query_scalar(&format!(
        "update district set d_next_o_id = d_next_o_id + 1 where d_w_id = {w} and d_id = {d} returning d_next_o_id - 1, d_tax"
    ))?;
    client.run(&format!(
        "insert into orders values ({w}, {d}, {o}, {c}, {now}, null, {line_count}, {all_local})"
    ))?;
    client.run(&format!("insert into new_order values ({w}, {d}, {o})"))?;
    for (line, supplier) in (1..).zip(suppliers) {
        // One order in a hundred ends with an item that does not exist.
        let item = if line == line_count && client.percent_chance(1) {
            0
        } else {
            nurand(client, 63, ITEMS)
        };
        let found = client
            .query(&format!("select i_price, i_name, i_data from item where i_id = {item}"))?;
        let Some(price) = found.first().map(|it| &it[0]) else { return client.run("rollback") };
        let (quantity, remote) = (client.rng.between(1, 10), u8::from(supplier != *w));
        let district_info = client.query_scalar(&format!(
            "update stock set s_quantity = s_quantity - {quantity} + case when s_quantity >= {quantity} + 10 then 0 else 91 end, \
            s_ytd = s_ytd + {quantity}, s_order_cnt = s_order_cnt + 1, s_remote_cnt = s_remote_cnt + {remote} \
            where s_w_id = {supplier} and s_i_id = {item} returning s_dist_{d:02}, s_quantity, s_data"
        ))?;
        client.run(&format!(
            "insert into order_line values ({w}, {d}, {o}, {line}, {item}, {supplier}, null, {quantity}, {quantity} * {price}, '{district_info}')"
        ))?;
    }
    client.run("commit")
}

fn payment(client: &mut Client<'_>, terminal: &Terminal<'_>) -> WorkloadResult {
    let Terminal { args, w, d, now } = terminal;
    let cents = client.rng.between(100, 500_000);
    let amount = format!("{}.{:02}", cents / 100, cents % 100);
    let warehouse_name = client.query_scalar(&format!(
        "update warehouse set w_ytd = w_ytd + {amount} where w_id = {w} returning w_name"
    ))?;
    let district_name = client.query_scalar(&format!(
        "update district set d_ytd = d_ytd + {amount} where d_w_id = {w} and d_id = {d} returning d_name"
    ))?;
    let c_w = pick_warehouse(client, terminal, args.remote_payments);
    let c_d = if c_w == *w { *d } else { client.rng.between(1, 10) };
    let c = pick_customer(client, c_w, c_d)?;
    client.query_scalar(&format!(
        "update customer set c_balance = c_balance - {amount}, c_ytd_payment = c_ytd_payment + {amount}, \
        c_payment_cnt = c_payment_cnt + 1, \
        c_data = case c_credit when 'BC' then substr('{c} {c_d} {c_w} {d} {w} {amount} ' || c_data, 1, 500) else c_data end \
        where c_w_id = {c_w} and c_d_id = {c_d} and c_id = {c} returning c_balance, c_data"
    ))?;
    client.run(&format!("insert into history values ({w}, {d}, {c_w}, {c_d}, {c}, {now}, {amount}, '{warehouse_name}    {district_name}')"))?;
    client.run("commit")
}

fn order_status(client: &mut Client<'_>, &Terminal { w, d, .. }: &Terminal<'_>) -> WorkloadResult {
    let c = pick_customer(client, w, d)?;
    client.query_scalar(&format!("select c_balance, c_first, c_last from customer where c_w_id = {w} and c_d_id = {d} and c_id = {c}"))?;
    let o = client.query_scalar(&format!(
        "select o_id, o_entry_d, o_carrier_id from orders where o_w_id = {w} and o_d_id = {d} and o_c_id = {c} \
        order by o_id desc limit 1"
    ))?;
    client.query_scalar(&format!(
        "select ol_i_id, ol_supply_w_id, ol_quantity, ol_amount, ol_delivery_d from order_line \
        where ol_w_id = {w} and ol_d_id = {d} and ol_o_id = {o} order by ol_number"
    ))?;
    client.run("commit")
}

fn delivery(client: &mut Client<'_>, Terminal { w, now, .. }: &Terminal<'_>) -> WorkloadResult {
    let carrier = client.rng.between(1, 10);
    for d in 1..=10 {
        let undelivered = format!("from new_order where no_w_id = {w} and no_d_id = {d}");
        let oldest = client
            .query(&format!("select no_o_id {undelivered} order by no_o_id limit 1 for update"))?;
        let Some(o) = oldest.first().map(|it| &it[0]) else { continue };
        client.run(&format!("delete {undelivered} and no_o_id = {o}"))?;
        let c = client.query_scalar(&format!(
            "update orders set o_carrier_id = {carrier} where o_w_id = {w} and o_d_id = {d} and o_id = {o} returning o_c_id"
        ))?;
        let line_filter = format!("where ol_w_id = {w} and ol_d_id = {d} and ol_o_id = {o}");
        client.run(&format!("update order_line set ol_delivery_d = {now} {line_filter}"))?;
        client.run(&format!(
            "update customer set c_balance = c_balance + (select sum(ol_amount) from order_line {line_filter}), \
            c_delivery_cnt = c_delivery_cnt + 1 where c_w_id = {w} and c_d_id = {d} and c_id = {c}"
        ))?;
    }
    client.run("commit")
}

fn stock_level(client: &mut Client<'_>, Terminal { w, d, .. }: &Terminal<'_>) -> WorkloadResult {
    let next_order = client.query_scalar(&format!(
        "select d_next_o_id from district where d_w_id = {w} and d_id = {d}"
    ))?;
    let threshold = client.rng.between(10, 20);
    client.query_scalar(&format!(
        "select count(distinct s_i_id) from order_line join stock on s_w_id = ol_w_id and s_i_id = ol_i_id \
        where ol_w_id = {w} and ol_d_id = {d} and ol_o_id >= {next_order} - 20 and ol_o_id < {next_order} and s_quantity < {threshold}"
    ))?;
    client.run("commit")
}
