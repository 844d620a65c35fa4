//! What this node is and does, for the command line and the page.
//! Figures come from counters that are kept with every change, so asking costs nothing; only what lost its place and is
//! to be written again is looked through.
//! Not here: anything of a patient.

use std::collections::BTreeMap;

use tessera_api::status::{StatusApi, StatusDone};
use tessera_archive::{aside, flags, missed};
use tessera_base::time::{now_ms, rfc3339};
use tessera_site::catalogue::{self, Totals, copies};
use tessera_site::text::{English, Message};
use tessera_site::{Caller, message};
use tessera_storage::pixels::StoreError;

use super::{Context, Node};

#[derive(Default)]
struct Warnings {
    messages: Vec<Message>,
    /// Includes the kinds without a warning, so that their metrics exist.
    counts: BTreeMap<&'static str, usize>,
}

impl Warnings {
    /// `kind` becomes a label of the metric `tessera_warnings`; docs/monitoring.md lists them.
    fn add(&mut self, kind: &'static str, messages: impl IntoIterator<Item: Into<Message>>) {
        let before = self.messages.len();
        self.messages.extend(messages.into_iter().map(Into::into));
        *self.counts.entry(kind).or_default() += self.messages.len() - before;
    }
}

fn disk_warning(error: StoreError) -> Message {
    let cause = match error {
        StoreError::WatermarkReached { free_bytes, limit_bytes } => message!(
            "the disk is nearly full, so new objects are refused: {} MB are free and {} MB are reserved; free space or \
             enlarge the disk",
            free_bytes / 1_000_000,
            limit_bytes / 1_000_000
        ),
        error => Message::of(&error),
    };
    message!("{cause}; the reserve is set by [archive] free_bytes_min. Reads continue")
}

impl StatusApi for Context {
    fn status(&self) -> tessera_api::Result<StatusDone> {
        Ok(self.node.status_for(&self.caller)?)
    }
}

impl Node {
    /// The status without the harvests and studies of sites that the caller must not see.
    pub(super) fn status_for(&self, caller: &Caller) -> anyhow::Result<StatusDone> {
        let (mut status, base) = (self.status_counted_for(caller)?.0, &self.site.base);
        if base.config.hides_sites_from(caller) {
            let is_siblings_study = |word: &str| {
                let study = catalogue::study(base.catalogue.view(), word.trim_matches('.'));
                study.is_ok_and(|it| it.is_some_and(|it| !caller.may_see(&it.site)))
            };
            status.queues.clear();
            status.harvests.retain(|it| caller.may_see(&it.site));
            status.coded_warnings.retain(|it| {
                !it.as_str()
                    .split(|c: char| !c.is_ascii_digit() && c != '.')
                    .filter(|word| word.contains('.'))
                    .any(is_siblings_study)
            });
            status.warnings = status.coded_warnings.clone().english();
        }
        Ok(status)
    }

    pub fn status(&self) -> anyhow::Result<StatusDone> {
        Ok(self.status_and_warning_counts()?.0)
    }

    pub fn status_and_warning_counts(&self) -> anyhow::Result<(StatusDone, BTreeMap<&'static str, usize>)> {
        self.status_counted_for(&self.operations.caller())
    }

    /// Its warnings count only the consultations of the sites that the caller may see.
    fn status_counted_for(&self, caller: &Caller) -> anyhow::Result<(StatusDone, BTreeMap<&'static str, usize>)> {
        let engine = &**self.archive.engine();
        let totals = catalogue::totals(engine)?;
        let progress = self.member.ledger().progress();
        // In this order, because a study is closed in the write that queues its command: both are never zero too early.
        let receiving = self.site.base.catalogue.open_studies()?;
        // A registration's outcome queues its study for assessment, which then queues a command.
        let is_assessed = || catalogue::changed_after(engine, "", 1).map(|studies| studies.is_empty());
        let (before, commands) = (is_assessed()?, self.site.pending_commands()?);
        let is_due = receiving == 0 && !(before && is_assessed()?) && !self.member.ledger().is_observer();
        let outbox_pending = commands.max(u64::from(is_due && self.member.ledger().has_protocol_2()?));
        let certified_at = self.member.ledger().certified_at().map(|time| rfc3339(time.0));
        let freshness_ms = self.site.base.clock.freshness_ms();
        let warnings = self.warnings(caller, &totals, progress.caught_up, freshness_ms, outbox_pending)?;
        let status = StatusDone {
            name: self.config.name.clone(),
            node: self.member.node.to_string(),
            role: self.member.present_role()?.into(),
            sites: self
                .config
                .site
                .iter()
                .map(|site| self.site.base.ledger.name_or(&site.id, &site.legal_name))
                .collect(),
            federation: self.member.replica.genesis().name.clone(),
            federation_id: self.member.replica.federation().to_string(),
            ledger_size: self.member.replica.size().0,
            certified_size: progress.certified_size,
            kept_from: self.member.replica.kept().entries.0,
            certified_at,
            freshness_ms,
            state_digest: self.member.replica.checkpoint()?.digest.to_string(),
            leader: self.member.core().and_then(|core| core.leader()),
            outbox_pending,
            studies: totals.studies,
            objects: totals.objects,
            bytes: totals.bytes,
            receiving,
            quarantined: totals.quarantined + totals.variants,
            copies: copies::complete(engine)?,
            off_site: tessera_member::off_site::status(&self.member),
            peers: self.member.peers_shown()?,
            relays: self.member.relays_shown()?,
            carried: self.member.carried_shown(),
            lookup_budget: self.operations.lookup_budget()?,
            index_keys: tessera_member::index_keys::status(&self.member)?,
            backlog: self.operations.backlog_progress()?,
            harvests: self.harvests.list()?,
            queues: self.operations.delivery_queues()?,
            entries: self.member.entries_by_kind()?,
            warnings: warnings.messages.clone().english(),
            coded_warnings: warnings.messages,
            volumes: self.operations.volumes(),
        };
        Ok((status, warnings.counts))
    }

