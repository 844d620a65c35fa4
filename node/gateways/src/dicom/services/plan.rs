//! Finds the objects that a C-MOVE or C-GET names, opens their studies and audits the export.

use std::collections::BTreeSet;
use std::sync::Arc;

use dicom_core::header::Tag;
use dicom_dictionary_std::tags;
use dicom_object::InMemDicomObject;
use tessera_archive::access::{AccessError, RequestContext, StudyAccess};
use tessera_archive::internal::withheld_reports;
use tessera_archive::query::matching::list;
use tessera_archive::query::{self, Query, StudyMatch};
use tessera_base::internal::spawn_blocking;
use tessera_dicom::dimse::{identifier, status};
use tessera_services::devices::outgoing;
use tessera_services::dimse::scu::Outgoing;
use tessera_site::catalogue::{Description, ObjectRecord};
use tessera_site::message;

use super::exchange::{End, Outcome};
use super::keys::{Level, Model, PatientKeys, single_value, tag_number};
use super::requester::Requester;

/// Responses count sub-operations in 16 bits.
const OBJECTS_MAX: usize = u16::MAX as usize;

/// The unique keys of a request. An empty set selects everything.
#[derive(Clone)]
pub(super) struct Selection {
    level: Level,
    patient: PatientKeys,
    studies: BTreeSet<String>,
    series: BTreeSet<String>,
    instances: BTreeSet<String>,
    /// Finds the studies, if the request names none.
    search: Query,
}

#[derive(Default)]
pub(super) struct Plan {
    pub objects: Vec<Arc<dyn Outgoing>>,
    /// Why something that the request names is not among them.
    pub omission: Option<String>,
}

const NOT_HELD: &str = "not held here; a user must first fetch another site's study";
const REPORT_WITHHELD: &str = "report withheld until corrected: critical finding withdrawn";

fn too_many() -> End {
    Outcome::new(status::CANNOT_COUNT_MATCHES, "more than 65535 objects; retrieve fewer studies at once").into()
}

impl Selection {
    pub fn of(request: &InMemDicomObject, model: Model) -> Result<Self, End> {
        let level = Level::of(request, model)?;
        let uids = |of: Level| {
            let mut uids = list(&identifier::text(request, of.unique_key()));
            uids.retain(|uid| of <= level && !matches!(uid.as_str(), "" | "*"));
            uids
        };
        let is_named = match level {
            Level::Patient => single_value(request, tags::PATIENT_ID).is_some(),
            level => !uids(level).is_empty(),
        };
        if !is_named {
            let why = format!("the unique key {} needs a value without wildcards", level.unique_key());
            return Err(Outcome::new(status::INVALID_IDENTIFIER, why).into());
        }
        let mut search = Query::default();
        let keys: &[Tag] = match level {
            Level::Patient => &[tags::PATIENT_ID, tags::ISSUER_OF_PATIENT_ID],
            _ => &[level.unique_key()],
        };
        for tag in keys {
            search.add_tag(tag_number(*tag), &identifier::text(request, *tag))?;
        }
        let (studies, series, instances) = (uids(Level::Study), uids(Level::Series), uids(Level::Image));
        Ok(Self { level, patient: PatientKeys::of(request)?, studies, series, instances, search })
    }

    /// `purpose` describes the transfer in the audit trail.
    pub async fn plan(self, requester: Arc<Requester>, destination: Option<String>) -> Result<Plan, End> {
        let studies = if self.studies.is_empty() { self.find_studies(&requester).await? } else { self.studies.clone() };
        let (selection, mut plan) = (Arc::new(self), Plan::default());
        let (mut opened, mut count) = (Vec::new(), 0);
        for study in studies {
            match selection.open(&requester, study).await {
                Ok(Some((proof, objects))) => {
                    if selection.level <= Level::Study && lacks_report(&requester, &proof).await? {
                        plan.omission = Some(REPORT_WITHHELD.to_owned());
                    }
                    count += objects.len();
                    opened.push((proof, objects));
                }
                Ok(None) => plan.omission = Some(NOT_HELD.to_owned()),
                Err(End::Final(outcome)) => plan.omission = Some(outcome.comment),
                Err(broken) => return Err(broken),
            }
            if count > OBJECTS_MAX {
                return Err(too_many());
            }
        }
        let found = opened.iter().flat_map(|(_, objects)| objects).map(|object| &object.description);
        if count == 0 || !selection.is_covered_by(found) {
            plan.omission.get_or_insert_with(|| NOT_HELD.to_owned());
        }
        let Requester { node, access, caller, .. } = &*requester;
        for (proof, objects) in opened {
            let detail = match &destination {
                Some(title) => message!("C-MOVE to {title}, {} objects", objects.len()),
                None => message!("C-GET, {} objects", objects.len()),
            };
            match outgoing::prepare(&node.site, access, &proof, &caller.site, objects).await {
                Ok(objects) => {
                    node.site.users.audit.log_export(caller, &proof.concerning(), detail).await?;
                    plan.objects.extend(objects);
                }
                Err(error) => plan.omission = Some(error.to_string()),
            }
        }
        Ok(plan)
    }

