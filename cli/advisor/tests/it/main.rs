//! Tests of the advisor and its commands, linked as one binary.
mod access;
mod accuracy;
mod answer;
mod export;
mod input;
mod search;
mod simulate;
mod verify;
