//! The attaches of a session that the other side has not answered.
//!
//! An answer has only the link's name, and Proton gives all links to one address the same name. So an answer belongs
//! to the oldest such attach, even if the client has given that link up and detached it.
//!
//! But Artemis does not answer an attach if it reads the detach at the same time, and nothing shows that it has done
//! so. A retry therefore inherits the answers to the attaches that were given up, and keeps the last one that arrives:
//!
//! ```text
//! client     attach 0, detach 0, attach 1
//! RabbitMQ   attach 0, detach 0, attach 1    link 1 is answered twice
//! Artemis    attach 0                        link 1 is answered once
//! ```

use std::collections::BTreeMap;

use super::super::store::LinkKey;

#[derive(Debug, Default)]
pub(super) struct UnansweredLinks {
    /// The attaches of links that still exist. A search through all links would make the time for opening them grow with
    /// the square of their number.
    links: BTreeMap<Request, LinkKey>,
    /// The attaches that were given up, each with the link that inherits its answer. At most [`MAX_GIVEN_UP`].
    given_up: Vec<(Request, Option<LinkKey>)>,
    latest_number: u64,
}

/// An attach that awaits its answer. Those with the same answer are ordered by age.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in super::super) struct Request {
    /// A hash of the answer.
    pub(in super::super) answer: u64,
    /// From 1, so that 0 names no attach.
    pub(in super::super) number: u64,
}

/// What an attach answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answered {
    Link(LinkKey),
    /// An attach that was given up, and not tried again.
    GivenUp,
}

impl UnansweredLinks {
    /// Adds the attach of a new link, which awaits an answer with this hash. Returns its number.
    pub(super) fn add(&mut self, answer: u64, link: LinkKey) -> u64 {
        for (earlier, heir) in &mut self.given_up {
            if earlier.answer == answer {
                heir.get_or_insert(link);
            }
        }

        self.latest_number += 1;
        let number = self.latest_number;
        self.links.insert(Request { answer, number }, link);
        number
    }

    pub(super) fn contains(&self, request: Request) -> bool {
        self.links.contains_key(&request)
    }

    /// Removes the oldest attach that awaits an answer with this hash.
    pub(super) fn answer(&mut self, answer: u64) -> Option<Answered> {
        let oldest = self.oldest(answer);
        let before = oldest.map_or(u64::MAX, |(request, _)| request.number);
        let older = (self.given_up.iter().enumerate())
            .filter(|(_, (request, _))| request.answer == answer && request.number < before)
            .min_by_key(|(_, (request, _))| *request);
        if let Some((at, _)) = older {
            let (_, heir) = self.given_up.remove(at);
            if self.given_up.len() <= self.given_up.capacity() / 4 {
                self.given_up.shrink_to_fit();
            }
            return Some(heir.map_or(Answered::GivenUp, Answered::Link));
        }

        let (request, link) = oldest?;
        self.remove(request);
        Some(Answered::Link(link))
    }

    /// The oldest attach of an existing link that awaits an answer with this hash.
    fn oldest(&self, answer: u64) -> Option<(Request, LinkKey)> {
        let [first, last] = [0, u64::MAX].map(|number| Request { answer, number });
        let (request, link) = self.links.range(first..=last).next()?;
        Some((*request, *link))
    }

    /// Records that the client has detached the link of a request. The answers that it awaits may still arrive.
    ///
    /// The number of the connection's `sessions` decides how far the list may grow. A list that has grown while there were
    /// fewer is not cut back.
    pub(super) fn give_up(&mut self, request: Request, sessions: usize) {
        // The inherited answers come before its own.
        let Some(link) = self.remove(request) else {
            return;
        };
        for (_, heir) in &mut self.given_up {
            heir.take_if(|heir| *heir == link);
        }

        let share = (SHARED_GIVEN_UP / sessions).clamp(MIN_GIVEN_UP, MAX_GIVEN_UP);
        if self.given_up.len() >= share {
            self.given_up.remove(0);
        }
        self.given_up.push((request, None));
    }

    /// Forgets a request, and returns its link unless it was answered.
    pub(super) fn remove(&mut self, request: Request) -> Option<LinkKey> {
        let link = self.links.remove(&request);
        // An empty map would keep its last node for as long as the session lasts.
        if self.links.is_empty() {
            self.links = BTreeMap::new();
        }
        link
    }
}

/// Artemis may never answer, so the oldest is forgotten. They are few enough to be searched for each attach.
pub(in super::super) const MAX_GIVEN_UP: usize = 256;
/// A full list takes 8 KiB, many times the rest of a session. So a list grows only to its session's share of this number.
const SHARED_GIVEN_UP: usize = 8_192;
/// Even in the largest pool, a session can retry a few links.
const MIN_GIVEN_UP: usize = 8;

#[cfg(test)]
#[test]
fn attaches_that_were_given_up_take_no_memory_after_their_answers() {
    let mut unanswered = UnansweredLinks::default();
    for answer in 0..33 {
        let number = unanswered.add(answer, super::super::store::Key(0));
        unanswered.give_up(Request { answer, number }, 1);
    }
    for left in (0..33).rev() {
        assert_eq!(unanswered.answer(left), Some(Answered::GivenUp));
        assert!(unanswered.given_up.capacity() as u64 <= 4 * left);
    }
}
