//! Finds everything that belongs to a site: its studies, its patients, and what the tables' rules derive from those.

use std::any::Any;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use tessera_consensus::kernel::{DOMAIN, StateRead};
use tessera_consensus::{LedgerIndex, SiteId};
use tessera_federation::history::{self, History};
use tessera_federation::wire::v1::Tag;
use tessera_policy::{ConsentId, Identifier, Issuer};
use tessera_storage::engine::Batch;

use super::{Handover, SET_ASIDE};
use crate::Result;
use crate::catalogue::handover::{Object, Study, read_evidence, read_pin, read_study, read_unfiled};
use crate::catalogue::numberings::{self, FormerIssuer};
use crate::catalogue::{self, LocalPatient, StudyRecord};
use crate::features::film::lacks_early_accesses;
use crate::features::patients::{CROSSWALK, Row, Statement};
use crate::store::OwnStudy;
use crate::store::moving::{AllPatients, EvidenceOf, Packer, PinOf, Record, Walk};

const PAGE: usize = 256;

/// Gets what a walk finds.
pub(super) trait Sink {
    /// `removal` deletes those that no other site needs.
    fn records(&mut self, _records: Vec<Record>, _removal: Batch) -> Result<()> {
        Ok(())
    }

    fn objects(&mut self, _study: Option<Study>, _objects: Vec<Object>) -> Result<()> {
        Ok(())
    }

    fn ledger_records(&mut self, _tags: Vec<Tag>, _consents: Vec<ConsentId>) {}

    fn pruned(&mut self, _entries: BTreeSet<LedgerIndex>) {}
}

struct SiteWalk<'a> {
    handover: &'a Handover,
    site: &'a SiteId,
    sink: RefCell<&'a mut dyn Sink>,
    issuers: RefCell<BTreeMap<String, bool>>,
}

pub(super) fn normalised(issuer: &str) -> String {
    LocalPatient::of(issuer, "").issuer
}

impl Handover {
    /// Returns the issuers of the site's patient IDs, and whether each is unscoped.
    pub(super) fn walk(&self, site: &SiteId, sink: &mut dyn Sink) -> Result<BTreeMap<String, bool>> {
        let walk = SiteWalk { handover: self, site, sink: RefCell::new(sink), issuers: RefCell::default() };
        let (view, packer) =
            (self.catalogue.view(), &mut Packer::new(&self.store, &self.ledger, &self.config, site, &walk));
        let mut after = String::new();
        while let studies = catalogue::studies_after(view, &after, PAGE)?
            && let Some(last) = studies.last()
        {
            after.clone_from(&last.description.study);
            studies.into_iter().filter(|it| it.site == site.as_str()).try_for_each(|it| walk.study(packer, it))?;
        }
        read_unfiled(view, site.as_str(), |objects| walk.sink.borrow_mut().objects(None, objects))?;
        packer.owner(site)?;
        walk.other_patients(packer)?;
        self.audit.pack_disclosures(packer)?;
        packer.owner(&AllPatients)?;
        packer.flush()?;
        for found in SET_ASIDE.scan(&self.store).filter(|it| !it.as_ref().is_ok_and(|(of, _)| of != site)) {
            let ((of, record), mut removal) = (found?, Batch::new());
            SET_ASIDE.delete(&self.store, &mut removal, &(of, record.table.clone(), record.name.clone()));
            walk.flush(vec![record], removal)?;
        }
        Ok(walk.issuers.take())
    }

    pub(super) fn former_issuers(&self, site: &SiteId) -> Result<Vec<FormerIssuer>> {
        Ok(numberings::all(self.catalogue.view())?.into_iter().filter(|it| it.site == site.as_str()).collect())
    }

    pub(super) fn is_unscoped(&self, site: &SiteId, issuer: &str) -> bool {
        self.identities.issuers.of_study(site.as_str(), issuer).as_str() == issuer
    }
}

