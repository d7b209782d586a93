//! TPC-C's five transactions (clauses 2.4 to 2.8) in the standard mix, without think times.
//!
//! TPC-C models a wholesaler. Each warehouse has ten districts, whose customers place orders, pay
//! and receive deliveries. `tpcc_tables` shards the rows by warehouse, so a transaction stays on
//! one shard unless an order line or a payment involves a *remote* warehouse.
//!
//! READ COMMITTED is enough, because a writer computes each new value in the statement that locks
//! the row. For example, New-Order takes its order number from `UPDATE … RETURNING`, so two orders
//! cannot get the same one. Unlike in the specification, an order's items are distinct, and an
//! invalid item is detected before the first write.
//!
//! Variables follow the specification's column prefixes: `w`, `d`, `c` and `o` are warehouse,
//! district, customer and order IDs. Each function is replayed until it has the results of all its
//! statements (see `script`).

use super::tpcc_tables::{
    CUSTOMERS_PER_DISTRICT, DELIVERIES, DISTRICTS, ITEMS, LAST_NAMES, ORDER_LINES, ORDERS, PAYMENTS,
};
use super::{MixEntry, other_than};
use crate::script::{Interrupt, Row, Script, Step, first_row, integer, join, text, wrong};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{format, vec::Vec};
use core::fmt::{Display, from_fn};
use shardlab_sql::Value;

/// The kinds of request and their weights.
pub(super) const MIX: &[MixEntry] = &[
    MixEntry { kind: "new-order", weight: 45 },
    MixEntry { kind: "payment", weight: 43 },
    MixEntry { kind: "order-status", weight: 4 },
    MixEntry { kind: "delivery", weight: 4 },
    MixEntry { kind: "stock-level", weight: 4 },
];
/// A delivery rolls back after losing the oldest orders to this many concurrent deliveries.
const MAX_DELIVERY_RACES: u32 = 16;
/// Real items are numbered from 1.
const INVALID_ITEM: u64 = 0;

// The constants A of `nurand`. The specification's 8191, 1023 and 255 are scaled to the tables.
const ITEM_MASK: u64 = 63;
const CUSTOMER_MASK: u64 = 3;
const LAST_NAME_MASK: u64 = 1;

/// The size of a TPC-C workload, and how much of it crosses warehouses and hence shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Tpcc {
    pub warehouses: u64,
    /// Share of order lines supplied by another warehouse, in millionths.
    pub remote_lines: u32,
    /// Share of payments by a customer of another warehouse, in millionths.
    pub remote_payments: u32,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct OrderLine {
    supplier: u64,
    item: u64,
    quantity: u64,
}

/// An order or customer ID for each of some districts.
type IdsByDistrict = BTreeMap<u64, u64>;

impl Tpcc {
    pub(super) fn run(&self, txn: &mut Script<'_>, clients: u64, chosen: Option<u64>) -> Step {
        let w = chosen.unwrap_or_else(|| self.home_warehouse(txn, clients));
        let d = txn.rng.between(1, DISTRICTS);
        match &*txn.request.kind {
            "new-order" => self.new_order(txn, w, d),
            "payment" => self.payment(txn, w, d),
            "order-status" => order_status(txn, w, d),
            "delivery" => delivery(txn, w),
            "stock-level" => stock_level(txn, w, d),
            kind => unreachable!("`{kind}` is not in the mix"),
        }?;
        txn.commit()
    }

    /// Clients are bound to warehouses round-robin. If there are too few clients, each serves
    /// several and picks one at random. For example, with 3 clients and 8 warehouses, client 2
    /// serves warehouses 2, 5 and 8.
    fn home_warehouse(&self, txn: &mut Script<'_>, clients: u64) -> u64 {
        // Clients and warehouses are numbered from 1, but indexes from 0.
        let first_index = u64::from(txn.request.client - 1) % self.warehouses;
        let served_count = (self.warehouses - first_index).div_ceil(clients);
        first_index + clients * txn.rng.below(served_count) + 1
    }

    /// Another warehouse with the probability `remote_share`, in millionths, and otherwise `home`.
    fn pick_warehouse(&self, txn: &mut Script<'_>, home: u64, remote_share: u32) -> u64 {
        if txn.rng.bernoulli(remote_share) {
            other_than(&mut txn.rng, home, self.warehouses)
        } else {
            home
        }
    }

