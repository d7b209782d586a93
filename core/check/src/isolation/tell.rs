//! Formats dependency cycles and the premises of inferred edges.

use super::graph::{Edge, Kind};
use super::history::Transactions;
use super::{Anomaly, Dependence, Hop, Link};
use crate::symbol::ABSENT;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

pub(super) fn told(history: &Transactions, name: &'static str, edges: &[Edge]) -> Anomaly {
    let count = history.all.len() as u32;
    let place = |node: u32| history.all.get(node as usize).map_or(0, |it| it.place);
    let (mut cycle, mut links) = (Vec::new(), Vec::new());
    let mut edges = edges.iter().peekable();
    while let Some(edge) = edges.next() {
        let mut to = edge.to;
        // Follow hubs to the next transaction.
        while to >= count {
            let Some(onward) = edges.next() else { break };
            to = onward.to;
        }
        let (key, value) = (history.words.shown(edge.key), history.words.shown(edge.value));
        let words = match edge.kind {
            Kind::Ww => format!("has its write of {key} replaced by"),
            Kind::Wr => format!("wrote {key} = {value}, which was read by"),
            Kind::Rw if edge.value == ABSENT => format!("did not see {key} as written by"),
            Kind::Rw => format!("read {key} up to {value}, which was replaced by"),
            Kind::Search => format!("did not find {key} = {value} as written by"),
            Kind::Process => String::from("was before, of the same client,"),
            Kind::Realtime | Kind::Pass => String::from("had ended before the beginning of"),
        };
        let (first, second) = (place(edge.from), place(to));
        let source =
            edge.source().filter(|it| edge.kind == Kind::Ww || ![edge.from, to].contains(it));
        let because = match (edge.kind, source.map(place)) {
            (Kind::Rw | Kind::Search, Some(writer)) => Vec::from([
                format!("wr: T{first} read the {key} of T{writer}"),
                format!("ww: T{second} wrote {key} after T{writer}"),
            ]),
            (Kind::Ww, Some(reader)) => {
                Vec::from([format!("what T{reader} read of {key} shows that order")])
            }
            _ => Vec::new(),
        };
        cycle.push(Hop { from: edge.from, words: format!("T{first} {words} T{second}"), because });
        let how = match edge.kind {
            Kind::Ww => Dependence::Replaced,
            Kind::Wr => Dependence::Read,
            Kind::Rw => Dependence::Outdated,
            Kind::Search => Dependence::Appeared,
            Kind::Process | Kind::Realtime | Kind::Pass => Dependence::Later,
        };
        let key = if how == Dependence::Later { "" } else { key };
        let (key, value) = (String::from(key), String::from(value));
        links.push(Link { from: edge.from, to, how, key, value, source });
    }
    let step = |hop: &Hop| match hop.because.is_empty() {
        true => hop.words.clone(),
        false => format!("{} ({})", hop.words, hop.because.join(", ")),
    };
    let steps: Vec<String> = cycle.iter().map(step).collect();
    Anomaly { name, words: steps.join("; "), cycle, links }
}
