//! Earlier names of streams and their methods, which are released.

#![allow(missing_docs, reason = "each item names its successor")]

use std::os::fd::AsFd;

use crate::transport::descriptors::{DescriptorReserve, DescriptorUse};
use crate::transport::{ClientOrigin, SocketStream, TlsSocket};

#[deprecated = "use `ClientOrigin`"]
pub type Origin = ClientOrigin;
#[deprecated = "use `SocketStream`"]
pub type Stream = SocketStream;
#[deprecated = "use `TlsSocket<S>`"]
pub type Tls<S> = TlsSocket<S>;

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

impl<S> TlsSocket<S> {
    #[deprecated = "use `inner`"]
    pub fn below(&self) -> &S {
        self.inner()
    }
}
