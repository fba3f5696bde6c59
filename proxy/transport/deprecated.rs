//! Names from earlier releases, so that programs that use them still compile.

#![allow(missing_docs, reason = "each item names its successor")]

use std::os::fd::AsFd;

use super::descriptors::{DescriptorReserve, DescriptorUse};

#[deprecated = "use `ClientOrigin`"]
pub type Origin = super::ClientOrigin;
#[deprecated = "use `SocketStream`"]
pub type Stream = super::SocketStream;
#[deprecated = "use `TlsSocket`"]
pub type Tls<S> = super::TlsSocket<S>;

impl DescriptorReserve {
    #[deprecated = "use `includes`"]
    pub fn has(&mut self, new: &impl AsFd, of: DescriptorUse) -> bool {
        self.includes(new, of)
    }

    #[deprecated = "use `includes_next`"]
    pub fn has_next(&mut self, open: &impl AsFd, of: DescriptorUse) -> bool {
        self.includes_next(open, of)
    }
}

impl<S> super::TlsSocket<S> {
    #[deprecated = "use `inner`"]
    pub fn below(&self) -> &S {
        self.inner()
    }
}
