//! Boxes for the large states of a connection.

/// Allocates first, so that the compiler can build the value in its box. `Box::new` builds it on the stack, and copies it.
#[inline(always)]
pub(crate) fn box_in_place<T>(build: impl FnOnce() -> T) -> Box<T> {
    Box::write(Box::new_uninit(), build())
}