    /// Draws the 5 to 15 lines of an order, and returns them in lock order.
    fn draw_lines(&self, txn: &mut Script<'_>, w: u64) -> Vec<OrderLine> {
        let count = txn.rng.between(5, 15) as usize;
        // One order in a hundred has an item that does not exist.
        let mut items = BTreeSet::new();
        if txn.bernoulli_percent(1) {
            items.insert(INVALID_ITEM);
        }
        while items.len() < count {
            items.insert(nurand(txn, ITEM_MASK, ITEMS));
        }
        let line = |item| OrderLine {
            supplier: self.pick_warehouse(txn, w, self.remote_lines),
            item,
            quantity: txn.rng.between(1, 10),
        };
        let mut lines: Vec<_> = items.into_iter().map(line).collect();
        lines.sort_unstable();
        lines
    }

    /// New-Order (clause 2.4): takes the district's next order number, and reserves the stock.
    fn new_order(&self, txn: &mut Script<'_>, w: u64, d: u64) -> Step {
        txn.begin()?;
        let c = nurand(txn, CUSTOMER_MASK, CUSTOMERS_PER_DISTRICT);
        let lines = self.draw_lines(txn, w);
        let prices = read_prices(txn, w, d, c, &lines)?;
        let district = txn.query_row(format_args!(
            "update district set d_next_o_id = d_next_o_id + 1 where d_w_id = {w} and d_id = {d} \
             returning d_next_o_id - 1, d_tax"
        ))?;
        let o: u64 = integer(district, 0)?;
        let count = lines.len();
        let all_local = u8::from(lines.iter().all(|line| line.supplier == w));
        txn.query(format_args!(
            "insert into orders values ({w}, {d}, {o}, {c}, now(), null, {count}, {all_local})"
        ))?;
        txn.query(format_args!("insert into new_order values ({w}, {d}, {o})"))?;
        let mut stock = Vec::new();
        for lines in lines.chunk_by(|left, right| left.supplier == right.supplier) {
            stock.extend_from_slice(update_stock(txn, w, d, lines)?);
        }
        let stock = &stock;
        let values = (1..).zip(&lines).map(|(number, OrderLine { supplier, item, quantity })| {
            // An order's items are distinct, so each has one row in either result.
            let (price, info) =
                (join(values_for(prices, *item), ""), join(values_for(stock, *item), ""));
            from_fn(move |sql| {
                write!(sql, "({w}, {d}, {o}, {number}, {item}, {supplier}, null, {quantity}, ")?;
                write!(sql, "{quantity} * {price}, '{info}')")
            })
        });
        txn.query(format_args!("insert into order_line values {}", join(values, ", ")))?;
        txn.add_to_total(ORDERS, 1);
        txn.add_to_total(ORDER_LINES, count as i64);
        Ok(())
    }

    /// Payment (clause 2.5). It updates the most contended row, the warehouse, last, to hold its
    /// lock briefly.
    fn payment(&self, txn: &mut Script<'_>, w: u64, d: u64) -> Step {
        txn.begin()?;
        let id = txn.id;
        let cents = txn.rng.between(100, 500_000);
        let amount = format!("{}.{:02}", cents / 100, cents % 100);
        let c_w = self.pick_warehouse(txn, w, self.remote_payments);
        let c_d = if c_w == w { d } else { txn.rng.between(1, DISTRICTS) };
        let c = pick_customer(txn, c_w, c_d)?;
        txn.query(format_args!(
            "insert into history values ({w}, {d}, {c_w}, {c_d}, {c}, now(), {amount}, \
             'w{w}    d{d}', {id})"
        ))?;
        txn.query_row(format_args!(
            "update customer set c_balance = c_balance - {amount}, \
             c_ytd_payment = c_ytd_payment + {amount}, c_payment_cnt = c_payment_cnt + 1, \
             c_data = case c_credit when 'BC' \
             then substr('{c} {c_d} {c_w} {d} {w} {amount} ' || c_data, 1, 500) else c_data end \
             where c_w_id = {c_w} and c_d_id = {c_d} and c_id = {c} returning c_balance, c_data"
        ))?;
        txn.query_row(format_args!(
            "update district set d_ytd = d_ytd + {amount} where d_w_id = {w} and d_id = {d} \
             returning d_name"
        ))?;
        txn.query_row(format_args!(
            "update warehouse set w_ytd = w_ytd + {amount} where w_id = {w} returning w_name"
        ))?;
        txn.add_to_total(PAYMENTS, 1);
        Ok(())
    }
}

/// The non-uniform random function of clause 2.1.6 over `1..=max`. `mask` is the specification's
/// constant A. Setting random bits with it makes some values much more likely than others.
fn nurand(txn: &mut Script<'_>, mask: u64, max: u64) -> u64 {
    (txn.rng.between(0, mask) | txn.rng.between(1, max)) % max + 1
}