impl SiteWalk<'_> {
    fn study(&self, packer: &mut Packer<'_>, record: StudyRecord) -> Result<()> {
        let Handover { identities, registrations, catalogue, ledger, .. } = self.handover;
        let (uid, local) = (record.description.study.clone(), identities.resolve(&record)?.local);
        if !catalogue::is_uploaded(&record) {
            let issuer = &record.patient.issuer;
            self.issuers.borrow_mut().insert(issuer.clone(), self.handover.is_unscoped(self.site, issuer));
        }
        packer.patient(&local)?;
        let mut statements = identities.group_of(&record, &local)?.statements;
        let of_row = |row: &Row| Statement { local: local.clone(), said: row.parsed.demographics().clone() };
        statements.extend(identities.rows.of(&local)?.iter().map(of_row));
        packer.owner(&statements)?;
        let (mut study, objects) = read_study(catalogue.view(), record)?;
        if let Some(known) = registrations.get(&uid)? {
            study.is_settled &= registrations.certified(&uid)?.is_some() && !ledger.is_late(self.site, &known.tag)?;
            self.sink.borrow_mut().ledger_records(vec![known.tag], Vec::new());
        }
        packer.study(&uid)?;
        packer.flush()?;
        self.sink.borrow_mut().objects(Some(study), objects)
    }

    /// The patients of whom the site has only a crosswalk row, or only a consent.
    fn other_patients(&self, packer: &mut Packer<'_>) -> Result<()> {
        let Handover { identities, consents, ledger, .. } = self.handover;
        packer.each(&CROSSWALK, |packer, rows| {
            let row = rows.into_iter().next().and_then(|fields| Row::parse(fields, &identities.issuers).ok());
            let own = row.filter(|it| self.is_own_issuer(it.parsed.local().issuer()));
            own.map_or(Ok(()), |it| packer.patient(it.parsed.local()))
        })?;
        // The keys are those of `machine::consent`.
        for first in 0..=u8::MAX {
            for (key, _) in ledger.state().read_prefix(&[DOMAIN, b'c', first], usize::MAX)? {
                if let Ok(id) = key[2..].try_into()
                    && let Some(patient) = consents.recorded_under(&ConsentId::from_bytes(id))?
                    && !packer.has_patient(&patient)
                    && self.history(&patient)?.consents.iter().any(|it| it.details.author == *self.site)
                {
                    packer.patient(&patient)?;
                    packer.flush()?;
                }
            }
        }
        Ok(())
    }

    /// This node has the key of every year in which it wrote a record.
    fn history(&self, patient: &Identifier) -> Result<History> {
        let Handover { keys, ledger, .. } = self.handover;
        let cached = keys.years().filter_map(|year| keys.cached(patient, year).transpose());
        let found = history::look_up(ledger.replica(), &cached.collect::<Result<Vec<_>>>()?)?;
        self.sink.borrow_mut().pruned(found.elsewhere());
        Ok(found)
    }

    fn is_common_issuer(&self, issuer: &Issuer) -> bool {
        let (config, is_it) = (&self.handover.config, |it: &str| normalised(it) == issuer.as_str());
        let is_default = is_it(&config.site_or_default(self.site.as_str()).issuer);
        config.shared_issuers.iter().any(|it| is_it(it))
            || (is_default && config.sites.iter().any(|it| it.id != *self.site && is_it(&it.issuer)))
    }

    fn is_own_issuer(&self, issuer: &Issuer) -> bool {
        let Handover { config, identities, .. } = self.handover;
        let is_default = normalised(&config.site_or_default(self.site.as_str()).issuer) == issuer.as_str();
        config.sites.len() == 1
            || identities.issuers.is_scoped_to(self.site.as_str(), issuer)
            || ((is_default || identities.issuers.former_site(issuer) == Some(self.site.as_str()))
                && !self.is_common_issuer(issuer))
    }

    fn rows(&self, packer: &mut Packer<'_>, patient: &Identifier) -> Result<()> {
        for row in self.handover.identities.rows.mentioning(patient)? {
            let (local, other) = (row.parsed.local(), row.parsed.identifier());
            if local == patient {
                packer.owner(&row)?;
                [other, &other.unified()].into_iter().try_for_each(|it| packer.patient(it))?;
            } else if row.is_merge() {
                packer.patient(local)?;
            }
        }
        if self.handover.is_unscoped(self.site, patient.issuer().as_str()) {
            self.issuers.borrow_mut().insert(patient.issuer().as_str().to_owned(), true);
        }
        Ok(())
    }

    fn patient(&self, packer: &mut Packer<'_>, patient: &Identifier) -> Result<()> {
        if self.has_rows_of(patient)? {
            self.rows(packer, patient)?;
        }
        self.handover.keys.years().try_for_each(|year| packer.owner(&(patient.clone(), year)))?;
        let History { mut studies, links, consents, .. } = self.history(patient)?;
        studies.retain(|it| it.details.site == *self.site);
        studies.iter().try_for_each(|it| packer.owner(it))?;
        consents.iter().try_for_each(|it| packer.owner(it))?;
        let links = links.iter().filter(|_| packer.is_exclusive(patient)).flat_map(|it| it.tags);
        let consents = consents.iter().filter(|it| it.details.author == *self.site).map(|it| it.details.consent);
        let tags = studies.iter().map(|it| it.place.tag).chain(links);
        self.sink.borrow_mut().ledger_records(tags.collect(), consents.collect());
        Ok(())
    }
}

impl Walk for SiteWalk<'_> {
    fn flush(&self, records: Vec<Record>, removal: Batch) -> Result<()> {
        self.sink.borrow_mut().records(records, removal)
    }

    fn is_exclusive(&self, patient: &Identifier) -> Result<bool> {
        Ok(self.is_own_issuer(patient.issuer())
            && self.handover.identities.studies_of(patient)?.iter().all(|it| it.site == self.site.as_str()))
    }

    fn has_rows_of(&self, patient: &Identifier) -> Result<bool> {
        Ok(!patient.kind().is_person_wide()
            && (self.is_own_issuer(patient.issuer())
                || self.is_common_issuer(patient.issuer())
                || self.handover.identities.studies_of(patient)?.iter().any(|it| it.site == self.site.as_str())))
    }

    fn visit(&self, packer: &mut Packer<'_>, owner: &dyn Any) -> Result<()> {
        if let Some(PinOf(study, pin)) = owner.downcast_ref() {
            return self.sink.borrow_mut().objects(None, read_pin(self.handover.catalogue.view(), study, pin)?);
        }
        if let Some(EvidenceOf(study)) = owner.downcast_ref() {
            return self.sink.borrow_mut().objects(None, read_evidence(self.handover.catalogue.view(), study)?);
        }
        if let Some(OwnStudy(uid)) = owner.downcast_ref()
            && let Some(study) = catalogue::study(self.handover.catalogue.view(), uid)?
        {
            return self.handover.audit.pack_accesses(packer, uid, lacks_early_accesses(packer.store, &study)?);
        }
        owner.downcast_ref().map_or(Ok(()), |patient| self.patient(packer, patient))
    }
}
