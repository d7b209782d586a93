//! TPC-C's tables (clause 1.3) and consistency conditions (clause 3.3.2).
//!
//! TPC-C stores many amounts twice, which lets an audit detect a transaction that was applied only
//! in part. For example, a payment is added both to its warehouse and to its district. If only one
//! of the updates commits, the warehouse no longer equals the sum of its districts. Each condition
//! is a query for the offending rows, often of the form `actual EXCEPT expected`.
//!
//! The tables are scaled down: there are 1,000 items, and a district starts with 10 customers and
//! 10 orders. Values are deterministic and addresses are empty. `history` has a primary key, so
//! that loads can be retried.

use super::{AuditQuery, AuditRound, batches};
use crate::script::join;
use alloc::string::ToString;
use alloc::{format, string::String, vec::Vec};
use shardlab_sql::parse::scanner::Syntax;

pub(super) const ITEMS: u64 = 1_000;
pub(super) const DISTRICTS: u64 = 10;
pub(super) const CUSTOMERS_PER_DISTRICT: u64 = 10;
pub(super) const LAST_NAMES: u64 = 4;
const WAREHOUSES_PER_LOAD: u64 = 8;

// The names of the audited totals.
pub(super) const ORDERS: &str = "new orders";
pub(super) const ORDER_LINES: &str = "stock updates";
pub(super) const PAYMENTS: &str = "payments";
pub(super) const DELIVERIES: &str = "delivered orders";

const LOAD_ITEMS: &str = "insert into item select i, i, 'item ' || i, \
    1 + i * 37 % 9900 / 100.0, 'data' \
    from generate_series(1, 1000) as i where true on conflict do nothing";

/// The statements that create and load the tables, with an equal range of warehouses on each shard.
/// Names such as `:bounds` in the SQL files are placeholders that are filled in here.
pub(super) fn setup(warehouses: u64, shard_count: u64) -> Vec<String> {
    // SHARD BY RANGE needs at least one bound.
    let ranges = shard_count.min(warehouses).max(2);
    // A bound is the first warehouse of a range: 8 warehouses in 4 ranges have bounds 3, 5 and 7.
    let first_warehouse = |range: u64| 1 + (range * warehouses).div_ceil(ranges);
    let bounds = join((1..ranges).map(first_warehouse), ", ");
    let schema = include_str!("tpcc_schema.sql").replace(":bounds", &bounds.to_string());
    let mut setup: Vec<String> = statements(&schema).chain([LOAD_ITEMS]).map(Into::into).collect();
    for series in batches(warehouses, WAREHOUSES_PER_LOAD) {
        // A warehouse's own row is loaded last. Once it exists, deleted rows must not come back.
        let load = include_str!("tpcc_load.sql")
            .replace(":unloaded", "w not in (select w_id from warehouse)")
            .replace(":districts", ":warehouses, generate_series(1, 10) as d")
            .replace(":warehouses", &format!("{series} as w"));
        setup.extend(statements(&load).map(|sql| format!("{sql} on conflict do nothing")));
    }
    setup
}

fn statements(script: &str) -> impl Iterator<Item = &str> {
    Syntax::Postgres.statements(script)
}

/// Each query with the names of the totals that it returns. The subtractions make them zero on
/// fresh tables, where a district's next order is number 11 and each customer has paid once.
const TOTALS: [(&[&str], &str); 3] = [
    (&[ORDERS], "select sum(d_next_o_id - 11) from district"),
    (&[ORDER_LINES], "select sum(s_order_cnt) from stock"),
    (&[PAYMENTS, DELIVERIES], "select sum(c_payment_cnt - 1), sum(c_delivery_cnt) from customer"),
];

