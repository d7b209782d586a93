//! Network faults: partitions, link changes and tampering with in-flight messages.

use super::super::build::Out;
use super::super::run::Run;
use super::Means;
use crate::scenario::Command;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sim::{Cut, Rule, Side};

pub(super) fn change(run: &mut Run, means: &Means<'_>, command: &Command, out: Out<'_>) {
    let side = |run: &Run, names: &[String], other: &[String]| match names.is_empty() {
        false => Side::These(means.nodes(run, names)),
        true => Side::AllBut(means.nodes(run, other)),
    };
    match command {
        Command::Cut { left, right, one_way } => {
            let cut = Cut {
                left: side(run, left, right),
                right: side(run, right, left),
                one_way: *one_way,
            };
            run.world.cut(cut, out);
            run.world.name_cut(named(left, right), named(right, left));
        }
        Command::Heal => run.world.heal(out),
        Command::Link { from, to, both, change } => {
            let (one, two) = if from.is_empty() && to.is_empty() {
                (Side::AllBut(Vec::new()), Side::AllBut(Vec::new()))
            } else {
                (side(run, from, to), side(run, to, from))
            };
            let rule = Rule { from: one.clone(), to: two.clone(), change: *change };
            run.world.rule(rule, out);
            run.world.name_rule(named(from, to), named(to, from));
            if *both {
                run.world.rule(Rule { from: two, to: one, change: *change }, out);
                run.world.name_rule(named(to, from), named(from, to));
            }
        }
        Command::Meddle { from, to, number, meddling } => {
            for from in means.node(run, from) {
                for to in means.node(run, to) {
                    let number = number.saturating_sub(1) as usize;
                    run.world.meddle(from, to, number, *meddling, out);
                }
            }
        }
        Command::Forge { from, to, number, forgery } => {
            for from in means.node(run, from) {
                for to in means.node(run, to) {
                    let number = number.saturating_sub(1) as usize;
                    run.world.rewrite(from, to, number, |message| message.forged(forgery), out);
                }
            }
        }
        _ => {}
    }
}

/// The names that define a side, kept so that they also match nodes that join later.
fn named<'n>(side: &'n [String], other: &'n [String]) -> &'n [String] {
    if side.is_empty() { other } else { side }
}
