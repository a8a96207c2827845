//! Removes the durations, sizes and ratios of zero that Compose and Swarm take for absent: `shm_size: 0` asks for the default.

#[cfg(test)]
mod tests;

use super::schema::{self, Shape};
use crate::{node::Node, units};

/// Call it after the merge, in which a zero still overrides the value of an earlier file.
pub(super) fn remove(node: &mut Node, shape: Shape) {
    match shape {
        Shape::Record(fields) => {
            for (key, shape) in schema::keys(fields) {
                match node.get_mut(key) {
                    Some(value) if is_zero(value, shape) => drop(node.take(key)),
                    Some(value) => remove(value, shape),
                    None => {}
                }
            }
        }
        Shape::Named(shape) => {
            for (_, item) in node.map_mut().into_iter().flatten() {
                remove(item, *shape);
            }
        }
        Shape::List(shape) => node.items_mut().iter_mut().for_each(|item| remove(item, *shape)),
        _ => {
            if let Some(inner) = shape.inner() {
                remove(node, inner);
            }
        }
    }
}

fn is_zero(node: &Node, shape: Shape) -> bool {
    match shape {
        Shape::Duration => node.seconds() == Some(0),
        Shape::Size => units::bytes(node.str()).is_ok_and(|bytes| bytes < 1.0),
        Shape::Decimal => node.str().parse() == Ok(0.0_f32),
        _ => false,
    }
}