/// The second column of the rows whose first column is `id`.
fn values_for(rows: &[Row], id: u64) -> impl Iterator<Item = impl Display> + Clone {
    let has_id = move |row: &&Row| match row.first() {
        Some(Value::Integer(first)) => *first as u64 == id,
        _ => false,
    };
    rows.iter().filter(has_id).map(|row| {
        from_fn(move |sql| match row.get(1) {
            Some(Value::Text(text)) => sql.write_str(text),
            Some(Value::Numeric(number)) => number.fmt(sql),
            _ => sql.write_str(&text(row, 1)),
        })
    })
}

/// Selects a customer by ID (40 %) or as the median match of a last name (clause 2.5.2.2).
fn pick_customer(txn: &mut Script<'_>, w: u64, d: u64) -> Step<u64> {
    if txn.bernoulli_percent(40) {
        return Ok(nurand(txn, CUSTOMER_MASK, CUSTOMERS_PER_DISTRICT));
    }
    let name = nurand(txn, LAST_NAME_MASK, LAST_NAMES) - 1;
    let matches = txn.query(format_args!(
        "select c_id from customer where c_w_id = {w} and c_d_id = {d} and c_last = 'last {name}' \
         order by c_first"
    ))?;
    let median = matches.len().saturating_sub(1) / 2;
    integer(first_row(&matches[median..])?, 0)
}

/// Reads the ID and price of each item for customer `c`, and rolls back if one does not exist.
fn read_prices<'a>(
    txn: &mut Script<'a>,
    w: u64,
    d: u64,
    c: u64,
    lines: &[OrderLine],
) -> Step<&'a [Row]> {
    let items = join(lines.iter().map(|line| line.item), ", ");
    let valid = lines.iter().filter(|line| line.item != INVALID_ITEM).count();
    let rows = txn.query_exactly(
        valid,
        format_args!(
            "select i_id, i_price, i_name, c_discount, c_last, c_credit, w_tax \
             from customer, warehouse, item where w_id = {w} and c_w_id = w_id and c_d_id = {d} \
             and c_id = {c} and i_id in ({items})"
        ),
    )?;
    if valid < lines.len() { Err(Interrupt::Rollback) } else { Ok(rows) }
}

/// The branches of a CASE that maps the first number of each pair to the second.
fn cases(pairs: impl Iterator<Item = (u64, u64)> + Clone) -> impl Display {
    join(pairs.map(|(key, value)| from_fn(move |sql| write!(sql, "when {key} then {value}"))), " ")
}

/// Updates the stock for lines with the same supplier.
fn update_stock<'a>(txn: &mut Script<'a>, w: u64, d: u64, lines: &[OrderLine]) -> Step<&'a [Row]> {
    let supplier = lines[0].supplier;
    let items = join(lines.iter().map(|line| line.item), ", ");
    let cases = cases(lines.iter().map(|line| (line.item, line.quantity)));
    let remote = u8::from(supplier != w);
    // A quantity that would fall below 10 is restocked by 91, so it stays within 10 to 100. That is
    // `(quantity - ordered - 10) % 91 + 10`, with 91 added first to keep the dividend positive.
    txn.query_exactly(
        lines.len(),
        format_args!(
            "update stock set s_quantity = (s_quantity + 81 - case s_i_id {cases} end) % 91 + 10, \
             s_ytd = s_ytd + case s_i_id {cases} end, s_order_cnt = s_order_cnt + 1, \
             s_remote_cnt = s_remote_cnt + {remote} where s_w_id = {supplier} \
             and s_i_id in ({items}) returning s_i_id, s_dist_{d:02}, s_quantity"
        ),
    )
}

/// Order-Status (clause 2.6): reads a customer's latest order.
fn order_status(txn: &mut Script<'_>, w: u64, d: u64) -> Step {
    txn.begin_snapshot()?;
    let c = pick_customer(txn, w, d)?;
    let order = txn.query_row(format_args!(
        "select o_id, o_ol_cnt, o_carrier_id, c_balance, c_first, c_last from customer \
         join orders on o_w_id = c_w_id and o_d_id = c_d_id and o_c_id = c_id \
         where c_w_id = {w} and c_d_id = {d} and c_id = {c} order by o_id desc limit 1"
    ))?;
    let o: u64 = integer(order, 0)?;
    let sql = format!(
        "select ol_i_id, ol_supply_w_id, ol_quantity, ol_amount from order_line \
         where ol_w_id = {w} and ol_d_id = {d} and ol_o_id = {o} order by ol_number"
    );
    txn.query_exactly(integer(order, 1)?, sql).map(drop)
}

