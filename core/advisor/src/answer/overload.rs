//! Explains why no viable design was found.
//!
//! The search recommends a design that overloads a server only if it has found no other. The report
//! still shows that design, since it is the starting point for a remedy, but must not present it as
//! one to migrate to. The explanation therefore opens the verdict and the runbooks.

use super::{list, percent, understood_calls};
use crate::Advisor;
use crate::search::{LoadShare, Overload};
use alloc::{format, string::String};

/// A paragraph on the best design's overload and the ways out; `None` if that design is viable.
pub(super) fn explanation(advisor: &Advisor) -> Option<String> {
    let Advisor { ranking, options, .. } = advisor;
    let cause = match ranking.evaluations.first()?.overload? {
        Overload::EvenShare => format!(
            "Even if the load spreads evenly, each of the {} shards outgrows the largest server. \
             Allow more shards or larger servers.",
            options.shards
        ),
        Overload::WholeTables { data_share } => format!(
            "Its copied and unsharded tables put {} of the data on one shard, which outgrows the \
             largest server. Give the largest of them a key.",
            percent(data_share)
        ),
        Overload::Tenant { table, share } => {
            let placed = &ranking.candidates[0].design.tables[table];
            format!(
                "One value of {}.{} has {}, and the largest server cannot bear its shard. Other \
                 keys are not available or overload a server too. Let the frequent statements give \
                 a finer key, or allow larger servers.",
                placed.table,
                list(&placed.key),
                describe_share(advisor, share)
            )
        }
    };
    let pins = if options.pins.is_empty() { "" } else { " Your pins have limited the search." };
    Some(format!("Do not migrate to the design below. {cause}{pins}"))
}

/// A phrase such as "about 40.0 % of the bytes and 10.0 % of all calls". It leaves out a quantity
/// about which the input shows nothing.
pub(super) fn describe_share(advisor: &Advisor, share: LoadShare) -> String {
    let bytes = advisor.load.bytes.map(|_| format!("{} of the bytes", percent(share.data)));
    let has_calls = understood_calls(advisor) > 0;
    let calls = has_calls.then(|| format!("{} of all calls", percent(share.traffic)));
    match (bytes, calls) {
        (None, None) => format!("about {} of the data", percent(share.data)),
        (bytes, calls) => format!("about {}", list(bytes.into_iter().chain(calls))),
    }
}
