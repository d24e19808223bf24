//! The connectors of MirrorMaker 2.

#![forbid(unsafe_code)]
