//! Marks studies whose Patient's Age is an infant's. Under the mother's name and birth date, nothing else shows the child.
//!
//! The key `e<study>\0age` holds `true`, or `false` once an operator has found the age wrong.

use tessera_storage::engine::{Batch, View};

use super::feed::Change;
use super::{Catalogue, CatalogueError, Description, keys, queries, summary};

/// A year in each unit of an age string.
const INFANT_AGES_MAX: [(char, u16); 3] = [('D', 366), ('W', 52), ('M', 12)];

fn mark_key(study: &str) -> Vec<u8> {
    keys::key(b'e', &[study.as_bytes(), b"age"])
}

/// Zero does not count, because devices write it for an unknown age.
pub(crate) fn is_infant_age(age: &str) -> bool {
    let count = |unit: char| age.trim().strip_suffix(unit).and_then(|it| it.parse::<u16>().ok());
    INFANT_AGES_MAX.into_iter().any(|(unit, max)| count(unit).is_some_and(|it| (1..=max).contains(&it)))
}

pub(crate) fn is_marked(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(keys::read::<bool>(view, &mark_key(study))?.unwrap_or(false))
}

/// Whether an operator has found that the study is the adult's.
pub(crate) fn is_dismissed(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(keys::read::<bool>(view, &mark_key(study))? == Some(false))
}

/// Records that the age is wrong. A resend does not mark the study again.
pub(crate) fn dismiss(batch: &mut Batch, study: &str) {
    keys::store(batch, mark_key(study), &false);
}

impl Catalogue {
    /// Notes an object's Patient's Age. Call it before filing the object, so that its study is never linked without it.
    pub fn note_infant_age(&self, object: &Description, age: &str) -> Result<(), CatalogueError> {
        if !is_infant_age(age) || keys::read::<bool>(self.view(), &mark_key(&object.study))?.is_some() {
            return Ok(());
        }
        let mut batch = Batch::new();
        if let Some(study) = queries::study(self.view(), &object.study)? {
            if !summary::is_same_patient(self.view(), &study, object)? {
                return Ok(());
            }
            // The mark may end the study's links, even if the object is a duplicate or is never filed.
            Change::Study(object.study.clone()).note(&mut batch);
        }
        keys::store(&mut batch, mark_key(&object.study), &true);
        self.submit(batch)?;
        Ok(())
    }

    /// Marks a listed or stored study with an infant's age. Returns `true` if that has reopened a catalogued study,
    /// whose links the registrar then checks. Takes the writer lock.
    pub(crate) fn mark_listed_infant(&self, listed: &Description) -> Result<bool, CatalogueError> {
        let (_writing, mut batch, view) = (self.lock(), Batch::new(), self.view());
        if keys::read::<bool>(view, &mark_key(&listed.study))?.is_some() {
            return Ok(false);
        }
        let mut known = queries::study(view, &listed.study)?;
        if let Some(study) = &mut known {
            if !summary::is_same_patient(view, study, listed)? {
                return Ok(false);
            }
            super::reopen(study, &mut batch);
        }
        keys::store(&mut batch, mark_key(&listed.study), &true);
        self.submit(batch)?;
        Ok(known.is_some())
    }
}
