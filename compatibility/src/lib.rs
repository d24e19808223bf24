//! The examples of the released commits, unchanged, as programs that users have written against the libraries.
//!
//! Never edit a file in `examples/`: if one does not compile, restore the API. `compatibility/run` runs them.
