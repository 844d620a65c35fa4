//! From a hospital's own patient numbers to identifiers that hold elsewhere (DESIGN section 8).
//!
//! Modalities know hospital numbers only. A crosswalk (a file, a feed, the patient desk) says which of them belongs to
//! which resident number, passport and so on. This is the pure part: what the rows come to, and for one examination
//! under which identifiers it is registered. Reading files is `node`'s matter.
//!
//! A wrong link shows one patient another's examinations; a missing link is found and mended later. So whatever speaks
//! against a link stops it, and the examination is registered under the local number, *unlinked*.
//!
//! Invariants:
//! 1. What the rows come to does not depend on their order: two different values of one kind for one local number
//!    make that kind disputed, whichever came first, until one of them is taken back.
//! 2. Every examination has an identifier, and two unknown patients never share one.
//! 3. An identifier with a [`Defect`] links nothing, unless an operator has confirmed it for that patient.

use crate::identifier::{CheckMode, Defect, Identifier, IdentifierError, IdentifierKind, Issuer, NumberFault};
use crate::newborn::may_be_of_parent;
use crate::unknown_patient::{NamePattern, is_placeholder_patient_id, may_be_real_patient_id};
use crate::{CalendarDate, Demographics, Disagreement, PersonName, StudyDate, Uid};
use std::collections::{BTreeMap, BTreeSet};

/// Most identifiers of one local number; a row beyond is refused.
pub const CROSSWALK_IDENTIFIERS_MAX: usize = 16;
/// Most different statements of name, sex and birth date for one link; a row beyond is refused.
pub const CROSSWALK_STATEMENTS_MAX: usize = 16;
/// Marks a number that this program made for a patient without one. No issuer writes it.
const UNKNOWN_PREFIX: &str = "?study/";

/// One line of a crosswalk. Personal data; redacted in `Debug` by its parts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CrosswalkRow {
    local: Identifier,
    identifier: Identifier,
    demographics: Demographics,
    fault: Option<NumberFault>,
    is_confirmed: bool,
    real_name: Option<PersonName>,
}

/// Why a line is refused. The values are not repeated.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CrosswalkRowError {
    #[error(
        "the line has {found} fields; expected issuer, PatientID, identifier kind, value and optionally name, sex, \
         birth date (for an insurance number or passport, write the value as issuer/number)"
    )]
    Fields { found: usize },
    #[error("issuer or PatientID: {0}")]
    Local(IdentifierError),
    #[error("the PatientID is a placeholder such as 0 or UNKNOWN; it is shared by many patients and cannot be linked")]
    Placeholder,
    #[error("identifier: {0}")]
    Identifier(IdentifierError),
    #[error("the identifier is the same as the local patient ID, so there is nothing to link")]
    SameNumber,
}

impl CrosswalkRow {
    /// Parses the fields of one line: issuer, PatientID, kind, value, and optionally name, sex, birth date.
    pub fn parse(fields: &[&str], mode: CheckMode) -> Result<Self, CrosswalkRowError> {
        let (issuer, patient_id, kind, value, rest) = match fields {
            [issuer, patient_id, kind, value, rest @ ..] if rest.len() <= 3 => (issuer, patient_id, kind, value, rest),
            _ => return Err(CrosswalkRowError::Fields { found: fields.len() }),
        };
        if is_placeholder_patient_id(patient_id) && !may_be_real_patient_id(patient_id) {
            return Err(CrosswalkRowError::Placeholder);
        }
        let local = Issuer::parse(issuer)
            .and_then(|issuer| Identifier::hospital(issuer, patient_id))
            .map_err(CrosswalkRowError::Local)?;
        let (identifier, fault) = Identifier::parse(&format!("{}:{value}", kind.trim()))
            .and_then(|identifier| identifier.checked(mode))
            .map_err(CrosswalkRowError::Identifier)?;
        if identifier == local {
            return Err(CrosswalkRowError::SameNumber);
        }
        let field = |index: usize| rest.get(index).copied().unwrap_or_default();
        let demographics = Demographics::read(field(0), field(1), field(2));
        Ok(Self { local, identifier, demographics, fault, is_confirmed: false, real_name: None })
    }

    /// The hospital's own number.
    pub fn local(&self) -> &Identifier {
        &self.local
    }

    pub fn identifier(&self) -> &Identifier {
        &self.identifier
    }

    pub fn demographics(&self) -> &Demographics {
        &self.demographics
    }

    /// What is wrong with the number, when the rules of its kind were only asked to warn.
    pub fn fault(&self) -> Option<NumberFault> {
        self.fault
    }

    /// Why the row links nothing: the identifier's defect, unless it was confirmed.
    pub fn defect(&self) -> Option<Defect> {
        self.identifier.defect().filter(|defect| !(self.is_confirmed && defect.can_be_confirmed()))
    }

