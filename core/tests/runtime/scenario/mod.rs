//! Tests of the scenario language: parsing, checks, completion and the reference.

mod aliases;
mod clock;
mod cluster;
mod cost;
mod expectation;
mod interleave;
mod nemesis;
mod nemesis_no_effect;
mod no_effect;
mod parse;
mod reference;
mod removed;
mod table;
mod vary;
