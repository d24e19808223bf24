//! `klamm balancer` and `klamm cluster balance`.

#![forbid(unsafe_code)]