    /// What needs a person's attention, in sentences that say what goes on and what waits.
    fn warnings(
        &self,
        caller: &Caller,
        totals: &Totals,
        caught_up: bool,
        age_ms: Option<u64>,
        outbox_pending: u64,
    ) -> anyhow::Result<Warnings> {
        let (mut warnings, operations, engine) = (Warnings::default(), &self.operations, &**self.archive.engine());
        warnings.add("clock", operations.coded_clock_warnings());
        warnings.add("membership", self.member.standing_sentence()?);
        warnings.add("membership", self.member.coded_site_warnings()?);
        warnings.add("membership", self.site.base.completeness.silence_warning()?);
        warnings.add("accounts", tessera_base::accounts_marker::warning(&self.home, &self.site));
        let aside = totals.variants + totals.quarantined;
        let quarantined =
            message!("{aside} objects are quarantined: list, release or discard them with `tessera quarantine`");
        warnings.add("quarantine", (aside > 0).then_some(quarantined));
        warnings.add("disk", self.archive.pixels().check_room().err().map(disk_warning));
        warnings.add("damage", self.archive.coded_damage_sentences()?);
        warnings.add("key-file", tessera_member::backup::keys::coded_warning(&self.home, &self.member.secrets.site));
        warnings.add("scrub", self.archive.coded_scrub_warning());
        warnings.add("tiers", self.archive.cold().coded_warnings());
        warnings.add("core", self.member.coded_seat_warning()?);
        warnings.add("core", self.member.voters.coded_warnings(&self.member)?);
        warnings.add("records", operations.coded_statistics_warning());
        warnings.add("records", operations.figure_limit_warnings()?);
        warnings.add("quarantine", aside::coded_warnings(engine, &self.config.dicom)?);
        warnings.add("registration", operations.coded_rejection_warning()?);
        warnings.add("identity", operations.coded_identity_warning()?);
        warnings.add("access", operations.coded_access_warnings()?);
        warnings.add("recognition", operations.coded_recognition_warnings()?);
        warnings.add("consultation", operations.coded_consultation_warnings(caller));
        warnings.add("delivery", operations.coded_delivery_warnings()?);
        warnings.add("results", operations.coded_result_warning()?);
        warnings.add("harvest", self.harvests.coded_warnings()?);
        warnings.add("transfer", crate::transfers::coded_warning(&self.site));
        warnings.add("connections", self.http_capacity.warnings());
        warnings.add("portal", self.films.coded_warning());
        warnings.add("hl7", self.hl7.coded_warnings());
        warnings.add("damage", missed::coded_warnings(engine)?);
        warnings.add("character_set", flags::coded_warnings(engine, &self.archive.devices().all(), now_ms())?);
        warnings.add("ledger", self.member.coded_ledger_warning(caught_up, age_ms, outbox_pending));
        warnings.add("registration", operations.coded_submission_warnings());
        warnings.add("lookup_budget", operations.coded_lookup_budget_warnings()?);
        warnings.add("site_share", self.site.base.shares.warnings());
        warnings.add("limit", self.site.orders.limit_warnings());
        warnings.add("limit", self.member.proposal_limit_warning()?);
        warnings.add("limit", self.hl7.receipt_warning());
        warnings.add("relay", self.member.relays_sentence()?);
        warnings.add("address", self.member.coded_address_warning()?);
        warnings.add("divergence", self.member.coded_divergence_warnings());
        warnings.add("peer_fault", self.member.coded_peer_fault_warnings()?);
        warnings.add("restore_unconfirmed", self.unconfirmed_restore_warning());
        warnings.add("restrictions_uncopied", self.uncopied_restrictions_warning()?);
        warnings.add("restore", operations.coded_restore_warning()?);
        warnings.add("records", operations.coded_unreadable_warning()?);
        warnings.add("backup", tessera_member::backup::schedule::coded_warning(&self.home));
        warnings.add("disk", tessera_member::hosting::coded_warnings(&self.member));
        warnings.add("off_site", tessera_member::off_site::coded_warnings(&self.member));
        warnings.add("worker", operations.coded_worker_warnings());
        warnings.add("audit_export", self.audit_export.coded_warning(&self.member)?);
        Ok(warnings)
    }
}
