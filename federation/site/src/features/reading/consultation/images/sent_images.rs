//! Remembers whether a reader's client was sent an image of a study. A transfer between nodes does not count.
//!
//! It is stored with the reader's open cases. Recent viewings are also kept in memory, because a doctor may look at a study
//! before taking its case.

use std::collections::VecDeque;
use std::sync::Mutex;

use tessera_consensus::SiteId;

use super::CaseImages;
use crate::features::consultation::log::book::{ExpertKey, Reader, expert_key};
use crate::features::consultation::{Case, Warning};
use crate::store::moving::moves;
use crate::store::tables;
use crate::{Caller, Result, lock};

const RECENT_MAX: usize = 10_000;

/// A study's UID, its holder unless that is on this node, and a user.
type Viewing = (String, Option<SiteId>, ExpertKey);

/// Newest first.
pub(crate) type RecentViewings = Mutex<VecDeque<Viewing>>;

tables! {
    /// Case and reader: that the reader was sent an image of the study.
    IMAGES_SENT: Table<Reader, ()> {
        number: 310, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Impersonal, deletion: With(|case: &Case| case.readers()),
    }
}

moves! {
    find [IMAGES_SENT] |packer, reader: &Reader| {
        packer.take(&IMAGES_SENT, reader)?;
    }
}

impl CaseImages {
    fn viewing(&self, caller: &Caller, study: &str, holder: Option<&SiteId>) -> Viewing {
        (study.into(), holder.filter(|it| !self.config.is_own(it)).cloned(), expert_key(&caller.site, &caller.user))
    }

    fn viewing_of(&self, caller: &Caller, case: &Case) -> Viewing {
        self.viewing(caller, case.state.study().uid.as_str(), Some(&case.state.study().holder))
    }

    fn is_noted(&self, caller: &Caller, case: &Case) -> Result<bool> {
        IMAGES_SENT.contains(&self.store, &case.reader(caller))
    }

    /// Notes that a gateway has sent the caller an image of an own study, or of its copy of a holder's.
    pub fn note_image_sent(&self, caller: &Caller, study: &str, holder: Option<&SiteId>) -> Result<()> {
        if !caller.is_confined {
            return Ok(());
        }
        let viewing = self.viewing(caller, study, holder);
        for case in self.book.held_by(&viewing.2) {
            if self.viewing_of(caller, &case) == viewing && !self.is_noted(caller, &case)? {
                IMAGES_SENT.write(&self.store, &case.reader(caller), &())?;
            }
        }
        let mut recent = lock(&self.viewings);
        if !recent.contains(&viewing) {
            recent.push_front(viewing);
            recent.truncate(RECENT_MAX);
        }
        Ok(())
    }

    /// The warning for an open reading whose author was sent no image, whatever their client says.
    pub(crate) fn unsent_warning(&self, caller: &Caller, case: &Case) -> Result<Option<Warning>> {
        let is_unsent = case.assignment_to(caller).is_some_and(|it| it.is_open())
            && !self.is_noted(caller, case)?
            && !lock(&self.viewings).contains(&self.viewing_of(caller, case));
        Ok(is_unsent.then(|| Warning {
            kind: "unseen",
            message: "this node has no record of sending you an image of this study; open the images first".into(),
            message_zh: "系统中没有您调阅该检查图像的记录，请先阅片".into(),
        }))
    }
}
