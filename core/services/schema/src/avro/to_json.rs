//! From the binary encoding to the JSON encoding.

use super::binary::Input;
use super::graph::{Graph, Id, Shape};
use crate::codec::BranchNames;
use crate::error::DataError;
use crate::json_text::{append, append_float, too_deep};
use crate::limits;

/// `depth` is the number of JSON brackets around the value.
pub(super) fn convert(
    graph: &Graph,
    id: Id,
    names: BranchNames,
    input: &mut Input<'_>,
    out: &mut Vec<u8>,
    depth: usize,
) -> Result<(), DataError> {
    input.budget.spend(1)?;
    match &graph[id].shape {
        Shape::Null => out.extend_from_slice(b"null"),
        Shape::Boolean => append(out, &input.boolean()?),
        Shape::Int => append(out, &input.int::<i32>()?),
        Shape::Long => append(out, &input.long()?),
        Shape::Float => append_float(out, input.float()?),
        Shape::Double => append_float(out, input.double()?),
        Shape::Bytes => bytes(out, input.bytes()?),
        Shape::Fixed(size) => bytes(out, input.take(*size)?),
        Shape::String => append(out, input.string()?),
        Shape::Enum(it) => {
            let symbol = input.symbol(it)?;
            input.budget.spend_on_text(symbol)?;
            append(out, &**symbol);
        }
        Shape::Union(union) => match input.branch(union)? {
            (at, _) if union.null == Some(at) => out.extend_from_slice(b"null"),
            (_, branch)
                if names == BranchNames::Nowhere || (names == BranchNames::BelowRoot && depth == 0) =>
            {
                convert(graph, branch, names, input, out, depth)?;
            }
            (_, branch) => {
                let depth = open(out, b'{', depth)?;
                input.budget.spend_on_text(graph[branch].label())?;
                key(out, 0, graph[branch].label());
                convert(graph, branch, names, input, out, depth)?;
                out.push(b'}');
            }
        },
        Shape::Array(items) => {
            let depth = open(out, b'[', depth)?;
            input.items(|input, index| {
                separate(out, index);
                convert(graph, *items, names, input, out, depth).map_err(|error| error.within(index))
            })?;
            out.push(b']');
        }
        Shape::Map(values) => {
            let depth = open(out, b'{', depth)?;
            input.items(|input, index| {
                let name = input.string()?;
                key(out, index, name);
                convert(graph, *values, names, input, out, depth).map_err(|error| error.within(name))
            })?;
            out.push(b'}');
        }
        Shape::Record(record) => {
            let depth = open(out, b'{', depth)?;
            for (index, field) in record.fields.iter().enumerate() {
                input.budget.spend_on_text(&field.name)?;
                key(out, index, &field.name);
                convert(graph, field.node, names, input, out, depth)
                    .map_err(|error| error.within(&field.name))?;
            }
            out.push(b'}');
        }
        Shape::Import => unreachable!("the graph is linked"),
    }
    Ok(())
}

fn open(out: &mut Vec<u8>, bracket: u8, depth: usize) -> Result<usize, DataError> {
    out.push(bracket);
    if depth < limits::RECORD_DEPTH { Ok(depth + 1) } else { Err(too_deep()) }
}

fn separate(out: &mut Vec<u8>, index: usize) {
    if index > 0 {
        out.push(b',');
    }
}

fn key(out: &mut Vec<u8>, index: usize, name: &str) {
    separate(out, index);
    append(out, name);
    out.push(b':');
}

/// Each byte is the character with that code point.
fn bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    append(out, &bytes.iter().copied().map(char::from).collect::<String>());
}
