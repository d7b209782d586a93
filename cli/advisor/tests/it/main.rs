//! Tests of the advisor and its commands, linked as one binary.
mod access;
mod answer;
mod input;
mod search;
