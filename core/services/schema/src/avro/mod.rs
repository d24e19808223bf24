//! The interface of this format.

use std::sync::Arc;

use crate::{Codec, Incompatibility, ModelOptions, Reference, Schema, SchemaError};

#[derive(Debug)]
pub(crate) enum Parsed {}

impl Parsed {
    pub(crate) fn new(_: &str, _: &[&Reference]) -> Result<Self, SchemaError> {
        Err(SchemaError::unsupported("the format is not supported"))
    }
    pub(crate) fn text(&self) -> String {
        match *self {}
    }
    pub(crate) fn normalized(&self) -> String {
        match *self {}
    }
    pub(crate) fn name(&self) -> Option<String> {
        match *self {}
    }
    pub(crate) fn incompatibilities(&self, _: &Self) -> Vec<Incompatibility> {
        match *self {}
    }
    pub(crate) fn codec(&self) -> Result<Arc<dyn Codec>, SchemaError> {
        match *self {}
    }
}

pub(crate) fn from_model(_: &Schema, _: &ModelOptions) -> Result<String, SchemaError> {
    Err(SchemaError::unsupported("the format is not supported"))
}
