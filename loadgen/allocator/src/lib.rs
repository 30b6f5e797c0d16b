//! Internal: the global allocator of the programs `loadgen` and `chaos`. Nodes run in these executables too, and have to perform like
//! the `server` program.
//!
//! A package of its own, because every allocation passes through code of the package that declares the allocator, and a release does not
//! optimise those two. Only their `main.rs` names it, so other programs that use their libraries keep their own allocator.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