fn ids_by_district(rows: &[Row]) -> Step<IdsByDistrict> {
    rows.iter().map(|row| Ok((integer(row, 0)?, integer(row, 1)?))).collect()
}

/// A predicate for the rows of warehouse `w` whose `column` has the ID that `ids` gives for their
/// district. `prefix` is the table's column prefix. For example, order 11 of district 1 and order
/// 14 of district 2 become `o_id = case o_d_id when 1 then 11 when 2 then 14 end`.
fn key_filter(prefix: &str, column: &str, w: u64, ids: &IdsByDistrict) -> impl Display {
    from_fn(move |sql| {
        let values = join(BTreeSet::from_iter(ids.values()), ", ");
        let cases = cases(ids.iter().map(|(district, id)| (*district, *id)));
        // The redundant IN list selects the `_by_number` indexes, so that the cost does not grow with
        // the table.
        write!(sql, "{prefix}_w_id = {w} and {column} in ({values}) ")?;
        write!(sql, "and {column} = case {prefix}_d_id {cases} end")
    })
}

/// Removes each district's oldest order from `new_order`. If a concurrent delivery has removed all
/// of them first, it tries the next oldest.
fn claim_oldest_orders(txn: &mut Script<'_>, w: u64) -> Step<IdsByDistrict> {
    for _ in 0..MAX_DELIVERY_RACES {
        let sql =
            format!("select no_d_id, min(no_o_id) from new_order where no_w_id = {w} group by 1");
        let oldest = ids_by_district(txn.query(sql)?)?;
        if oldest.is_empty() {
            return Ok(oldest);
        }
        let filter = key_filter("no", "no_o_id", w, &oldest);
        let claimed = txn.query(format_args!(
            "delete from new_order where {filter} returning no_d_id, no_o_id"
        ))?;
        if !claimed.is_empty() {
            return ids_by_district(claimed);
        }
    }
    Err(Interrupt::Rollback)
}

/// Delivery (clause 2.7): delivers each district's oldest order, and charges its customer.
fn delivery(txn: &mut Script<'_>, w: u64) -> Step {
    txn.begin()?;
    let carrier = txn.rng.between(1, 10);
    let orders = claim_oldest_orders(txn, w)?;
    if orders.is_empty() {
        return Ok(());
    }
    let filter = key_filter("o", "o_id", w, &orders);
    let sql = format!(
        "update orders set o_carrier_id = {carrier} where {filter} returning o_d_id, o_c_id"
    );
    let customers = ids_by_district(txn.query_exactly(orders.len(), sql)?)?;
    let filter = key_filter("ol", "ol_o_id", w, &orders);
    let lines = txn.query(format_args!(
        "update order_line set ol_delivery_d = now() where {filter} returning ol_d_id, ol_amount"
    ))?;
    if let Some(d) = orders.keys().find(|d| values_for(lines, **d).next().is_none()) {
        return wrong(format!("an order of warehouse {w}, district {d} has no lines"));
    }
    let case =
        |d| from_fn(move |sql| write!(sql, "when {d} then {}", join(values_for(lines, d), " + ")));
    let cases = join(orders.keys().copied().map(case), " ");
    let filter = key_filter("c", "c_id", w, &customers);
    txn.query(format_args!(
        "update customer set c_balance = c_balance + case c_d_id {cases} end, \
         c_delivery_cnt = c_delivery_cnt + 1 where {filter}"
    ))?;
    txn.add_to_total(DELIVERIES, orders.len() as i64);
    Ok(())
}

/// Stock-Level (clause 2.8): counts the scarce items among the district's last 20 orders.
fn stock_level(txn: &mut Script<'_>, w: u64, d: u64) -> Step {
    txn.begin()?;
    let sql = format!("select d_next_o_id from district where d_w_id = {w} and d_id = {d}");
    let next: u64 = integer(txn.query_row(sql)?, 0)?;
    let first = next.saturating_sub(20);
    let threshold = txn.rng.between(10, 20);
    txn.query_row(format_args!(
        "select count(distinct s_i_id) from order_line \
         join stock on s_w_id = ol_w_id and s_i_id = ol_i_id where ol_w_id = {w} and ol_d_id = {d} \
         and ol_o_id >= {first} and ol_o_id < {next} and s_quantity < {threshold}"
    ))
    .map(drop)
}
