//! Fault proxies: TCP proxies between two nodes, or between a client and a node, that inject network faults.

pub use harness::proxy::{
    Counters, CutMode, Embedded, FaultProxy, OnHosts, ProxyError, ProxyInfo, Remote, Stream, StreamCounters,
    Toxic, ToxicKind,
};