    /// The same row after an operator has compared the number with the patient's document.
    pub fn confirmed(self) -> Self {
        Self { is_confirmed: true, ..self }
    }

    /// The same row for a patient whose name reads as a newborn's, and was compared with the document.
    pub fn with_real_name(self, real_name: Option<PersonName>) -> Self {
        Self { real_name, ..self }
    }

    /// Whether the row gives a newborn a number that may be a parent's on that day.
    pub fn may_be_borrowed(&self, day: Option<StudyDate>) -> bool {
        self.demographics.may_borrow(&self.identifier, day) && !self.demographics.has_real_name(self.real_name.as_ref())
    }

    /// The same row with its identifier in the form of [`Identifier::unified`].
    pub fn unified(self) -> Self {
        Self { identifier: self.identifier.unified(), ..self }
    }

    /// The same row for another form of the local patient ID.
    pub fn with_local(self, local: Identifier) -> Self {
        Self { local, ..self }
    }
}

/// Numbers of one kind by one issuer: a patient has one of them at a time.
type Slot = (IdentifierKind, Issuer);

/// What the rows say of one local number.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct LocalPatient {
    slots: BTreeMap<Slot, BTreeMap<Identifier, BTreeSet<Demographics>>>,
    /// Identifiers with a defect. They neither link nor dispute.
    defective: BTreeSet<Identifier>,
    real_name: Option<PersonName>,
}

impl LocalPatient {
    fn identifiers(&self) -> usize {
        self.slots.values().map(BTreeMap::len).sum::<usize>() + self.defective.len()
    }
}

/// What a row came to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Inserted {
    New,
    /// The row was there already.
    Known,
    /// Another value of this kind is there for the same local number. Neither links until one is taken back.
    Disputed(IdentifierKind),
}

/// Why a row can't be taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the patient ID already has too many identifiers or names; check whether several patients share it")]
pub struct CrosswalkFull;

/// All rows of a site.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Crosswalk {
    locals: BTreeMap<Identifier, LocalPatient>,
    reverse: BTreeMap<Identifier, BTreeSet<Identifier>>,
}

/// Why an examination is registered under its local number only.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum UnlinkedReason {
    /// No row for this number yet.
    NoRow,
    /// The examination carries no usable PatientID, or a name that says nobody knows who it is.
    UnknownPatient,
    /// The name says newborn, and the number can't be shown to be the child's own rather than the mother's.
    Newborn,
    /// Two values of the kind for one number.
    Disputed(IdentifierKind),
    /// Examination and crosswalk, or examination and number, contradict each other: another person's card or a wrong
    /// number.
    Disagreement { kind: IdentifierKind, fields: Vec<Disagreement> },
}

impl std::fmt::Display for UnlinkedReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NoRow => f.write_str("no crosswalk row for this patient ID; add one to link the study"),
            Self::UnknownPatient => {
                f.write_str("the patient is unidentified; link the study once the patient is identified")
            }
            Self::Newborn => f.write_str(
                "the patient is a newborn; link the study once the child has its own identifier and a recorded \
                     birth date",
            ),
            Self::Disputed(kind) => write!(f, "the crosswalk has two {kind} identifiers for this patient; remove one"),
            Self::Disagreement { kind, fields } => {
                let fields: Vec<String> = fields.iter().map(ToString::to_string).collect();
                write!(
                    f,
                    "the study and the {kind} identifier disagree on {}; check that the identifier belongs to this \
                     patient",
                    fields.join(" and ")
                )
            }
        }
    }
}

/// Under which identifiers an examination is registered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resolution {
    /// The hospital's own number, or one made for this examination alone.
    pub local: Identifier,
    /// The numbers that link it, each without anything against it. Empty: unlinked.
    pub linked: BTreeSet<Identifier>,
    /// What stopped other links, or why there is none.
    pub stopped: Vec<UnlinkedReason>,
}

impl Resolution {
    pub fn is_linked(&self) -> bool {
        !self.linked.is_empty()
    }

    fn unlinked(local: Identifier, reason: UnlinkedReason) -> Self {
        Self { local, linked: BTreeSet::new(), stopped: vec![reason] }
    }
}

impl Crosswalk {
    /// Takes a row.
    pub fn insert(&mut self, row: CrosswalkRow) -> Result<Inserted, CrosswalkFull> {
        self.check_room(&row)?;
        let is_defective = row.defect().is_some();
        let CrosswalkRow { local, identifier, demographics, real_name, .. } = row;
        let kind = identifier.kind();
        let patient = self.locals.entry(local.clone()).or_default();
        patient.real_name = patient.real_name.take().max(real_name);
        if is_defective {
            self.reverse.entry(identifier.clone()).or_default().insert(local);
            return Ok(if patient.defective.insert(identifier) { Inserted::New } else { Inserted::Known });
        }
        let slot = patient.slots.entry((kind, identifier.issuer().clone())).or_default();
        let statements = slot.entry(identifier.clone()).or_default();
        let new = statements.insert(demographics);
        let disputed = slot.len() > 1;
        self.reverse.entry(identifier).or_default().insert(local);
        Ok(match (disputed, new) {
            (true, _) => Inserted::Disputed(kind),
            (false, true) => Inserted::New,
            (false, false) => Inserted::Known,
        })
    }

