//! A schema registry client and serializers without I/O.

#![forbid(unsafe_code)]
