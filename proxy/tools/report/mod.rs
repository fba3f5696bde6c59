//! The facts of the live page and of `sizegate top`.
//!
//! | module | job |
//! | --- | --- |
//! | `json` | has the types of the report, as it is sent |
//! | `observed` | holds a copy of the traffic tables, from a running sizegate or from snapshots |
//! | `collect`, `rows`, `address_rows` | make the report from these, with the suggestion |
//! | `marks` | adds the conclusions that both the terminal and the page show |
//! | `links`, `attention` | find the refusals and problems of each row, and what needs attention |
//! | `roster` | finds the rows of clients by their names |
//! | `busiest` | finds the clients that cause most of the current load |
//! | `selector` | writes the selector of a client or a user, for the operator to copy |
//! | `recency` | tells the problems and refusals that are happening from those that have ended |
//! | `search` | decides by which names a filter finds each row |
//! | `row_search` | searches all clients and users of a running sizegate, of which a report lists only some |
//! | `wanted` | reads what was typed, and compares it with single names |
//! | `records` | searches the records of refusals |
//! | `latest_ids` | finds the ids of each sum of refusals in the records |
//! | `timeline` | makes the rates and the slots of the report |

mod address_rows;
pub(super) mod attention;
pub(super) mod busiest;
pub(super) mod collect;
mod json;
pub(super) mod latest_ids;
pub(super) mod links;
pub(super) mod marks;
pub(super) mod observed;
mod recency;
pub(super) mod records;
mod roster;
pub(super) mod row_search;
mod rows;
pub(super) mod search;
pub(super) mod selector;
pub(super) mod timeline;
pub(super) mod wanted;

pub(crate) use json::*;
