//! Seals a command's statistics to its site's regulators, and opens them there.

use tessera_consensus::SiteId;
use tessera_consensus::wire::v1::{CommandBody, Kind};
use tessera_federation::blind::envelope::Envelope;
use tessera_federation::blind::{Binding, Part, SealingKey, StudyKey, open_sealed, seal_to};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{REGULATORS_MAX, STUDY, Sealed, StudySealed, StudyStatistics, Tag};
use tessera_federation::wire::v2::{self, TwoPartBody};

use crate::Result;
use crate::ledger::Ledger;

/// A command's sealed body. A regulator whose key is invalid misses the statistics.
pub(crate) fn two_part_body(
    ledger: &Ledger,
    site: &SiteId,
    (kind, public): (Kind, &[u8]),
    for_readers: Option<Sealed>,
    statistics: &impl Format,
    rng: &mut dyn rand::CryptoRng,
) -> Result<Vec<u8>> {
    statistics.validate()?;
    let (binding, plain) = (StudyKey::binding(kind, public), statistics.to_bytes());
    let seal = |regulator| seal_to(&regulator, Envelope::Statistics, &binding, &plain, rng).ok();
    let for_regulators = ledger.regulators_for(site)?.into_iter().filter_map(seal).take(REGULATORS_MAX).collect();
    Ok(TwoPartBody { version: v2::VERSION, for_readers, for_regulators }.to_bytes())
}

/// The statistics that such a body seals to this node.
pub(crate) fn open_statistics<T: Format>(sealing: &SealingKey, body: &CommandBody, sealed: &[u8]) -> Option<T> {
    let parts = TwoPartBody::from_bytes(sealed).ok()?.for_regulators;
    let own = parts.iter().find(|part| part.recipient == sealing.public())?;
    let binding = StudyKey::binding(body.kind, &body.public);
    T::from_bytes(&open_sealed(sealing, Envelope::Statistics, &binding, own).ok()?).ok()
}

/// The statistics that a study's record seals to this node.
pub(crate) fn open_study_statistics(sealing: &SealingKey, tag: &Tag, sealed: &[u8]) -> Option<StudyStatistics> {
    let (parts, own) = (StudySealed::from_bytes(sealed).ok()?.for_regulators, sealing.public());
    let part = parts.iter().find(|part| part.recipient == own)?;
    let binding = Binding::tag(STUDY, Part::Statistics, tag).bytes();
    StudyStatistics::from_bytes(&open_sealed(sealing, Envelope::Statistics, &binding, part).ok()?).ok()
}
