//! The passes over this node's patients: one carries their denials, and one holds back those who may have more.

use std::collections::BTreeSet;

use tessera_consensus::replica::Replica;
use tessera_consensus::{FederationId, kernel};
use tessera_federation::history;
use tessera_policy::Identifier;

use super::source::{Source, known_until};
use super::{Joining, Proceed};
use crate::catalogue::{self, StudyRecord};
use crate::features::consent::{Carrier, ConsentRecords};
use crate::features::former::{FORMER_FEDERATIONS, FORMER_PATIENTS, FormerFederation, FormerPatient, Stage};
use crate::features::patients::{CROSSWALK, Row};
use crate::{Result, SiteError};

const STUDIES_PER_READ: usize = 1_000;

/// The identifiers that a pass has visited, in 16 bytes each.
#[derive(Default)]
struct Visited(BTreeSet<[u8; 16]>);

impl Visited {
    fn insert(&mut self, identifier: &Identifier) -> bool {
        let hash = blake3::hash(&identifier.canonical_bytes());
        self.0.insert(std::array::from_fn(|at| hash.as_bytes()[at]))
    }
}

/// How far a pass over the own studies has come. It leaves out those that arrive meanwhile.
pub(super) struct Patients {
    after: String,
    began_ms: u64,
    visited: Visited,
}

fn identifiers_in(row: &Row) -> [Identifier; 3] {
    [row.parsed.local().clone(), row.parsed.identifier().clone(), row.parsed.identifier().unified()]
}

impl Joining {
    pub(super) fn carry_patients(
        &self,
        id: FederationId,
        replica: Option<&Replica>,
        proceed: Proceed<'_>,
    ) -> Result<()> {
        tracing::info!(federation = id.short(), "carrying over the restrictions of a former federation");
        let source = Source::open(self.store.in_federation(id), replica, self.recorder.clock.now())?;
        let former = ConsentRecords::new(source.store.clone(), self.ledger.clone());
        let (read, counts) = Default::default();
        let mut carrier = Carrier { config: &self.config, recorder: &self.recorder, former, replica, read, counts };
        let mut summary = FormerFederation::new(id, Stage::Done);
        (summary.is_earlier_join, summary.known_until) =
            (self.is_earlier_join(id)?, replica.map(known_until).transpose()?);
        let patients = self.patients();
        carrier.carry_local()?;
        if let Some(replica) = replica {
            self.read_ledger(&source, replica, &mut carrier, proceed)?;
        }
        if replica.is_some() || !summary.is_earlier_join {
            self.hold((&summary, &source), patients, &mut carrier, proceed)?;
        }
        summary.counts = carrier.counts;
        summary.holds_everybody = summary.counts.unread > 0 && self.has_lost_keys(id)?;
        FORMER_FEDERATIONS.write(&self.store, &id, &summary)?;
        self.changes.local_change();
        Ok(())
    }

    fn read_ledger(
        &self,
        source: &Source<'_>,
        replica: &Replica,
        carrier: &mut Carrier<'_>,
        proceed: Proceed<'_>,
    ) -> Result<()> {
        let mut visited = Visited::default();
        let mut read = |carrier: &mut Carrier<'_>, identifier: &Identifier| -> Result<()> {
            if visited.insert(identifier) {
                carrier.carry_found(identifier, &history::consents(replica, &source.keys(identifier)?)?.consents)?;
            }
            proceed()
        };
        Carrier::identifiers(&self.store).try_for_each(|identifier| read(carrier, &identifier?))?;
        // A node that worked alone recorded every consent itself, and so knows their identifiers.
        let has_more = kernel::nodes(replica.view())?.len() > 1 || source.count_unread(carrier)?.is_some();
        if has_more {
            for rows in CROSSWALK.scan(&self.store) {
                // A row that the present rules refuse links nobody.
                let rows = rows?.into_iter().filter_map(|fields| self.identities.rows.parse(fields).ok());
                rows.flat_map(|it| identifiers_in(&it)).try_for_each(|it| read(carrier, &it))?;
            }
            let mut patients = self.patients();
            while let Some(page) = self.next_identifiers(&mut patients)? {
                page.iter().try_for_each(|it| read(carrier, it))?;
            }
        }
        let registered = |identifier: &Identifier| if has_more { read(carrier, identifier) } else { proceed() };
        let erasures =
            self.registrations.carry_erasures((&source.store, replica), self.recorder.clock.now(), registered)?;
        carrier.counts.erasures = erasures;
        Ok(())
    }

    /// Marks and counts the identifiers that an unread denial may concern.
    fn hold(
        &self,
        (former, source): (&FormerFederation, &Source<'_>),
        mut patients: Patients,
        carrier: &mut Carrier<'_>,
        proceed: Proceed<'_>,
    ) -> Result<()> {
        let Some(last_year) = source.count_unread(carrier)? else { return Ok(()) };
        let mut count = 0;
        let mut hold = |identifier: &Identifier| -> Result<()> {
            let is_held = source.follow_links(carrier, identifier, last_year)? && !former.is_earlier_join;
            let mut patient = FormerPatient::of(&self.store, identifier)?;
            let has_changed =
                if is_held { patient.unread_in.insert(former.id) } else { patient.unread_in.remove(&former.id) };
            if has_changed {
                FORMER_PATIENTS.write(&self.store, identifier, &patient)?;
            }
            count += u64::from(is_held);
            proceed()
        };
        while let Some(page) = self.next_identifiers(&mut patients)? {
            page.iter().try_for_each(&mut hold)?;
        }
        // Without the ledger, even this node's own denials may be unread.
        if source.replica.is_none() {
            Carrier::identifiers(&self.store).try_for_each(|identifier| hold(&identifier?))?;
        }
        carrier.counts.held = source.count_unread(carrier)?.map_or(0, |_| count);
        Ok(())
    }

    pub(super) fn patients(&self) -> Patients {
        Patients { after: String::new(), began_ms: self.recorder.clock.wall().0, visited: Visited::default() }
    }

    /// The identifiers of the next studies' patients that the pass has not met yet. `None` at its end.
    pub(super) fn next_identifiers(&self, pass: &mut Patients) -> Result<Option<Vec<Identifier>>> {
        let studies = catalogue::studies_after(self.registrations.catalogue.view(), &pass.after, STUDIES_PER_READ)?;
        let (Some(last), mut found) = (studies.last(), Vec::new()) else { return Ok(None) };
        pass.after.clone_from(&last.description.study);
        let meanwhile = pass.began_ms + 1..=self.recorder.clock.wall().0;
        for study in studies.iter().filter(|it| it.fetched_from.is_none() && !meanwhile.contains(&it.first_received_ms))
        {
            found.extend(self.identifiers_of(study)?.into_iter().filter(|it| pass.visited.insert(it)));
        }
        Ok(Some(found))
    }

    fn identifiers_of(&self, study: &StudyRecord) -> Result<Vec<Identifier>> {
        let resolution = match self.identities.resolve(study) {
            Ok(resolution) => resolution,
            Err(error @ SiteError::Storage(_)) => return Err(error),
            // Such a study is disclosed to nobody.
            Err(_) => return Ok(Vec::new()),
        };
        let mut all = self.identities.own_former_identifiers(&resolution.local)?;
        all.extend(self.identities.rows.mentioning(&resolution.local)?.iter().flat_map(identifiers_in));
        all.extend(resolution.linked.into_iter().chain([resolution.local]));
        Ok(all)
    }
}
