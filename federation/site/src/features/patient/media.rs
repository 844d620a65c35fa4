//! Signs exported media, and tells whoever has them whether their study was corrected since.
//!
//! Nothing is stored: the media carry a signed ticket that says what they rest on, so no restore can lose it. A site's
//! key derives from the archive's, and outlasts key rotations and changes of federation.

use std::collections::BTreeSet;
use std::sync::Arc;

use data_encoding::BASE64URL_NOPAD;
use serde::{Deserialize, Serialize};
use tessera_clinical::capture::MODEL;
use tessera_consensus::SiteId;
use tessera_consensus::keys::{KeyAlgorithm, PublicKey, Signature, SigningKey};
use tessera_consensus::wire::{decode, encode};
use zeroize::Zeroizing;

use crate::Result;
use crate::catalogue::{self, Description, ObjectRecord, Retirement, retired};
use crate::features::reports;
use crate::features::reports::withdrawn_findings::has_withdrawn_finding;
use crate::features::validity::{Ground, Validity, Viewer};
use crate::ports::Images;

const TICKET_CONTEXT: &[u8] = b"tessera/v1/media-ticket\0";
const TICKET_BYTES_MAX: usize = 32 << 10;
/// Sets the mark of a report under a warning apart from that of its file.
const WARNED: u8 = 1;

/// A keyed hash, which says nothing to the ticket's reader.
type Mark = [u8; 8];

/// Media outlive releases, so these fields are frozen.
#[derive(Serialize, Deserialize)]
struct Ticket {
    site: SiteId,
    issued_ms: u64,
    /// `None` for a copy of another site's study.
    study: Option<String>,
    patient: Mark,
    reports: BTreeSet<Mark>,
    /// When the newest capture on the media was received, and how many up to then were withdrawn already. A mark for
    /// each would not fit a QR code.
    captures: Option<(u64, usize)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum MediaState {
    Current,
    /// A report on the media was corrected or withdrawn.
    ReportCorrected,
    ReportAdded,
    /// A picture, video or document that the study had at the export was withdrawn.
    FileWithdrawn,
    /// The study has another patient or other details, or its identity is under review.
    PatientCorrected,
    /// Only the study's holder can tell.
    Copy,
    /// The study was withdrawn, erased or deleted, or a restore may have lost a correction.
    Unknown,
}

pub struct CheckedMedia {
    pub site: SiteId,
    pub issued_ms: u64,
    pub state: MediaState,
}

pub struct MediaSigner {
    pub(crate) secret: Zeroizing<[u8; 32]>,
    pub(crate) validity: Arc<Validity>,
    pub(crate) images: Arc<dyn Images>,
}

/// Verifies an Ed25519 signature. It and the key are hexadecimal.
pub fn is_signed(key: &str, statement: &[u8], signature: &str) -> bool {
    let (mut public, mut signed) = ([0_u8; 32], [0_u8; 64]);
    hex::decode_to_slice(key, &mut public).is_ok()
        && hex::decode_to_slice(signature, &mut signed).is_ok()
        && PublicKey::from_parts(KeyAlgorithm::Ed25519, public)
            .verify_raw(statement, &Signature::from_parts(KeyAlgorithm::Ed25519, signed))
            .is_ok()
}

fn newest_capture(objects: &[ObjectRecord]) -> Option<u64> {
    objects.iter().filter(|it| it.description.device_model == MODEL).map(|it| it.receipt.received_ms).max()
}

impl MediaSigner {
    fn key(&self, site: &SiteId) -> SigningKey {
        SigningKey::from_seed(*blake3::keyed_hash(&self.secret, site.as_str().as_bytes()).as_bytes())
    }

    pub fn public_key(&self, site: &SiteId) -> String {
        hex::encode(self.key(site).public().as_bytes())
    }

    /// Signs a JSON text, which cannot pass for a ticket.
    pub fn sign(&self, site: &SiteId, statement: &[u8]) -> String {
        hex::encode(self.key(site).sign_raw(statement).as_bytes())
    }

    fn mark(&self, value: &impl Serialize) -> Mark {
        self.validity.store.vault().name_hash(&encode(&("media", value))).to_be_bytes()
    }

    fn patient_mark(&self, it: &Description) -> Mark {
        self.mark(&(&it.study, catalogue::patient_of(it), &it.patient_name, &it.sex, &it.birth_date))
    }

    fn marks<'a>(&self, objects: impl IntoIterator<Item = &'a ObjectRecord>) -> BTreeSet<Mark> {
        objects.into_iter().map(|it| self.mark(&it.description.sop_instance)).collect()
    }

    /// Stands for a report that is on the media under the warning that its critical finding was withdrawn.
    fn warned_mark(&self, report: &ObjectRecord) -> Mark {
        self.mark(&(&report.description.sop_instance, WARNED))
    }

