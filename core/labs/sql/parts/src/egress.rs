//! The `egress` part, which sets the prices of sending data from one region to the others.
//!
//! For example, `egress eu, to us 0.05` charges 5 cents per gigabyte from `eu` to `us`, and leaves
//! the opposite direction as it was. The part handles no statements. It only records its prices in
//! the trace, for the metric `transfer-cost`, and its observer checks that messages are charged at
//! them.
//!
//! The crate root defines *part*, *observer* and *planted bug*.

use crate::bugs::PartBug;
use crate::geography::{Geography, RegionId};
use crate::kind::{BackgroundWork, option_help};
use crate::{
    ClusterOptions, Observation, Observer, Part, PartContext, PartKind, PartSpec, Payload, Status,
    StatusLine, Tables, Verdict,
};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::{Number, pluralize};
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::{InvariantDoc, ParseResult, Reader};
use shardlab_base::{Time, command_doc};
use shardlab_runtime::lab::{BugDoc, EventMeta};

/// The price of a route that no `egress` names. Prices are in millionths of a dollar per gigabyte.
pub const DEFAULT_PRICE: u64 = 20_000;

const INVARIANT: &str = "correct-charges";

pub(super) const KIND: PartKind = PartKind {
    command: command_doc!(
        "egress",
        "set the prices of data that leaves a region",
        "egress east, to west 0.05"
    ),
    title: "Transfer prices",
    example: "egress east, to west 0.05",
    requires: "",
    background_work: BackgroundWork::None,
    options: &[option_help!(
        "to",
        "a destination and its dollars per GB, by default 0.02",
        "to west 0.05"
    )],
    metrics: &[],
    invariants: &[InvariantDoc {
        keyword: INVARIANT,
        help: "data that leaves a region is charged at the declared price",
        held: "transfers cost the declared prices",
        violated: "a transfer had the wrong price",
    }],
    events: &[],
    bugs: &[BugDoc {
        bug: PartBug::ReversedEgressPrices,
        keyword: "reversed-egress-prices",
        help: "a region's prices apply to the data that it receives instead of the data that it \
               sends",
    }],
    parse,
};

/// The settings of an `egress` command: a source region, and a price for each named destination.
#[derive(Clone, Debug)]
struct Egress {
    from: Rc<str>,
    prices: Vec<DestinationPrice>,
}

/// One `to` option of an `egress` command.
#[derive(Clone, Debug)]
struct DestinationPrice {
    to: String,
    /// In millionths of a dollar per gigabyte.
    price: u64,
}

/// The trace event that sets prices, keyed by source and destination region.
#[derive(Debug)]
pub struct Prices(pub BTreeMap<(RegionId, RegionId), u64>);

/// The price at which one message enters `transfer-cost`.
#[derive(Clone, Copy, Debug)]
pub struct Charge {
    /// The region of the message's sender.
    pub from: RegionId,
    /// The region of its receiver.
    pub to: RegionId,
    /// In millionths of a dollar per gigabyte.
    pub price: u64,
}

/// Formats a price in dollars, with at least two decimals.
#[must_use]
pub fn format_price(price: u64) -> String {
    let decimals = format!("{:06}", price % 1_000_000);
    format!("{}.{:0<2}", price / 1_000_000, decimals.trim_end_matches('0'))
}

fn parse(from: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut prices: Vec<DestinationPrice> = Vec::new();
    while reader.accept(",") {
        reader.one_of(&["to"])?;
        let to = reader.word("a region")?;
        if to == &*from {
            return reader.expected("another region");
        }
        let price = reader.quantity_millionths("dollars per GB", Unit::Unitless)?;
        // If a destination is listed twice, the later price applies.
        prices.retain(|earlier| earlier.to != to);
        prices.push(DestinationPrice { to: to.into(), price });
    }
    Ok(Rc::new(Egress { from, prices }))
}

impl Payload for Prices {
    fn kind(&self) -> &'static str {
        "prices"
    }

    fn describe(&self) -> String {
        "sets the prices of data transfer".into()
    }
}

impl PartSpec for Egress {
    fn misconfiguration(&self, _: &ClusterOptions) -> Option<String> {
        self.prices.is_empty().then(|| format!("add a price, as in `{}`", KIND.example))
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        if cx.is_client() {
            let from = cx.find_region(&self.from)?;
            let is_reversed = cx.config.has_bug(PartBug::ReversedEgressPrices);
            let mut prices = BTreeMap::new();
            for declared in &self.prices {
                let to = cx.find_region(&declared.to)?;
                let route = if is_reversed { (to, from) } else { (from, to) };
                prices.insert(route, declared.price);
            }
            cx.trace(Prices(prices));
        }
        None
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(ChargeChecker { spec: self, is_in_effect: false, checked: 0, violation: None })
    }
}

/// Checks `correct-charges`, by comparing each charge on a declared route with the declared price.
#[derive(Clone, Debug)]
struct ChargeChecker {
    spec: Rc<Egress>,
    /// Whether the prices have been set. They never change, because a second `egress` for the same
    /// region is refused.
    is_in_effect: bool,
    checked: u64,
    violation: Option<Verdict>,
}

impl ChargeChecker {
    fn on_charge(&mut self, sent: EventMeta, charge: Charge, geography: &Geography) {
        let Charge { from, to, price } = charge;
        let (from, to) = (&geography.names[from], &geography.names[to]);
        if !self.is_in_effect || **from != *self.spec.from {
            return;
        }
        let declared = self.spec.prices.iter().find(|declared| declared.to == *to);
        let Some(declared) = declared else { return };
        self.checked += 1;
        if price != declared.price && self.violation.is_none() {
            let [price, declared] = [price, declared.price].map(format_price);
            let text = format!("{from} to {to} cost ${price} per GB, not ${declared}");
            self.violation = Some(Verdict::Violated(text, sent.seq));
        }
    }
}

impl Observer for ChargeChecker {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            // The part's only event is `Prices`.
            Observation::Own(_) => self.is_in_effect = true,
            Observation::Charged(charge, geography) => self.on_charge(meta, charge, geography),
            _ => {}
        }
    }

    fn metric(&self, _: &str, _: Time) -> Option<Number> {
        None
    }

    fn relies_on_rows(&self, _: &str) -> bool {
        false
    }

    fn verdict(&self, keyword: &str, _: Tables<'_>) -> Option<Verdict> {
        (keyword == INVARIANT).then(|| match &self.violation {
            Some(violation) => violation.clone(),
            None if self.checked == 0 => Verdict::Untested("no workload used a priced route"),
            None => Verdict::Holds(format!("{} checked", pluralize(self.checked, "charge"))),
        })
    }

    fn status(&self, _: Time) -> Status {
        let describe = |DestinationPrice { to, price }: &DestinationPrice| {
            format!("${} to {to}", format_price(*price))
        };
        let prices: Vec<String> = self.spec.prices.iter().map(describe).collect();
        Vec::from([StatusLine::new("Per GB", prices.join(", "))])
    }
}
