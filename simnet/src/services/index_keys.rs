//! Runs with shared index keys: the patients' true keys, a dealer that cheats, and what must hold of the sharing.

use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_consensus::Lane;
use tessera_federation::blind::{Combiner, IdentifierKey, KeyAsk, KeyShare, blind};
use tessera_federation::machine::index_keys::{self, Round, Sharing};
use tessera_federation::wire::Format;
use tessera_federation::wire::v3::KEY_DEALING;
use tessera_policy::Identifier;
use tessera_site::Result;
use tessera_site::submission::CommandContext;
use tessera_storage::engine::Batch;

use super::Services;
use crate::founding::YEAR;
use crate::journal::Promise;
use crate::plan::stream;

/// The keys that these shares give; none if they are too few.
pub(super) fn keys_from(shares: &[KeyShare], identifiers: &[Identifier]) -> BTreeMap<Identifier, IdentifierKey> {
    let mut rng = stream(0, "true keys");
    let key_of = |identifier: &Identifier| {
        let (request, blinding) = blind(vec![KeyAsk { identifier: identifier.clone(), year: YEAR }], &mut rng).ok()?;
        let commitment = shares.first()?.commitment();
        let mut combiner = Combiner::new(&blinding, |_| Some(commitment.clone())).ok()?;
        for share in shares.iter().take(commitment.threshold()) {
            combiner.add(&[share.evaluate(&request.years[0], &mut rng).ok()?]).ok()?;
        }
        Some((identifier.clone(), combiner.keys()?.pop()?))
    };
    identifiers.iter().filter_map(key_of).collect()
}

impl Services {
    fn sharing(&self) -> Result<Option<Sharing>> {
        Ok(index_keys::sharing(self.site.base.ledger.state(), YEAR)?)
    }

    fn open_round(&self) -> Result<Option<Round>> {
        let ledger = &self.site.base.ledger;
        Ok(index_keys::open_round(ledger.state(), ledger.replica().federation(), YEAR, ledger.known_until()?)?)
    }

    /// Deals invalid shares in every round, ahead of the site's own worker, whose dealing is then a repeat.
    pub(super) async fn deal_badly(self: Arc<Self>) {
        loop {
            let grew = self.site.base.ledger.on_growth();
            self.queue_bad_dealing().unwrap_or_else(|error| self.judge(&error));
            grew.await;
        }
    }

    fn queue_bad_dealing(&self) -> Result<()> {
        let base = &self.site.base;
        let (node, mut rng) = (base.ledger.node(), base.ports.runtime.rng());
        let round = self.open_round()?;
        let Some(round) = round else { return Ok(()) };
        if round.has_complaint() || self.sharing()?.is_some_and(|it| it.round.has_complaint()) {
            self.note("invalid share reported");
        }
        let share = self.sharing()?.and_then(|it| it.open(&node, &self.witness.sealing_key(self.host)));
        let [bad, other] = [(); 2].map(|()| round.deal(&node, share.as_ref(), &mut rng));
        let (Some(mut bad), Some(mut other)) = (bad, other) else { return Ok(()) };
        // With a single victim, the others can still install the dealing, and must then repair the sharing.
        let victim = usize::from(round.holders()[0].0 == node);
        bad.dealing.shares[victim] = other.dealing.shares[victim].take();
        let draft = CommandContext::None.draft(Lane::Urgent, KEY_DEALING, bad.to_bytes(), None);
        base.commands.enqueue(vec![draft], Batch::new()).map(drop)
    }

    /// 1 until exactly the core's nodes have confirmed shares.
    pub(super) fn unshared_keys(&self) -> Result<usize> {
        let is_unconfirmed = self.sharing()?.is_some_and(|it| it.custodians().nodes.len() < it.round.holders().len());
        Ok(usize::from(is_unconfirmed || self.open_round()?.is_some()))
    }

    /// The last sharing must give the keys that the first one gave.
    pub(super) fn check_sharing(&self) -> Result<()> {
        let Some(sharing) = self.sharing()? else { return Ok(()) };
        let patient = crate::founding::identifier(0);
        let keys = keys_from(&self.witness.shares_of(&sharing), std::slice::from_ref(&patient));
        match keys.get(&patient).zip(self.witness.key(&patient)) {
            Some((last, first)) if last.secret_bytes() == first.secret_bytes() => self.note("index tags unchanged"),
            _ => self.breach(Promise::NothingLost, "the shares no longer give the index key".into()),
        }
        Ok(())
    }
}
