//! Tests of the advisor and its commands, linked as one binary.
mod access;
mod answer;
mod search;
mod input;
