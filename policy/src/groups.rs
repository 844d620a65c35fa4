//! The groups that a request's sites are in, or may be in where the directory does not say.

use crate::SiteId;
use crate::decision::{Request, Resource};
use std::collections::{BTreeMap, BTreeSet};

/// The holder, and every site that is in one of its alliances.
pub(crate) const HOLDER_ALLIANCES: &str = "holder-alliances";
/// Each unknown membership doubles the evaluations of a request.
const UNKNOWN_MAX: usize = 4;

/// The groups of each site that a request names.
pub(crate) type Memberships<'a> = BTreeMap<&'a SiteId, BTreeSet<String>>;

/// What the directory says, and then whatever else may be true; `None` if too much is unknown.
///
/// Any site may be in a missing group, and an unlisted holder may be in all `named` groups. Taking either for "not a
/// member" would lift a prohibition on a group's studies.
pub(crate) fn possibilities<'a>(
    request: &'a Request,
    groups_of: &dyn Fn(&SiteId) -> Option<BTreeSet<String>>,
    named: &BTreeSet<String>,
    missing: &BTreeSet<String>,
) -> Option<Vec<Memberships<'a>>> {
    let holder = match &request.resource {
        Resource::Study(study) => &study.holder,
        Resource::Index => &request.requester,
    };
    let (sites, of_holder) =
        (BTreeSet::from([request.principal.site(), &request.requester, holder]), groups_of(holder));
    if sites.len() * named.intersection(missing).count() > UNKNOWN_MAX {
        return None;
    }
    let mut listed = Memberships::new();
    for &site in &sites {
        let mut groups = groups_of(site).unwrap_or_default();
        if site == holder || of_holder.iter().flatten().any(|it| it.starts_with("alliance:") && groups.contains(it)) {
            groups.insert(HOLDER_ALLIANCES.to_owned());
        }
        listed.insert(site, groups);
    }
    let mut all = vec![listed];
    let mut may_be_in = |site: &'a SiteId, groups: BTreeSet<String>| {
        let mut others = all.clone();
        others.iter_mut().for_each(|it| it.entry(site).or_default().extend(groups.iter().cloned()));
        all.append(&mut others);
    };
    if of_holder.is_none() && sites.len() > 1 {
        may_be_in(holder, named.clone());
    }
    for group in named.intersection(missing) {
        for &site in &sites {
            may_be_in(site, BTreeSet::from([group.clone()]));
        }
    }
    Some(all)
}
