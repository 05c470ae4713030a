//! Tests clients, caches, writers and leases, against servers in this process.

mod cache;
mod cache_outages;
mod common;
mod discovery;
mod lease;
mod proxy;
mod retry_after;
mod writer;
