//! The HL7 v2 gateway. It translates messages into calls of the site's services, and keeps those it could not apply.
//!
//! Every call is idempotent, and a message's receipt is written after its effects. So a crash in between is repaired by
//! the sender's retry, and an acknowledged message is never applied again.

mod ages;
mod critical;
mod health;
mod intake;
mod kept;
mod laboratory;
mod listener;
mod merges;
pub mod preview;
mod receipts;
mod reports;
pub mod review;
pub mod rows;
mod translate;
mod waiting;

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use anyhow::Context;
use tessera_archive::Archive;
use tessera_base::config::{Config, Hl7Config, Hl7SenderConfig};
use tessera_hl7::v3::internal::Dialect;
use tessera_hl7::{Charset, Header, Profile};
use tessera_policy::Role;
use tessera_site::catalogue::{StudyRecord, numberings};
use tessera_site::features::laboratory::Laboratory;
use tessera_site::features::orders::{AccessionCache, ReportSubject};
use tessera_site::{Caller, Site};
use tokio::net::TcpListener;
use tokio::sync::Mutex;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use self::health::Traffic;
use self::kept::KeptMessages;
pub use self::listener::acceptor;
use self::receipts::Receipts;

struct Sender {
    config: Hl7SenderConfig,
    profile: Profile,
    /// How its SOAP calls are read.
    dialect: Dialect,
    caller: Caller,
    issuer: String,
    /// Whether `issuer` has replaced a former one of its site.
    is_renumbered: bool,
    /// Held while one of its messages is applied, so that a repeat on another connection waits for its original.
    turn: Mutex<()>,
    last_message_ms: AtomicU64,
}

impl Sender {
    /// What tells its messages and rows from those of the HIS before it, which may have had the same name and numbers.
    fn numbering(&self) -> Option<&str> {
        self.is_renumbered.then_some(self.issuer.as_str())
    }
}

fn dialect_of(sender: &Hl7SenderConfig) -> Dialect {
    Dialect {
        charset: sender.character_set.as_deref().and_then(Charset::named),
        patient_id: sender.patient_id_field.clone(),
        resident_id: sender.resident_id_field.clone(),
        visit: sender.visit_field.clone(),
        accession: sender.accession_field.clone(),
    }
}

pub struct Gateway {
    site: Arc<Site>,
    archive: Arc<Archive>,
    config: Hl7Config,
    senders: Vec<Sender>,
    receipts: Receipts,
    /// Locked while a JSON row is applied.
    row_turn: Mutex<()>,
    row_versions: Receipts<rows::Version>,
    kept: KeptMessages,
    traffic: Traffic,
}

impl Gateway {
    pub(crate) fn has_kept_messages(&self) -> bool {
        !self.kept.all().is_empty()
    }

    /// Without an `[hl7]` section it only gives access to the messages that were kept earlier.
    pub fn open(node: &Config, site: Arc<Site>, archive: Arc<Archive>) -> anyhow::Result<Self> {
        let (config, mut senders) = (node.hl7.clone().unwrap_or_default(), Vec::new());
        for sender in &config.sender {
            let site = node.site.iter().find(|it| sender.site.as_ref().is_none_or(|id| *id == it.id));
            let site = site.context("[[hl7.sender]] site is not a site of this node")?;
            let program = Caller::operator(site.id.clone(), &sender.user_name(), Role::Service);
            senders.push(Sender {
                config: sender.clone(),
                profile: sender.profile().map_err(anyhow::Error::msg)?,
                dialect: dialect_of(sender),
                caller: Caller { is_confined: true, ..program },
                issuer: sender.issuer.clone().unwrap_or_else(|| site.issuer.clone()),
                is_renumbered: sender.issuer.as_ref().is_none_or(|it| it.eq_ignore_ascii_case(&site.issuer))
                    && node.former_issuer.iter().any(|it| it.site == site.id.as_str()),
                turn: Mutex::default(),
                last_message_ms: AtomicU64::default(),
            });
        }
        let store = &site.base.store;
        let (receipts, kept) = (Receipts::open(store.clone())?, KeptMessages::open(store.clone())?);
        let (row_turn, row_versions) = (Mutex::default(), Receipts::of_rows(store.clone())?);
        Ok(Self { site, archive, config, senders, receipts, row_turn, row_versions, kept, traffic: Traffic::default() })
    }

    /// The study of a report, under the profile of the senders with its numbering of patients.
    fn study_for(
        &self,
        subject: &ReportSubject,
        cache: &mut AccessionCache,
    ) -> tessera_site::Result<Option<StudyRecord>> {
        let is_source = |it: &Sender| it.caller.site == subject.site && it.issuer == subject.patient.issuer;
        match self.senders.iter().any(|it| it.config.patient_ids_differ && is_source(it)) {
            true => self.site.orders.study_by_indexed_accession(subject, cache, &|it| {
                self.archive.accession_candidates(it.text, it.is_suffix, it.dates)
            }),
            false => self.site.orders.study_for_report(subject),
        }
    }

    /// Whether a message that arrived at this time has patient IDs of a numbering before its sender's present one.
    fn predates_numbering(&self, sender: &Sender, received_ms: u64) -> tessera_site::Result<bool> {
        if !sender.is_renumbered {
            return Ok(false);
        }
        let day = tessera_clinical::Day::at(received_ms, self.site.orders.utc_offset_hours()?);
        Ok(numberings::former_on(self.archive.catalogue().view(), sender.caller.site.as_str(), day)?.is_some())
    }

    fn token_sender(&self, application: &str) -> Option<&Sender> {
        self.senders.iter().find(|sender| {
            sender.config.token.is_some() && sender.config.matches(sender.config.address, application, "")
        })
    }

    /// The sender of a message. Its name is read in the character set that is configured for it.
    fn sender(&self, address: IpAddr, message: &[u8]) -> Option<&Sender> {
        let head = message.get(..tessera_hl7::mllp::HEAD_BYTES).unwrap_or(message);
        self.senders.iter().filter(|it| it.config.is_at(address)).find(|it| {
            let header = Header::peek(head, it.config.charset());
            it.config.matches(address, &header.application, &header.facility)
        })
    }
}

/// Starts the workers, which also expire what an earlier configuration left, and the listener if there is one.
pub async fn start(gateway: &Arc<Gateway>, tls: Option<TlsAcceptor>, stop: CancellationToken) -> anyhow::Result<()> {
    gateway.site.supervisor.spawn(
        "result expiry",
        &gateway.site.exchange.consultations.laboratory,
        Laboratory::run_expiry,
    );
    gateway.site.feeds.start(&gateway.site.supervisor, gateway.site.transfer_queue.clone());
    gateway.site.supervisor.spawn("waiting HL7 report", gateway, waiting::run);
    if let Some(listen) = gateway.config.listen {
        let listener = TcpListener::bind(listen).await.with_context(|| format!("cannot bind [hl7] listen {listen}"))?;
        tokio::spawn(listener::serve(listener, tls, gateway.clone(), stop));
    }
    Ok(())
}
