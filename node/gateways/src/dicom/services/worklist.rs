//! Modality worklist C-FIND (PS3.4 annex K), with one scheduled procedure step for each open order.

use std::sync::Arc;

use dicom_core::header::{Header, Tag, VR};
use dicom_dictionary_std::tags::*;
use dicom_object::InMemDicomObject;
use tessera_archive::query::audit_term;
use tessera_archive::query::matching::{Rule, date_and_time_match};
use tessera_base::internal::spawn_blocking;
use tessera_dicom::dimse::identifier::{self, Identifier, sequence, text_element};
use tessera_dicom::elements::vr_of;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::orders::{Order, worklist_accession};
use tessera_site::message;
use tessera_site::text::Message;

use super::exchange::{End, Exchange, Outcome};
use super::find::BATCH_MAX;
use super::requester::Requester;
use super::{keys, rows};

const STEP: Tag = SCHEDULED_PROCEDURE_STEP_SEQUENCE;
const CODE: Tag = REQUESTED_PROCEDURE_CODE_SEQUENCE;
const STATION: &[Tag] = &[STEP, SCHEDULED_STATION_AE_TITLE];
const STEP_MODALITY: &[Tag] = &[STEP, MODALITY];
const START_DATE: &[Tag] = &[STEP, SCHEDULED_PROCEDURE_STEP_START_DATE];
const START_TIME: &[Tag] = &[STEP, SCHEDULED_PROCEDURE_STEP_START_TIME];
const REASON_CHARS_MAX: usize = 64;
const CODE_CHARS_MAX: usize = 16;

type Getter = fn(&Order) -> &str;

/// The supported attributes, each with the sequences that lead to it.
const ATTRIBUTES: [(&[Tag], Getter); 27] = [
    (&[ACCESSION_NUMBER], |it| &it.details.accession),
    (&[REFERRING_PHYSICIAN_NAME], |it| &it.details.referring_physician),
    (&[PATIENT_NAME], |it| &it.details.patient.name),
    (&[PATIENT_ID], |it| &it.details.patient.patient_id),
    (&[ISSUER_OF_PATIENT_ID], |it| &it.details.patient.issuer),
    (&[PATIENT_BIRTH_DATE], |it| &it.details.patient.birth_date),
    (&[PATIENT_SEX], |it| &it.details.patient.sex),
    (&[STUDY_INSTANCE_UID], |it| &it.study_uid),
    (&[REQUESTING_PHYSICIAN], |it| &it.details.requesting_physician),
    (&[REQUESTED_PROCEDURE_DESCRIPTION], |it| description(it)),
    (&[CODE, CODE_VALUE], |it| if_coded(it, &it.details.procedure_code)),
    (&[CODE, CODING_SCHEME_DESIGNATOR], |it| if_coded(it, &it.details.procedure_scheme)),
    (&[CODE, CODE_MEANING], |it| if_coded(it, description(it))),
    (&[ADMISSION_ID], |it| &it.details.visit),
    (&[CURRENT_PATIENT_LOCATION], |it| &it.details.location),
    (STEP_MODALITY, |it| &it.details.modality),
    (STATION, |it| &it.details.station_ae),
    (START_DATE, |it| &it.details.scheduled_date),
    (START_TIME, |it| &it.details.scheduled_time),
    (&[STEP, SCHEDULED_PROCEDURE_STEP_DESCRIPTION], |it| description(it)),
    (&[STEP, SCHEDULED_PROCEDURE_STEP_ID], |it| &it.details.step_id),
    (&[STEP, SCHEDULED_PROCEDURE_STEP_STATUS], |_| "SCHEDULED"),
    (&[REQUESTED_PROCEDURE_ID], |it| &it.details.requested_procedure_id),
    (&[REASON_FOR_THE_REQUESTED_PROCEDURE], |it| reason(it)),
    (&[REQUESTED_PROCEDURE_PRIORITY], |it| &it.details.priority),
    (&[PLACER_ORDER_NUMBER_IMAGING_SERVICE_REQUEST], |it| &it.details.placer_number),
    (&[FILLER_ORDER_NUMBER_IMAGING_SERVICE_REQUEST], |it| &it.details.filler_number),
];

fn description(order: &Order) -> &str {
    let details = &order.details;
    if details.procedure_text.is_empty() { &details.procedure_code } else { details.description() }
}

fn reason(order: &Order) -> &str {
    let text = order.details.reason.as_str();
    text.char_indices().nth(REASON_CHARS_MAX).map_or(text, |(end, _)| text[..end].trim_end())
}

/// A code item is valid only with a short value and a scheme.
fn if_coded<'a>(order: &Order, value: &'a str) -> &'a str {
    let is_code = (1..=CODE_CHARS_MAX).contains(&order.details.procedure_code.chars().count());
    if is_code && !order.details.procedure_scheme.is_empty() { value } else { "" }
}

struct Search {
    request: Identifier,
    /// The calling AE title. An order that names no station is offered to every one.
    station: String,
    /// The modalities that were asked for by name.
    modalities: Vec<String>,
    rules: Vec<(Vec<Tag>, Rule)>,
    /// The conditions as they were given, for the audit trail.
    terms: Vec<Message>,
    ignores_keys: bool,
}

