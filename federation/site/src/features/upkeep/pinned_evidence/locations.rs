//! Says where the images of pinned evidence are: for a case's page, its exports and the node's findings.

use std::collections::BTreeMap;

use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_federation::wire::v1::Manifest;

use super::PinnedEvidence;
use super::wire::signed_bytes;
use crate::features::consultation::Case;
use crate::features::consultation::pins::{BY_TROUBLE, ENTRUSTED_EVIDENCE, Entrusted, Promise, Stage, Trouble};
use crate::finding::Finding;
use crate::text::Message;
use crate::{Caller, DAY_MS, Result, message};

/// After this, only the case's page and its exports tell of a trouble.
const FINDING_MS: u64 = 30 * DAY_MS;
const COUNTED_MAX: usize = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
#[non_exhaustive]
pub enum Place {
    Here,
    AtHolder,
    Returning,
    /// Some images are not here, and cannot be had now.
    Unavailable,
    /// This site is the holder.
    PinnedHere,
}

/// Where one version of a study is.
#[non_exhaustive]
pub struct Location {
    pub study: String,
    pub place: Place,
    pub objects: u32,
    pub objects_here: u32,
    pub text: Message,
    /// At the reader.
    pub manifest: Option<Manifest>,
    pub pinned_until_ms: Option<u64>,
    /// At the reader: what the holder has signed, its Ed25519 key and the signature, in hexadecimal.
    pub proof: Option<[String; 3]>,
}

impl PinnedEvidence {
    /// The pinned evidence of a case that the caller may see. It is empty without such a contract. It may block.
    pub fn locations(&self, caller: &Caller, case: &Case) -> Result<Vec<Location>> {
        let mut all = Vec::new();
        for it in self.cases.book.entrusted(case)?.iter().filter(|it| caller.may_see(it.reading.reader.as_str())) {
            all.push(self.at_reader(it)?);
        }
        for it in self.cases.book.pins_of(&case.id())?.iter().filter(|_| caller.may_see(case.state.owner().as_str())) {
            all.push(self.at_holder(&it.promise)?);
        }
        Ok(all)
    }

    fn at_reader(&self, it: &Entrusted) -> Result<Location> {
        let (reading, ledger, manifest) = (&it.reading, &self.cases.ledger, self.manifest(&it.reading)?);
        let (objects, here) =
            (manifest.objects.len() as u32, self.present(&reading.study, &reading.copy())?.len() as u32);
        let holder = ledger.site_name(&reading.version.holder);
        let (place, rest) = match it.trouble.map(|(trouble, _)| trouble) {
            _ if here == objects => (Place::Here, None),
            _ if !it.is_away() => (Place::Unavailable, Some(message!("the others were lost or deleted here"))),
            _ if ledger.has_departed(&reading.version.holder)? => {
                (Place::Unavailable, Some(message!("{holder} pinned the others, but has left the federation")))
            }
            Some(Trouble::NotServed) => {
                (Place::Unavailable, Some(message!("{holder} pinned the others, but cannot serve them")))
            }
            Some(Trouble::NoAnswer) => {
                (Place::Unavailable, Some(message!("{holder} pinned the others, but has not answered")))
            }
            Some(Trouble::Local) => {
                (Place::Unavailable, Some(message!("{holder} pinned the others, but this node failed to get them")))
            }
            None if it.stage == Stage::Dropped => {
                (Place::AtHolder, Some(message!("{holder} keeps the others for a dispute")))
            }
            None => (Place::Returning, Some(message!("the others are being fetched from {holder}"))),
        };
        let count = message!("{here} of the {objects} images that were read are here");
        Ok(Location {
            study: reading.study.clone(),
            place,
            objects,
            objects_here: here,
            text: Message::join([count].into_iter().chain(rest), "; "),
            manifest: Some(manifest),
            pinned_until_ms: it.pin.as_ref().map(|it| it.promise.until.0),
            proof: it.pin.as_ref().map(|it| {
                [
                    hex::encode(signed_bytes(&it.promise)),
                    hex::encode(it.key.as_bytes()),
                    hex::encode(it.signature.as_bytes()),
                ]
            }),
        })
    }

    fn at_holder(&self, Promise { reading, objects, until, .. }: &Promise) -> Result<Location> {
        let (here, reader) =
            (self.present(&reading.study, &reading.pin())?.len() as u32, self.cases.ledger.site_name(&reading.reader));
        Ok(Location {
            study: reading.study.clone(),
            place: if here == *objects { Place::PinnedHere } else { Place::Unavailable },
            objects: *objects,
            objects_here: here,
            text: message!("this hospital keeps {here} of the {objects} images that {reader} read"),
            manifest: None,
            pinned_until_ms: Some(until.0),
            proof: None,
        })
    }

    /// The holders that have lately failed to confirm or return dropped evidence. It may block.
    pub fn findings(&self, caller: &Caller) -> Result<Vec<Finding>> {
        let (now, mut all) = (self.now(), Vec::new());
        for site in self.cases.config.site_ids().iter().filter(|it| caller.may_see(it.as_str())) {
            let mut counts = BTreeMap::<SiteId, usize>::new();
            for found in
                ENTRUSTED_EVIDENCE.ordered(&self.cases.store, &BY_TROUBLE, vec![encode(site)], None)?.take(COUNTED_MAX)
            {
                let (_, it) = found?;
                let Some((trouble, since)) = it.trouble.filter(|it| now.since(it.1) < FINDING_MS) else { break };
                if trouble == Trouble::NotServed || now.since(since) >= DAY_MS {
                    *counts.entry(it.reading.version.holder).or_default() += 1;
                }
            }
            all.extend(counts.into_iter().map(|(holder, count)| {
                let holder = self.cases.ledger.site_name(&holder);
                let says =
                    message!("{holder} has not confirmed or returned {count} studies that it pinned as evidence");
                let remedy = "ask its operator to check the node, and to restore the images from a backup or the PACS";
                Finding::warning("consultation.evidence_unavailable", says).remedy(remedy).at(site)
            }));
        }
        Ok(all)
    }
}
