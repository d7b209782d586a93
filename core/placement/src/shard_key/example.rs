//! Example input for the shard key advisor: a multi-tenant orders table.

use alloc::string::String;
use core::fmt::Write as _;

use shardlab_base::Rng;

const ROWS: u64 = 20_000;
const SHOPS: u64 = 400;
const CUSTOMERS: u64 = 6_000;
const COUNTRIES: [&str; 6] = ["DE", "FR", "IT", "NO", "PL", "SE"];

/// The query mix: the column that each query filters on, and the query's share of the traffic.
pub const QUERIES: &str = "shop_id 60%, order_id 25%, customer_id 10%, created range 5%";

/// The table as CSV. Some shops sell much more than others.
#[must_use]
pub fn table() -> String {
    let mut rng = Rng::derive(0, 1);
    let mut text = String::from("order_id,shop_id,customer_id,country,created\n");
    // Unix time of 2026-01-01.
    let mut created = 1_767_225_600;
    for order in 1..=ROWS {
        // The minimum of several draws gives mild skew without a dominant shop.
        let shop = (0..2 + order % 4).map(|_| rng.below(SHOPS)).min().unwrap_or_default();
        let customer = rng.below(CUSTOMERS);
        // The double modulo makes the last country half as common as the others.
        let country = COUNTRIES[(shop % 11 % 6) as usize];
        created += 1 + rng.below(120);
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{order},shop{shop},{customer},{country},{created}");
    }
    text
}
