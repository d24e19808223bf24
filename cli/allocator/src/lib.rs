//! Whoever links this crate allocates with jemalloc, on Linux.
//!
//! Every allocation passes through the crate that names the allocator. So that is not `klamm`, which is not optimised, nor a library
//! that other programs use.

/// Its threads return what has not been used for some seconds to the system, beside those that work.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;
