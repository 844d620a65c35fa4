//! Seals a command's statistics to the regulators, and opens them there.

use tessera_consensus::wire::v1::{CommandBody, Kind};
use tessera_federation::blind::envelope::Envelope;
use tessera_federation::blind::{SealingKey, StudyKey, open_sealed, seal_to};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{REGULATORS_MAX, Sealed};
use tessera_federation::wire::v2::{self, TwoPartBody};

use crate::Result;
use crate::ledger::Ledger;

/// A command's sealed body. A regulator whose key is invalid misses the statistics.
pub(crate) fn two_part_body(
    ledger: &Ledger,
    (kind, public): (Kind, &[u8]),
    for_readers: Option<Sealed>,
    statistics: &impl Format,
    rng: &mut dyn rand::CryptoRng,
) -> Result<Vec<u8>> {
    statistics.validate()?;
    let (binding, plain) = (StudyKey::binding(kind, public), statistics.to_bytes());
    let seal = |regulator| seal_to(&regulator, Envelope::Statistics, &binding, &plain, rng).ok();
    let for_regulators = ledger.regulators()?.into_iter().filter_map(seal).take(REGULATORS_MAX).collect();
    Ok(TwoPartBody { version: v2::VERSION, for_readers, for_regulators }.to_bytes())
}

/// The statistics that such a body seals to this node.
pub(crate) fn open_statistics<T: Format>(sealing: &SealingKey, body: &CommandBody, sealed: &[u8]) -> Option<T> {
    let parts = TwoPartBody::from_bytes(sealed).ok()?.for_regulators;
    let own = parts.iter().find(|part| part.recipient == sealing.public())?;
    let binding = StudyKey::binding(body.kind, &body.public);
    T::from_bytes(&open_sealed(sealing, Envelope::Statistics, &binding, own).ok()?).ok()
}