    /// Whether a row finds room. A statement that is dropped could be the one that contradicts, so what does not fit
    /// is refused.
    pub fn check_room(&self, row: &CrosswalkRow) -> Result<(), CrosswalkFull> {
        let CrosswalkRow { local, identifier, demographics, .. } = row;
        let Some(patient) = self.locals.get(local) else { return Ok(()) };
        let values = patient.slots.get(&(identifier.kind(), identifier.issuer().clone()));
        let room = match values.and_then(|values| values.get(identifier)) {
            Some(statements) => statements.len() < CROSSWALK_STATEMENTS_MAX || statements.contains(demographics),
            None => patient.defective.contains(identifier) || patient.identifiers() < CROSSWALK_IDENTIFIERS_MAX,
        };
        if room { Ok(()) } else { Err(CrosswalkFull) }
    }

    /// Takes a link back, whatever demographics it was given with. Answers whether it was there.
    pub fn remove(&mut self, local: &Identifier, identifier: &Identifier) -> bool {
        let Some(patient) = self.locals.get_mut(local) else { return false };
        let slot = (identifier.kind(), identifier.issuer().clone());
        let removed = patient.slots.get_mut(&slot).is_some_and(|values| values.remove(identifier).is_some());
        let removed = patient.defective.remove(identifier) || removed;
        patient.slots.retain(|_, values| !values.is_empty());
        if patient.identifiers() == 0 {
            self.locals.remove(local);
        }
        if let Some(locals) = self.reverse.get_mut(identifier) {
            locals.remove(local);
            if locals.is_empty() {
                self.reverse.remove(identifier);
            }
        }
        removed
    }

    /// The local numbers that rows connect with an identifier: the patient's old cards, and disputes too.
    pub fn locals_of(&self, identifier: &Identifier) -> impl Iterator<Item = &Identifier> {
        self.reverse.get(identifier).into_iter().flatten()
    }

    /// The numbers that rows give a local one, disputed and defective ones too.
    pub fn identifiers_of(&self, local: &Identifier) -> impl Iterator<Item = &Identifier> {
        let patient = self.locals.get(local).into_iter();
        patient.flat_map(|patient| patient.slots.values().flat_map(BTreeMap::keys).chain(&patient.defective))
    }

    /// Whether rows say now, without a dispute, that two numbers are one person's: directly, or by way of a local number that
    /// has both.
    pub fn states(&self, one: &Identifier, other: &Identifier) -> bool {
        let is_row = |local: &Identifier, identifier: &Identifier| {
            let slot = (identifier.kind(), identifier.issuer().clone());
            let values = self.locals.get(local).and_then(|patient| patient.slots.get(&slot));
            values.is_some_and(|values| values.len() == 1 && values.contains_key(identifier))
        };
        is_row(one, other)
            || is_row(other, one)
            || self.locals_of(one).any(|local| is_row(local, one) && is_row(local, other))
    }

    /// How many local numbers have rows.
    pub fn len(&self) -> usize {
        self.locals.len()
    }

    pub fn is_empty(&self) -> bool {
        self.locals.is_empty()
    }

    /// Under which identifiers an examination is registered. `patient_id` is the PatientID as it stands in the data
    /// set, under the issuer of the sender; `seen` is what the data set says of the person, and when it was `examined`.
    pub fn resolve(
        &self,
        issuer: &Issuer,
        patient_id: &str,
        study: &Uid,
        seen: &Demographics,
        examined: Option<StudyDate>,
    ) -> Resolution {
        let resolution =
            Identifier::hospital(issuer.clone(), patient_id).map(|local| self.links(local, seen, examined));
        match resolution {
            // A patient ID that looks like a placeholder counts only where a row vouches for it.
            Ok(resolution) if resolution.is_linked() || !is_shared_by_strangers(&resolution.local) => resolution,
            Ok(_) | Err(_) => Resolution::unlinked(unknown(issuer, study), UnlinkedReason::UnknownPatient),
        }
    }

