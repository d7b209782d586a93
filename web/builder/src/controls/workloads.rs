//! The controls of the statements that give a cluster work: `load` for initial data, `traffic` for
//! key-value requests and `workload` for SQL. Each table follows the conventions of `Control` in
//! the parent module.

use shardlab_base::text::token::TokenKind;

use super::{Control, NamedValue, Words, amount, choice, count};
use crate::field::Field::{After, First, Mix, Phrase, Rate};
use crate::hot_key;
use crate::statement::Statement;

const RATE: Control = amount("Requests", Rate, "5/s 10/s 20/s 50/s 100/s 200/s");
const CLIENTS: Control = count("Clients", &["client"], "1 2 4 8 16 32 64 128");
const NO_HOT_KEY: NamedValue = NamedValue { text: hot_key::NONE, label: "None" };
/// The other choices depend on the key, so `hot_key::complete` adds them.
const HOT_KEY: Control =
    choice(hot_key::LABEL, Phrase(&["hot-key", "no"]), &[NO_HOT_KEY]).with_default(hot_key::NONE);

pub(super) const DATA: &[Control] = &[
    count("Keys", &["key"], "100 300 1000 3000 10000")
        .only_if(|statement| statement.has_any(&["keys"])),
    amount("Value size", After("values"), "10B 100B 500B 1kB").with_default("100B"),
];

pub(super) const TRAFFIC: &[Control] = &[
    RATE.with_default("100/s").only_if(|statement| !statement.has_any(&["closed"])),
    CLIENTS.with_default("10"),
    choice(
        "Operations",
        Mix,
        &[
            NamedValue { text: "100% get", label: "Only reads" },
            NamedValue { text: "80% get 20% put", label: "80 % reads" },
            NamedValue { text: "50% get 50% put", label: "50 % reads" },
            NamedValue { text: "100% put", label: "Only writes" },
        ],
    )
    .with_default("80% get 20% put"),
    choice(
        "Key popularity",
        Phrase(&["keys"]),
        &[
            NamedValue { text: "keys uniform", label: "Uniform" },
            NamedValue { text: "keys zipf 1.0", label: "Skewed (Zipf)" },
            NamedValue { text: "keys hot 1% 90%", label: "A few hot keys" },
            NamedValue { text: "keys sequential", label: "Sequential" },
        ],
    )
    .with_default("keys uniform")
    .only_if(|statement| {
        Phrase(&["keys"]).read(statement).is_some() || !statement.has_any(&["ycsb"])
    }),
    HOT_KEY,
];

pub(crate) const WORKLOADS: &[NamedValue] = &[
    NamedValue { text: "bank", label: "Bank transfers" },
    NamedValue { text: "ycsb-b", label: "95 % reads (YCSB B)" },
    NamedValue { text: "ycsb-a", label: "50 % reads (YCSB A)" },
    NamedValue { text: "ycsb-e", label: "Scans (YCSB E)" },
    NamedValue { text: "tpcc", label: "Orders (TPC-C)" },
];

pub(super) const SQL: &[Control] = &[
    choice("Workload", First, WORKLOADS)
        // A workload that is written as quoted SQL has no name to choose.
        .only_if(|statement| statement.body().iter().all(|token| token.kind != TokenKind::Quoted))
        .removing_options(options_of_other_workloads),
    count("Accounts", &["account"], "10 100 1000 5000")
        .with_default("100")
        .only_if(|statement| statement.has_any(&["bank"])),
    count("Rows", &["record"], "100 1000 5000 10000")
        .with_default("1000")
        .only_if(|statement| statement.body().iter().any(|token| token.raw.starts_with("ycsb"))),
    count("Warehouses", &["warehouse"], "1 2 4 8")
        .with_default("4")
        .only_if(|statement| statement.has_any(&["tpcc"])),
    RATE.removing_options(|_| &["closed"]),
    CLIENTS,
    choice(
        "Key popularity",
        Phrase(&["keys"]),
        &[
            NamedValue { text: "keys uniform", label: "Uniform" },
            NamedValue { text: "keys zipf 1.0", label: "Skewed (Zipf)" },
        ],
    )
    .only_if(has_fixed_keys),
    HOT_KEY.only_if(has_fixed_keys),
];

/// Whether the workload draws its keys from a fixed range, rather than following the newest ones.
fn has_fixed_keys(statement: &Statement<'_>) -> bool {
    statement.has_any(&["bank", "smallbank", "tpcc"])
        || statement.has_any(&["ycsb-a", "ycsb-b", "ycsb-c", "ycsb-e", "ycsb-f"])
}

/// The words of the options to remove when the user switches to `workload`.
fn options_of_other_workloads(workload: &str) -> Words {
    match workload {
        "tpcc" => &["account", "accounts", "record", "records", "list", "lists", "check"],
        "bank" => &[
            "record",
            "records",
            "list",
            "lists",
            "warehouse",
            "warehouses",
            "remote-lines",
            "remote-payments",
        ],
        _ => &[
            "account",
            "accounts",
            "list",
            "lists",
            "warehouse",
            "warehouses",
            "remote-lines",
            "remote-payments",
        ],
    }
}