    /// The current reports among these objects, as media carry them.
    fn report_marks(&self, objects: &[ObjectRecord]) -> Result<BTreeSet<Mark>> {
        let view = self.validity.catalogue.view();
        let mut marks = BTreeSet::new();
        for report in reports::current(&*self.images, objects)? {
            let is_warned = has_withdrawn_finding(view, &report.description, report.receipt.fetched_from.as_deref())?;
            marks.insert(if is_warned {
                self.warned_mark(report)
            } else {
                self.mark(&report.description.sop_instance)
            });
        }
        Ok(marks)
    }

    fn withdrawn_captures(&self, study: &str, until_ms: u64) -> Result<BTreeSet<Mark>> {
        let mut all = retired::of_study(self.validity.catalogue.view(), study)?;
        all.retain(|it| it.why == Retirement::Withdrawn && !it.is_withdrawn_report());
        Ok(self.marks(all.iter().map(|it| &it.object).filter(|it| it.receipt.received_ms <= until_ms)))
    }

    /// The ticket of media with these objects, and its time. `study` is `None` for a working copy. It may block.
    pub fn issue(&self, site: &SiteId, study: Option<&Description>, objects: &[ObjectRecord]) -> Result<(String, u64)> {
        let issued_ms = self.validity.clock.now().0;
        let mut captures = None;
        if let Some((it, ms)) = study.zip(newest_capture(objects)) {
            captures = Some((ms, self.withdrawn_captures(&it.study, ms)?.difference(&self.marks(objects)).count()));
        }
        let ticket = encode(&Ticket {
            site: site.clone(),
            issued_ms,
            study: study.map(|it| it.study.clone()),
            patient: study.map(|it| self.patient_mark(it)).unwrap_or_default(),
            reports: self.report_marks(objects)?,
            captures,
        });
        let signature = self.key(site).sign_raw(&[TICKET_CONTEXT, ticket.as_slice()].concat());
        Ok((BASE64URL_NOPAD.encode(&[signature.as_bytes().as_slice(), ticket.as_slice()].concat()), issued_ms))
    }

    fn open(&self, text: &str) -> Option<Ticket> {
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).ok()?;
        let (signature, body) = bytes.split_first_chunk::<64>()?;
        let ticket: Ticket = decode("ticket", body, TICKET_BYTES_MAX).ok()?;
        let signature = Signature::from_parts(KeyAlgorithm::Ed25519, *signature);
        self.key(&ticket.site).public().verify_raw(&[TICKET_CONTEXT, body].concat(), &signature).ok()?;
        Some(ticket)
    }

    /// `None` if this node did not issue the ticket. It may block.
    pub fn check(&self, ticket: &str) -> Result<Option<CheckedMedia>> {
        let Some(ticket) = self.open(ticket) else { return Ok(None) };
        Ok(Some(CheckedMedia { state: self.state(&ticket)?, issued_ms: ticket.issued_ms, site: ticket.site }))
    }

    fn state(&self, ticket: &Ticket) -> Result<MediaState> {
        let Some(uid) = &ticket.study else { return Ok(MediaState::Copy) };
        let view = self.validity.catalogue.view();
        let Some(study) = catalogue::study(view, uid)? else { return Ok(MediaState::Unknown) };
        let is_void = |ground: Ground| self.validity.check(Viewer::Node, &[ground]).map(|it| it.is_some());
        if self.validity.awaits_restrictions()? || self.validity.store.moved_to(&study.site).is_some() {
            return Ok(MediaState::Unknown);
        }
        if let Some((ms, known)) = ticket.captures
            && self.withdrawn_captures(uid, ms)?.len() > known
        {
            return Ok(MediaState::FileWithdrawn);
        }
        if self.patient_mark(&study.description) != ticket.patient || is_void(Ground::Undoubted(uid.clone()))? {
            return Ok(MediaState::PatientCorrected);
        }
        if is_void(Ground::Released(uid.clone()))? {
            return Ok(MediaState::Unknown);
        }
        let (objects, left) = (catalogue::objects_of(view, uid, None)?, retired::of_study(view, uid)?);
        // A restore has lost a capture, which may have been withdrawn.
        if let Some((ms, _)) = ticket.captures
            && objects.iter().chain(left.iter().map(|it| &it.object)).all(|it| it.receipt.received_ms != ms)
        {
            return Ok(MediaState::Unknown);
        }
        let current = self.report_marks(&objects)?;
        let ever_filed = || objects.iter().chain(left.iter().map(|retired| &retired.object));
        let mut known = self.marks(ever_filed());
        known.extend(ever_filed().map(|object| self.warned_mark(object)));
        Ok(if current == ticket.reports {
            MediaState::Current
        } else if current.is_superset(&ticket.reports) {
            MediaState::ReportAdded
        } else if known.is_superset(&ticket.reports) {
            MediaState::ReportCorrected
        } else {
            MediaState::Unknown
        })
    }
}
