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
/// member" would lift a prohibition on a group's studies. An emergency, or a hospital's own request, is not refused
/// for too many missing groups: they are then tried one at a time, and all together.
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
    let vanished = named & missing;
    let are_too_many = sites.len() * vanished.len() > UNKNOWN_MAX;
    if are_too_many && sites.len() > 1 && request.circumstances.break_glass.is_none() {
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
    if of_holder.is_none() && sites.len() > 1 {
        all = may_be_in(all, &BTreeSet::from([holder]), named);
    }
    let each = vanished.iter().map(|group| BTreeSet::from([group.clone()]));
    if are_too_many {
        let tried = each.chain([vanished.clone()]);
        return Some(tried.flat_map(|groups| may_be_in(all.clone(), &sites, &groups)).collect());
    }
    Some(each.fold(all, |all, group| may_be_in(all, &sites, &group)))
}

/// Adds the cases in which any of the sites are in all these groups.
fn may_be_in<'a>(
    mut all: Vec<Memberships<'a>>,
    sites: &BTreeSet<&'a SiteId>,
    groups: &BTreeSet<String>,
) -> Vec<Memberships<'a>> {
    for &site in sites {
        let mut others = all.clone();
        others.iter_mut().for_each(|it| it.entry(site).or_default().extend(groups.iter().cloned()));
        all.append(&mut others);
    }
    all
}
