//! SmallBank (Alomari et al., 2008), with H-Store's SendPayment transaction and transaction mix.

use super::{Client, WorkloadArgs, WorkloadError, WorkloadResult};

/// In cents.
const INITIAL_BALANCE: i64 = 10_000;
const OVERDRAFT_PENALTY: i64 = 100;

fn balance(client: &mut Client<'_>, table: &str, id: &str) -> Result<i64, WorkloadError> {
    let value = client.query_scalar(&format!("select bal from {table} where custid = {id}"))?;
    value.parse().map_err(|source| WorkloadError::InvalidBalance { value, source })
}

fn add_to_balance(client: &mut Client<'_>, table: &str, id: &str, amount: i64) -> WorkloadResult {
    client.run(&format!("update {table} set bal = bal + {amount} where custid = {id}"))
}

/// Looks up a random customer's ID by name. 90 % of lookups go to a hotspot of 100 customers.
fn random_customer(client: &mut Client<'_>, customers: u64) -> Result<String, WorkloadError> {
    let max_customer = if client.percent_chance(90) { 100 } else { customers };
    let number = client.rng.between(1, max_customer);
    client.query_scalar(&format!("select custid from accounts where name = 'c{number}'"))
}

/// Returns the change in the bank's total balance, or `None` on insufficient funds.
fn transact(
    client: &mut Client<'_>,
    kind: &str,
    customers: u64,
) -> Result<Option<i64>, WorkloadError> {
    let (id, amount) = (&random_customer(client, customers)?, client.rng.between(1, 2_000) as i64);
    let read_balances = |client: &mut Client<'_>| {
        Ok::<_, WorkloadError>((balance(client, "savings", id)?, balance(client, "checking", id)?))
    };
    let (table, amount) = match kind {
        "balance" => return read_balances(client).map(|_| Some(0)),
        "deposit-checking" => ("checking", amount),
        // Shift the amount down by 1,000, so that about half of these are withdrawals.
        "transact-savings" if balance(client, "savings", id)? + amount >= 1_000 => {
            ("savings", amount - 1_000)
        }
        "write-check" => {
            let (savings, checking) = read_balances(client)?;
            ("checking", -amount - if savings + checking < amount { OVERDRAFT_PENALTY } else { 0 })
        }
        "amalgamate" => {
            let (recipient, (savings, checking)) =
                (random_customer(client, customers)?, read_balances(client)?);
            add_to_balance(client, "savings", id, -savings)?;
            add_to_balance(client, "checking", id, -checking)?;
            return add_to_balance(client, "checking", &recipient, savings + checking)
                .map(|()| Some(0));
        }
        "send-payment" if balance(client, "checking", id)? >= amount => {
            let recipient = random_customer(client, customers)?;
            add_to_balance(client, "checking", id, -amount)?;
            return add_to_balance(client, "checking", &recipient, amount).map(|()| Some(0));
        }
        // A `transact-savings` or `send-payment` whose balance check above failed.
        _ => return Ok(None),
    };
    add_to_balance(client, table, id, amount).map(|()| Some(amount))
}

pub(super) fn run(client: &mut Client<'_>, args: &WorkloadArgs) -> WorkloadResult {
    let customers = args.scale * 1_000;
    client.run("create table accounts (name text primary key, custid bigint)")?;
    client.run(&format!(
        "insert into accounts select 'c' || i, i from generate_series(1, {customers}) as i"
    ))?;
    for table in ["savings", "checking"] {
        client.run(&format!("create table {table} (custid bigint primary key, bal bigint)"))?;
        client
            .run(&format!("insert into {table} select custid, {INITIAL_BALANCE} from accounts"))?;
    }
    let mut expected_total = 2 * INITIAL_BALANCE * customers as i64;
    for _ in 0..args.transactions {
        // 15 % each, and the rest are payments.
        let kinds =
            ["amalgamate", "balance", "deposit-checking", "transact-savings", "write-check"];
        let kind =
            kinds.get(client.rng.below(100) as usize / 15).copied().unwrap_or("send-payment");
        client.start_txn_accounting(kind);
        client.run("begin isolation level serializable")?;
        let delta = transact(client, kind, customers)?;
        expected_total += delta.unwrap_or(0);
        client.run(if delta.is_some() { "commit" } else { "rollback" })?;
    }
    // EXCEPT yields no rows if the totals are equal.
    client.expect_no_rows(&format!("select sum(s.bal + c.bal) from savings s join checking c using (custid) except select {expected_total}"))
}
