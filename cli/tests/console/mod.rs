//! The console and the HTTP listeners, on real processes. The checks with a browser and with nginx are in `net/interop/console`.

mod access;
#[cfg(all(feature = "laboratory", feature = "services"))]
mod isolation;
mod listener;
mod records;
mod rig;
