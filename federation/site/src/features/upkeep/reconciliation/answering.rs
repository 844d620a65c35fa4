//! Sends a restored site what it may have lost, a little at a time, so that new messages are not held up.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tessera_storage::engine::Batch;

use super::selection::Item;
use super::wire::{Body, PAIRS_MAX, Point};
use super::{Reconciliation, put};
use crate::features::consultation::message_parts;
use crate::features::messages::Parties;
use crate::retry::Round;
use crate::store::tables;
use crate::{Result, lock};

/// An answer adds nothing while this many messages wait for its site.
const WAITING_MAX: usize = 64;

tables! {
    /// An own site and a restored one: that site's request for what the two share.
    OWED_ANSWERS: Table<Parties, (Parties, [u8; 16])> {
        number: Prefix::OwedAnswers, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("everything has been sent"),
    }
    /// An own site and a restored one: the request of that site's node that includes the two, and its point.
    JOINT_REQUESTS: Table<Parties, Joint> {
        number: 929, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("everything has been sent"),
    }
}

/// What the pairs of one node's request have in common. The order of fields is part of the disk format.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Joint {
    /// The sites between which the request passed.
    pub carriers: Parties,
    pub since: Option<Point>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Owed {
    pub request: [u8; 16],
    /// `None` if the pair has asked by itself.
    pub joint: Option<Joint>,
}

/// What is left to send, the most pressing last. After a restart the answer begins again.
pub(super) struct Answer {
    owed: Owed,
    left: Vec<Item>,
}

impl Reconciliation {
    /// Stores a request in place of the pair's earlier one. Hold `updating`.
    pub(super) fn put_owed(&self, batch: &mut Batch, parties: &Parties, owed: &Owed) {
        OWED_ANSWERS.put(&self.store, batch, parties, &(parties.clone(), owed.request));
        JOINT_REQUESTS.set(&self.store, batch, parties, owed.joint.as_ref());
    }

    /// Hold `updating`.
    fn owed(&self) -> Result<BTreeMap<Parties, Owed>> {
        let mut all = BTreeMap::new();
        for (parties, request) in OWED_ANSWERS.all(&self.store)? {
            let joint = JOINT_REQUESTS.get(&self.store, &parties)?;
            all.insert(parties, Owed { request, joint });
        }
        Ok(all)
    }

    /// Continues each answer. It may block.
    pub(crate) fn answer(&self) -> Result<Round> {
        let mut answers = lock(&self.answers);
        self.begin_new(&mut answers)?;
        let mut busy = BTreeSet::new();
        for (parties, answer) in answers.iter_mut() {
            let waiting = self.messages.waiting_for(&parties.1)?;
            if waiting > 0 || !answer.left.is_empty() {
                busy.insert(parties.clone());
            }
            for _ in waiting..WAITING_MAX {
                let Some(item) = answer.left.last() else { break };
                self.send(parties, item)?;
                answer.left.pop();
            }
        }
        self.finish(&mut answers, &busy)?;
        Ok(if answers.is_empty() { Round::Done } else { Round::Retry })
    }

    fn begin_new(&self, answers: &mut BTreeMap<Parties, Answer>) -> Result<()> {
        let updating = lock(&self.updating);
        let mut new = self.owed()?;
        drop(updating);
        answers.retain(|parties, answer| new.get(parties) == Some(&answer.owed));
        new.retain(|parties, _| !answers.contains_key(parties));
        if new.is_empty() {
            return Ok(());
        }
        let since = |owed: &Owed| owed.joint.as_ref().and_then(|joint| joint.since);
        let mut selected = self.select(new.iter().map(|(parties, owed)| (parties.clone(), since(owed))).collect())?;
        for (parties, owed) in new {
            let left = selected.remove(&parties).unwrap_or_default();
            answers.insert(parties, Answer { owed, left });
        }
        Ok(())
    }

    fn send(&self, parties: &Parties, item: &Item) -> Result<()> {
        let (mut batch, mut bodies) = (Batch::new(), Vec::new());
        match item {
            Item::Case(case) => {
                self.consultations.resend(case, &parties.1)?;
                self.consultations.book.recheck_pins(case, &parties.1, self.clock.now())?;
                for log in self.consultations.logs_to_return(case)? {
                    bodies.extend(message_parts(&log).map(|(from, part)| Body::Log {
                        case: *case,
                        from: from as u32,
                        entries: part.to_vec(),
                        is_last: from + part.len() == log.len(),
                    }));
                }
            }
            Item::Referral(id) => {
                if let Some(referral) = self.consultations.book.referral(id)? {
                    self.consultations.writer.send_referral(&mut batch, &referral)?;
                    self.consultations.writer.resend_screening(&mut batch, &referral)?;
                }
            }
            Item::Review(id) => {
                if let Some(it) = self.reviews.assignments.get(id)? {
                    let score = self.reviews.report_score(&it)?;
                    bodies.push(Body::Review(it.into()));
                    bodies.extend(score.map(Body::Score));
                }
            }
            Item::Disclosure(id) => bodies.extend(self.recalls.received(id)?.map(|it| Body::Disclosure(it.into()))),
        }
        bodies.iter().try_for_each(|body| put(&self.messages, &mut batch, parties, body))?;
        self.messages.submit(batch).map(drop)
    }

    /// Ends the answers whose pairs are not `busy`. The pairs of a node's request end together, with one message.
    fn finish(&self, answers: &mut BTreeMap<Parties, Answer>, busy: &BTreeSet<Parties>) -> Result<()> {
        let mut by_request = BTreeMap::<Owed, Vec<Parties>>::new();
        for (parties, answer) in answers.iter() {
            by_request.entry(answer.owed.clone()).or_default().push(parties.clone());
        }
        for (owed, mut pairs) in by_request {
            if owed.joint.is_some() && pairs.iter().any(|parties| busy.contains(parties)) {
                continue;
            }
            pairs.retain(|parties| !busy.contains(parties));
            self.put_done(&owed, &pairs)?;
            for parties in &pairs {
                answers.remove(parties);
            }
        }
        Ok(())
    }

    fn put_done(&self, owed: &Owed, pairs: &[Parties]) -> Result<()> {
        let _updating = lock(&self.updating);
        let mut batch = Batch::new();
        let mut done = Vec::new();
        for parties in pairs {
            // The site may have been restored again meanwhile.
            if OWED_ANSWERS.get(&self.store, parties)?.is_some_and(|(_, request)| request == owed.request)
                && JOINT_REQUESTS.get(&self.store, parties)? == owed.joint
            {
                OWED_ANSWERS.delete(&self.store, &mut batch, parties);
                JOINT_REQUESTS.delete(&self.store, &mut batch, parties);
                done.push(parties.clone());
            }
        }
        if done.is_empty() {
            return Ok(());
        }
        if owed.joint.is_some() {
            for part in done.chunks(PAIRS_MAX) {
                let body = Body::AllDone { request: owed.request, pairs: part.to_vec() };
                put(&self.messages, &mut batch, &part[0], &body)?;
            }
        } else {
            for parties in &done {
                put(&self.messages, &mut batch, parties, &Body::Done(owed.request))?;
            }
        }
        self.messages.submit(batch).map(drop)
    }
}
