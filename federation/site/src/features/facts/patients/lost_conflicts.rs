//! Keeps a study in doubt after a restore has lost the study that contradicted it.
//!
//! The journal names the other study and the fields, but not their values. Once that study is sent again, the catalogue
//! decides as usual.

use tessera_policy::Disagreement;
use tessera_storage::engine::Batch;

use super::Identities;
use super::conflicts::{Group, Statement};
use crate::store::journal::wire::Kind;
use crate::{Result, catalogue};

/// The order is part of the disk format.
const FIELDS: [Disagreement; 3] = [Disagreement::Name, Disagreement::Sex, Disagreement::BirthDate];

/// The other study's UID, and which of [`FIELDS`] differ.
type Conflict = (String, [bool; 3]);

impl Identities {
    /// Journals the first study of the group that casts doubt on this one's statements.
    pub(super) fn journal_conflict(&self, uid: &str, stated: &[Statement], group: &Group) -> Result<()> {
        if self.lost_conflict(uid)?.is_some() {
            return Ok(());
        }
        for (other, theirs) in &group.studies {
            let pairs = stated.iter().flat_map(|mine| theirs.iter().map(move |it| (mine, it)));
            if let Some(fields) = self.first_conflict(pairs)? {
                let conflict: Conflict = (other.description.study.clone(), FIELDS.map(|it| fields.contains(&it)));
                return self.store.write_each([Some(conflict)], |batch, conflict| {
                    self.store.restrict(batch, Kind::Conflict, uid.as_bytes(), &conflict);
                    Ok(())
                });
            }
        }
        Ok(())
    }

    pub(crate) fn end_journalled_conflict(&self, batch: &mut Batch, uid: &str) -> Result<()> {
        if self.store.newest_entry(&Kind::Conflict.name_of(uid.as_bytes()))?.is_some() {
            self.store.restrict(batch, Kind::Conflict, uid.as_bytes(), &None::<Conflict>);
        }
        Ok(())
    }

    /// The fields in which a lost study contradicted this one, unless either has been corrected since.
    pub(crate) fn lost_conflict(&self, uid: &str) -> Result<Option<Vec<Disagreement>>> {
        let Some(restore) = self.store.restored() else { return Ok(None) };
        let newest = |kind: Kind, uid: &str| self.store.newest_entry(&kind.name_of(uid.as_bytes()));
        let Some(entry) = newest(Kind::Conflict, uid)?.filter(|it| it.at <= restore.at.0) else { return Ok(None) };
        let Some((other, differs)) = entry.read::<Option<Conflict>>()? else { return Ok(None) };
        let corrections = [newest(Kind::Patient, uid)?, newest(Kind::Patient, &other)?];
        let is_open = catalogue::study(self.catalogue.view(), &other)?.is_none()
            && corrections.iter().flatten().all(|it| it.at <= entry.at);
        Ok(is_open.then(|| FIELDS.into_iter().zip(differs).filter(|it| it.1).map(|it| it.0).collect()))
    }
}