pub(super) async fn answer(
    exchange: &mut Exchange<'_>,
    requester: Arc<Requester>,
    request: Identifier,
) -> Result<Outcome, End> {
    let (keys, station) = (request.data.clone(), requester.sender.calling_ae.as_str().to_owned());
    let mut search =
        Search { request, station, modalities: Vec::new(), rules: Vec::new(), terms: Vec::new(), ignores_keys: false };
    search.add_rules(&keys, &[])?;
    let (site, caller) = (&requester.node.site, &requester.caller);
    let detail = match &search.terms[..] {
        [] => "worklist".into(),
        terms => message!("worklist {}", Message::join(terms, "; ")),
    };
    site.users.audit.log_access(caller, Action::Search, Concerning::Nobody, detail).await?;
    let mut orders = site.orders.scheduled(&caller.site);
    orders.retain(|order| search.matches(order));
    let patients = orders.iter().map(|it| Concerning::Local(it.site.clone(), it.patient.clone())).collect();
    site.users.audit.record_listed(caller, "worklist", patients).await?;
    let search = Arc::new(search);
    for batch in orders.chunks(BATCH_MAX) {
        exchange.check_cancelled()?;
        requester.recheck()?;
        let (batch, found, syntax) = (batch.to_vec(), search.clone(), exchange.context.transfer_syntax.clone());
        let encode = move |order: Arc<Order>| {
            let mut order = Arc::unwrap_or_clone(order);
            order.details.accession = worklist_accession(&order.details.accession);
            identifier::encode(&found.response(&order, &found.request.data, &[]), &syntax, found.request.charset)
        };
        let responses = spawn_blocking(move || batch.into_iter().map(encode).collect::<Result<Vec<_>, _>>()).await??;
        exchange.send_matches(responses, search.ignores_keys).await?;
    }
    Ok(Outcome::success())
}

impl Search {
    fn add_rules(&mut self, keys: &InMemDicomObject, parents: &[Tag]) -> Result<(), Outcome> {
        for key in keys.iter().filter(|key| key.tag() != TIMEZONE_OFFSET_FROM_UTC) {
            let (tag, path) = (key.tag(), [parents, &[key.tag()]].concat());
            let value = identifier::text(keys, tag);
            if let Some([item, ..]) = key.items() {
                self.add_rules(item, &path)?;
            } else if ATTRIBUTES.iter().all(|(known, _)| *known != path) {
                self.ignores_keys |= !keys::is_private_creator(tag) && !matches!(value.as_str(), "" | "*");
            } else if let Some(rule) = keys::rule(tag, vr_of(tag), &value)? {
                self.terms.push(audit_term(&tag.to_string(), &value));
                if path == STEP_MODALITY
                    && let Rule::OneOf(asked) = &rule
                {
                    self.modalities.extend(asked.iter().cloned());
                }
                self.rules.push((path, rule));
            }
        }
        Ok(())
    }

    fn value<'a>(&'a self, order: &'a Order, path: &[Tag]) -> Option<&'a str> {
        let value = ATTRIBUTES.iter().find(|(known, _)| *known == path).map(|(_, get)| get(order))?;
        Some(match self.modalities.iter().find(|it| order.details.suits(it)) {
            Some(asked) if path == STEP_MODALITY && self.modalities.iter().all(|it| it != value) => asked.as_str(),
            _ if value.is_empty() && path == STATION => self.station.as_str(),
            _ => value,
        })
    }

    /// One of several stations is enough, and either form of a long accession number.
    fn satisfies(&self, order: &Order, path: &[Tag], rule: &Rule) -> bool {
        let value = self.value(order, path).unwrap_or_default();
        value.split('\\').any(|it| rule.matches(it))
            || (path == [ACCESSION_NUMBER] && rule.matches(&worklist_accession(value)))
    }

    /// A date range and a time range are one period (PS3.4 table K.6-1).
    fn matches(&self, order: &Order) -> bool {
        let rule = |wanted: &[Tag]| self.rules.iter().find(|(path, _)| path == wanted).map(|(_, rule)| rule);
        let mut others = self.rules.iter().filter(|(path, _)| path != START_DATE && path != START_TIME);
        let (date, time) = (&order.details.scheduled_date, &order.details.scheduled_time);
        date_and_time_match(rule(START_DATE), rule(START_TIME), date, time)
            && others.all(|(path, rule)| self.satisfies(order, path, rule))
    }

    /// The attributes that `keys` name below `parents`.
    fn response(&self, order: &Order, keys: &InMemDicomObject, parents: &[Tag]) -> InMemDicomObject {
        let elements = keys.iter().map(|key| {
            let (tag, path) = (key.tag(), [parents, &[key.tag()]].concat());
            if key.vr() != VR::SQ {
                return self.value(order, &path).map_or_else(|| rows::empty(tag, key.vr()), |it| text_element(tag, it));
            }
            let inside = || ATTRIBUTES.iter().filter(|(known, _)| known.split_last().is_some_and(|it| it.1 == path));
            if inside().all(|(_, get)| get(order).is_empty()) {
                return rows::empty(tag, VR::SQ);
            }
            // A sequence without keys asks for all its attributes.
            let all =
                || inside().filter_map(|(known, _)| Some(text_element(*known.last()?, self.value(order, known)?)));
            let item = match key.items().and_then(<[_]>::first).filter(|item| item.iter().next().is_some()) {
                Some(item) => self.response(order, item, &path),
                None => InMemDicomObject::from_element_iter(all()),
            };
            sequence(tag, vec![item])
        });
        InMemDicomObject::from_element_iter(elements)
    }
}