/// Each condition's name, and a query for the rows that violate it. `{o}` restricts the table with
/// column prefix `o` to the audited districts.
const CONDITIONS: [(&str, &str); 7] = [
    (
        "TPC-C condition 1 (a warehouse's payments equal its districts')",
        "select w_id, w_ytd from warehouse \
         except select d_w_id, sum(d_ytd) from district group by 1",
    ),
    (
        "TPC-C condition 2 (orders are numbered up to the district's counter)",
        "select d_w_id, d_id, d_next_o_id - 1, d_next_o_id - 1 from district where {d} \
         except select o_w_id, o_d_id, max(o_id), count(*) from orders where {o} group by 1, 2",
    ),
    (
        "TPC-C condition 3 (undelivered orders are consecutive)",
        "select no_w_id, no_d_id from new_order where {no} group by 1, 2 \
         having max(no_o_id) - min(no_o_id) + 1 <> count(*)",
    ),
    (
        "TPC-C condition 4 (orders have all their lines)",
        "select o_w_id, o_d_id, sum(o_ol_cnt) from orders where {o} group by 1, 2 \
         except select ol_w_id, ol_d_id, count(*) from order_line where {ol} group by 1, 2",
    ),
    (
        "TPC-C condition 5 (an order is either new or has a carrier)",
        "select o_w_id, o_d_id, o_id from orders left join new_order \
         on no_w_id = o_w_id and no_d_id = o_d_id and no_o_id = o_id and {no} \
         where {o} and (o_carrier_id is null) = (no_o_id is null)",
    ),
    (
        "TPC-C condition 12 (a customer's balance matches the deliveries and payments)",
        "select c_w_id, c_d_id, c_id, c_balance + c_ytd_payment from customer where {c} \
         except select o_w_id, o_d_id, o_c_id, \
         sum(case when ol_delivery_d is null then 0 else ol_amount end) \
         from orders join order_line on ol_w_id = o_w_id and ol_d_id = o_d_id and ol_o_id = o_id \
         where {o} and {ol} group by 1, 2, 3",
    ),
    (
        "the equality of payments made and received",
        "select sum(c_ytd_payment) from customer except select sum(w_ytd) from warehouse",
    ),
];

/// Conditions that scan the whole of a growing table.
const FINAL_CONDITIONS: [(&str, &str); 2] = [
    (
        "TPC-C condition 8 (a warehouse's payments equal its history)",
        "select w_id, w_ytd from warehouse \
         except select h_w_id, sum(h_amount) from history group by 1",
    ),
    (
        "the equality of stock sold and quantities ordered",
        "select s_w_id, s_i_id, s_ytd from stock where s_ytd > 0 except \
         select ol_supply_w_id, ol_i_id, sum(ol_quantity) from order_line \
         where ol_o_id > 10 group by 1, 2",
    ),
];

/// The district to which a periodic audit is restricted.
#[derive(Clone, Copy)]
struct District {
    warehouse: u64,
    id: u64,
}

/// A periodic audit reads the orders of one district, in rotation. The final one reads everything.
pub(super) fn audit(warehouses: u64, round: AuditRound) -> Vec<AuditQuery> {
    let (district, final_conditions) = match round {
        AuditRound::Periodic(number) => {
            let warehouse = number % warehouses + 1;
            let id = number / warehouses % DISTRICTS + 1;
            (Some(District { warehouse, id }), &[][..])
        }
        AuditRound::Final => (None, &FINAL_CONDITIONS[..]),
    };
    let mut queries = Vec::new();
    for (names, sql) in TOTALS {
        queries.push(AuditQuery::Totals(names, sql.into()));
    }
    for &(name, sql) in CONDITIONS.iter().chain(final_conditions) {
        queries.push(AuditQuery::Violations(name, restrict(sql, district)));
    }
    queries
}

/// Replaces each placeholder such as `{o}` with a filter for `district`, or with `true` for all.
fn restrict(sql: &str, district: Option<District>) -> String {
    let mut sql = String::from(sql);
    for prefix in ["d", "c", "o", "no", "ol"] {
        let filter = match district {
            Some(District { warehouse, id }) if prefix == "d" => {
                format!("d_w_id = {warehouse} and d_id = {id}")
            }
            Some(District { warehouse, id }) => {
                format!("{prefix}_w_id = {warehouse} and {prefix}_d_id = {id}")
            }
            None => "true".into(),
        };
        sql = sql.replace(&format!("{{{prefix}}}"), &filter);
    }
    sql
}
