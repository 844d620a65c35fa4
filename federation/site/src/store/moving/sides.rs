//! Moves the records of which each party has its own. The asked party's key says whether both are on this node.

use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_consensus::SiteId;

use super::{Adopter, Packer};
use crate::store::Table;
use crate::{Result, SiteConfig};

pub(crate) struct Side<'a, I> {
    pub id: I,
    pub site: &'a SiteId,
    /// `None` in the asking party's record.
    pub asked_by: Option<&'a SiteId>,
}

pub(crate) trait Sided: Serialize + DeserializeOwned + 'static {
    type Id: Copy;

    fn side(&self) -> Side<'_, Self::Id>;

    fn key(&self, config: &SiteConfig) -> (Self::Id, bool) {
        (self.side().id, self.side().asked_by.is_some_and(|it| config.is_own(it)))
    }
}

impl Packer<'_> {
    fn stored_key<V: Sided>(&self, table: &Table<(V::Id, bool), V>, value: &V) -> Result<(V::Id, bool)> {
        let Side { id, asked_by, .. } = value.side();
        Ok((id, asked_by.is_some() && table.contains(self.store, &(id, true))?))
    }

    pub fn take_sides<V: Sided>(&mut self, table: &Table<(V::Id, bool), V>) -> Result<()> {
        self.each(table, |this, it| match it.side().site == this.site {
            true => this.take(table, &this.stored_key(table, &it)?).and_then(|()| this.owner(&it)),
            false => Ok(()),
        })
    }

    /// Gives the records that the moving site asked for their new keys.
    pub fn regroup<V: Sided>(&mut self, table: &Table<(V::Id, bool), V>) -> Result<()> {
        self.each(table, |this, it| {
            let (old, new) = (this.stored_key(table, &it)?, it.key(this.config));
            if old.1 != new.1 && it.side().asked_by == Some(this.site) {
                table.delete(this.store, &mut this.removal, &old);
                table.put(this.store, &mut this.removal, &new, &it);
            }
            Ok(())
        })
    }
}

impl Adopter<'_> {
    pub fn put_side<V: Sided>(&mut self, table: &Table<(V::Id, bool), V>) -> Result<()> {
        self.value(table).map(|it| table.put(self.store, &mut self.batch, &it.key(self.config), &it))
    }
}
