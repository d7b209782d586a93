//! Checks that the options of a cluster mean the same in any order.

use shardlab_runtime::lab::Registry;
use shardlab_runtime::session::Session;

/// Asserts that `declaration`, such as `raft 3 nodes, reads lease`, is valid, and that swapping any
/// two of its options, or reversing them all, declares the same cluster.
#[track_caller]
pub fn assert_order_is_irrelevant(labs: Registry, declaration: &str) {
    let (keyword, options) = declaration.split_once(' ').expect("the declaration has options");
    let options: Vec<&str> = options.split(", ").collect();
    let parse = |options: &[&str]| {
        let text = format!("{keyword} {}\nend 1s\n", options.join(", "));
        let session: Session = crate::open(labs, &text);
        session.scenario().clusters[0].clone()
    };
    let expected = parse(&options);
    let mut orders = vec![options.iter().copied().rev().collect::<Vec<_>>()];
    for second in 1..options.len() {
        for first in 0..second {
            let mut swapped = options.clone();
            swapped.swap(first, second);
            orders.push(swapped);
        }
    }
    for order in orders {
        assert_eq!(parse(&order), expected, "{order:?} differs from `{declaration}`");
    }
}
