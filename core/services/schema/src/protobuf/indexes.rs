//! Message indexes: the path by which a record names its type.
//!
//! An index counts the messages that the text declares. The entry type of a `map` field is a message in a descriptor, but the text
//! does not declare it. Decision 0044 says which stored schemas count it nevertheless.

use prost_reflect::{DynamicMessage, Value};
use prost_types::DescriptorProto;

use super::{options, qualify};

/// The messages that an index counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Counting {
    Declared,
    /// Also the entry types of `map` fields.
    Compiled,
}

/// Whether a `map` field stands for this message of the source form.
pub(super) fn is_implied(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(|options| options.map_entry())
}

/// Whether the text declares this message with `option map_entry = true`.
pub(super) fn is_declared_entry(message: &DescriptorProto) -> bool {
    message.options.iter().flat_map(|it| &it.uninterpreted_option).any(options::is_map_entry)
}

fn is_entry(message: &DescriptorProto) -> bool {
    is_implied(message) || is_declared_entry(message)
}

pub(super) fn declares_entries(messages: &[DescriptorProto]) -> bool {
    messages.iter().any(|it| is_declared_entry(it) || declares_entries(&it.nested_type))
}

/// Whether writing the declared entry types as `map` fields would change an index.
pub(super) fn depend_on_entries(messages: &[DescriptorProto]) -> bool {
    messages.iter().skip_while(|it| !is_declared_entry(it)).any(|it| !is_entry(it))
        || messages.iter().any(|it| depend_on_entries(&it.nested_type))
}

impl Counting {
    fn counted(self, messages: &[DescriptorProto]) -> impl Iterator<Item = &DescriptorProto> {
        messages.iter().filter(move |it| self == Self::Compiled || !is_implied(it))
    }

    /// The name of the record type with these indexes, without the package.
    pub(super) fn name(self, mut messages: &[DescriptorProto], indexes: &[u32]) -> Option<String> {
        indexes.iter().try_fold(String::new(), |scope, &index| {
            let message = self.counted(messages).nth(index as usize).filter(|it| !is_entry(it))?;
            messages = &message.nested_type;
            Some(qualify(&scope, message.name()))
        })
    }

    /// The reverse of [`Counting::name`].
    pub(super) fn indexes(self, mut messages: &[DescriptorProto], name: &str) -> Option<Vec<u32>> {
        let index = |part: &str| {
            let (index, message) =
                (0..).zip(self.counted(messages)).find(|(_, it)| it.name() == part && !is_entry(it))?;
            messages = &message.nested_type;
            Some(index)
        };
        name.split('.').map(index).collect()
    }

    /// The indexes of all record types.
    pub(super) fn outline(self, messages: &[DescriptorProto]) -> String {
        let types = self.counted(messages).enumerate().filter(|(_, it)| !is_entry(it));
        types.map(|(index, it)| format!("{index}({})", self.outline(&it.nested_type))).collect()
    }

    /// Moves the messages that do not count behind the others, because a client counts all messages of a descriptor. `field` is the
    /// list in `parent` that was compiled from `sources`.
    pub(super) fn arrange(self, sources: &[DescriptorProto], parent: &mut DynamicMessage, field: &str) {
        let (Self::Declared, Some(Value::List(list))) = (self, parent.get_field_by_name_mut(field)) else {
            return;
        };
        let mut pairs: Vec<_> = sources.iter().zip(std::mem::take(list)).collect();
        pairs.sort_by_key(|(source, _)| is_implied(source));
        for (source, mut compiled) in pairs {
            if let Value::Message(message) = &mut compiled {
                self.arrange(&source.nested_type, message, "nested_type");
            }
            list.push(compiled);
        }
    }
}