    /// The identifiers that rows link to a local patient ID, for a person with these demographics.
    pub fn links(&self, local: Identifier, seen: &Demographics, examined: Option<StudyDate>) -> Resolution {
        let pattern = NamePattern::of(seen.name());
        if pattern == NamePattern::Unknown {
            return Resolution::unlinked(local, UnlinkedReason::UnknownPatient);
        }
        let Some(patient) = self.locals.get(&local).filter(|patient| !patient.slots.is_empty()) else {
            return Resolution::unlinked(local, UnlinkedReason::NoRow);
        };
        let mut resolution = Resolution { local, linked: BTreeSet::new(), stopped: Vec::new() };
        for ((kind, _), values) in &patient.slots {
            match link(*kind, values, pattern, patient.real_name.as_ref(), seen, examined) {
                Ok(identifier) => {
                    resolution.linked.insert(identifier.clone());
                }
                Err(reason) => resolution.stopped.push(reason),
            }
        }
        // Who was registered with another person's card has that person's other numbers too.
        if resolution.stopped.iter().any(|reason| matches!(reason, UnlinkedReason::Disagreement { .. })) {
            resolution.linked.clear();
        }
        if resolution.stopped.contains(&UnlinkedReason::Newborn) {
            resolution.linked.retain(|id| !may_be_of_parent(id, examined));
        }
        // Another form of a disputed number is disputed too.
        let is_disputed = |kind| resolution.stopped.contains(&UnlinkedReason::Disputed(kind));
        resolution.linked.retain(|id| id.unified() == *id || !is_disputed(id.unified().kind()));
        resolution
    }
}

fn is_shared_by_strangers(local: &Identifier) -> bool {
    is_placeholder_patient_id(local.reveal()) || local.defect().is_some()
}

/// The identifier of one kind, if nothing speaks against it.
fn link<'a>(
    kind: IdentifierKind,
    values: &'a BTreeMap<Identifier, BTreeSet<Demographics>>,
    pattern: NamePattern,
    real_name: Option<&PersonName>,
    seen: &Demographics,
    examined: Option<StudyDate>,
) -> Result<&'a Identifier, UnlinkedReason> {
    let mut values = values.iter();
    let (Some((identifier, statements)), None) = (values.next(), values.next()) else {
        return Err(UnlinkedReason::Disputed(kind));
    };
    if statements.iter().any(|said| said.may_borrow(identifier, examined) && !said.has_real_name(real_name)) {
        return Err(UnlinkedReason::Newborn);
    }
    let of_number =
        identifier.resident_facts().map(|facts| Demographics::new(None, Some(facts.sex()), Some(facts.birth_date())));
    if pattern == NamePattern::Newborn && !seen.has_real_name(real_name) {
        let is_born = is_newly_born(seen, examined);
        if !is_own_number_of_child(identifier, statements, of_number.as_ref(), seen, is_born) {
            return Err(UnlinkedReason::Newborn);
        }
    }
    let with_images = statements.iter().chain(&of_number).flat_map(|said| seen.disagreements(said));
    let with_number = of_number.iter().flat_map(|facts| statements.iter().flat_map(|said| facts.disagreements(said)));
    let fields: BTreeSet<Disagreement> = with_images.chain(with_number).collect();
    if fields.is_empty() {
        return Ok(identifier);
    }
    Err(UnlinkedReason::Disagreement { kind, fields: fields.into_iter().collect() })
}

/// Whether the data set's birth date can be the newborn's: examined under the mother's papers it often has hers.
fn is_newly_born(seen: &Demographics, examined: Option<StudyDate>) -> bool {
    let year_of = |date: CalendarDate| StudyDate::new(date).year();
    let born = seen.birth_date().map(|born| year_of(born.reveal()));
    born.zip(examined).is_some_and(|(born, examined)| (born..=born + 1).contains(&examined.year()))
}

/// Whether a number can be the newborn's own: birth certificates are, others when a birth date says so and agrees. A
/// newborn is examined under the mother's papers before it has its own.
fn is_own_number_of_child(
    identifier: &Identifier,
    statements: &BTreeSet<Demographics>,
    of_number: Option<&Demographics>,
    seen: &Demographics,
    is_newly_born: bool,
) -> bool {
    if identifier.kind() == IdentifierKind::BirthCertificate {
        return true;
    }
    let agrees = |said: &Demographics| is_newly_born && said.birth_date() == seen.birth_date();
    statements.iter().chain(of_number).any(agrees)
}

/// The number of an examination whose patient has none: unique by the examination, under the sender's issuer.
fn unknown(issuer: &Issuer, study: &Uid) -> Identifier {
    let number = format!("{UNKNOWN_PREFIX}{study}");
    Identifier::hospital(issuer.clone(), &number).unwrap_or_else(|error| unreachable!("prefix and UID fit: {error}"))
}

/// The UID of the one study that an identifier was made for, if it is such an identifier.
pub fn sole_study(identifier: &Identifier) -> Option<&str> {
    identifier.reveal().strip_prefix(UNKNOWN_PREFIX)
}

#[cfg(test)]
#[path = "crosswalk_tests.rs"]
mod tests;
