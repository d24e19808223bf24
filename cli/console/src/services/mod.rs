//! The pages of the services.

use crate::routes::{Entry, Route};

/// Their routes, stylesheets and scripts.
pub(crate) const ROUTES: &[(&str, Route)] = &[];

/// Their entries in the navigation.
pub(crate) const NAVIGATION: &[Entry] = &[];
