//! Journals revoked links. The journal has the last word, so a link from a backup stays revoked.

use tessera_storage::engine::Batch;

use super::Link;
use crate::Result;
use crate::store::journal::wire::Kind;
use crate::store::{Prefix, Store};

fn revoked_ids(link: &Link) -> impl Iterator<Item = &String> {
    link.experts.iter().filter(|it| it.is_revoked).map(|it| &it.id).chain(link.is_revoked.then_some(&link.id))
}

pub(super) fn put(store: &Store, batch: &mut Batch, link: &Link) {
    revoked_ids(link).for_each(|id| store.restrict(batch, Kind::RevokedLink, id.as_bytes(), &()));
    store.put(batch, Prefix::PortalLinks, link.id.as_bytes(), link);
}

pub(super) fn get(store: &Store, id: &str) -> Result<Option<Link>> {
    let Some(mut link) = store.get::<Link>(Prefix::PortalLinks, id.as_bytes())? else { return Ok(None) };
    let is_revoked = |id: &str| store.restriction::<()>(Kind::RevokedLink, id.as_bytes()).map(|it| it.is_some());
    link.is_revoked |= is_revoked(id)?;
    for expert in &mut link.experts {
        expert.is_revoked |= is_revoked(&expert.id)?;
    }
    Ok(Some(link))
}

pub(crate) fn seed_journal(store: &Store) -> Result<()> {
    let mut ids = Vec::new();
    store
        .vault()
        .for_each(&**store.engine(), Prefix::PortalLinks, |_, it: Link| ids.extend(revoked_ids(&it).cloned()))?;
    store.write_each(ids, |batch, id| {
        store.restrict(batch, Kind::RevokedLink, id.as_bytes(), &());
        Ok(())
    })
}