    /// Whether every series or instance that the request lists is among these objects.
    fn is_covered_by<'a>(&self, objects: impl Iterator<Item = &'a Description>) -> bool {
        match self.level {
            Level::Patient | Level::Study => true,
            Level::Series => objects.map(|it| &it.series).collect::<BTreeSet<_>>().len() == self.series.len(),
            Level::Image => objects.map(|it| &it.sop_instance).collect::<BTreeSet<_>>().len() == self.instances.len(),
        }
    }

    async fn find_studies(&self, requester: &Arc<Requester>) -> Result<BTreeSet<String>, End> {
        let (access, search, mut studies) = (&requester.access, self.search.clone(), BTreeSet::new());
        match self.level {
            Level::Patient | Level::Study => return self.patient_studies(requester).await,
            Level::Series => {
                let mut matches = query::all_series(access, search, None).await?;
                while let Some(series) = matches.next().await? {
                    studies.insert(series.description.study);
                }
            }
            Level::Image => {
                let mut matches = query::all_instances(access, search, None).await?;
                while let Some(instance) = matches.next().await? {
                    studies.insert(instance.description.study);
                }
            }
        }
        Ok(studies)
    }

    async fn patient_studies(&self, requester: &Arc<Requester>) -> Result<BTreeSet<String>, End> {
        let (device, patient) = (requester.clone(), self.patient.clone());
        let copies = spawn_blocking(move || device.copies_of(&patient)).await??;
        let (mut studies, mut issuers): (BTreeSet<String>, BTreeSet<String>) = copies.into_iter().unzip();
        let mut matches = query::all_studies(&requester.access, self.search.clone(), None).await?;
        while let Some(found) = matches.next().await? {
            // A working copy is listed without a patient ID.
            if let StudyMatch::Local(found) = found
                && !found.description.patient_id.is_empty()
            {
                studies.insert(found.description.study);
                issuers.insert(found.description.issuer);
            }
            if studies.len() > OBJECTS_MAX {
                return Err(too_many());
            }
        }
        if issuers.len() > 1 {
            let why = "several patients have this PatientID; add IssuerOfPatientID";
            return Err(Outcome::new(status::INVALID_IDENTIFIER, why).into());
        }
        Ok(studies)
    }

    /// `None` if the device may not have the study, whatever the reason, so that it learns nothing about it.
    async fn open(
        self: &Arc<Self>,
        requester: &Arc<Requester>,
        study: String,
    ) -> Result<Option<(StudyAccess, Vec<ObjectRecord>)>, End> {
        let (device, uid) = (requester.clone(), study.clone());
        if !spawn_blocking(move || device.holding(&uid)).await??.matches(|id, issuer| self.patient.matches(id, issuer))
        {
            requester.record_withheld(&study);
            return Ok(None);
        }
        // A request without patient, purpose and user never causes a fetch.
        let proof = requester.access.open_to_send(&study, &RequestContext::default()).await?;
        let (selection, access) = (self.clone(), requester.access.clone());
        let list = move || {
            let series = only(&selection.series);
            let mut objects = match access.objects(&proof, series, series.and(only(&selection.instances))) {
                Err(AccessError::ObjectNotFound) => return Ok(None),
                objects => objects?,
            };
            let has = |uids: &BTreeSet<String>, uid: &String| uids.is_empty() || uids.contains(uid);
            objects.retain(|ObjectRecord { description: it, .. }| {
                has(&selection.series, &it.series) && has(&selection.instances, &it.sop_instance)
            });
            Ok::<_, End>((!objects.is_empty()).then_some((proof, objects)))
        };
        spawn_blocking(list).await?
    }
}

async fn lacks_report(requester: &Requester, proof: &StudyAccess) -> Result<bool, End> {
    let access = requester.access.clone();
    let proof = proof.clone();
    let withheld = spawn_blocking(move || withheld_reports(&access, &proof)).await??;
    Ok(!withheld.is_empty())
}

fn only(uids: &BTreeSet<String>) -> Option<&str> {
    uids.first().filter(|_| uids.len() == 1).map(String::as_str)
}
