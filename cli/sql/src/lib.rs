//! `klamm sql`: the server, the shell and the test runner.

#![forbid(unsafe_code)]
