//! Scopes issuers of patient IDs. Many hospitals' devices send the same one, such as `DCM4CHEE` or `HIS`, so in the
//! ledger it becomes `DCM4CHEE@COUNTY-A`. A site's own issuer and those configured as shared stay as they are.

use std::collections::BTreeSet;

use tessera_policy::{ISSUER_CHARS_MAX, Identifier, Issuer};
use tessera_storage::engine::View;

use crate::catalogue::numberings::FormerIssuer;
use crate::catalogue::{self, CatalogueError};
use crate::{Result, SiteConfig};

/// Separates a shortened issuer from the hash of its full name.
const SHORTENED: char = '~';

pub(crate) struct Issuers {
    /// The default site's.
    own: Issuer,
    unscoped: BTreeSet<Issuer>,
    /// `@SITE` for each site of this node, the default site first.
    suffixes: Vec<String>,
    former: Vec<FormerIssuer>,
}

fn suffix(site: &str) -> String {
    format!("@{}", site.to_ascii_uppercase())
}

fn scoped(issuer: &str, suffix: &str) -> String {
    let room = ISSUER_CHARS_MAX - suffix.len();
    if issuer.chars().count() <= room {
        return format!("{issuer}{suffix}");
    }
    let hash = hex::encode_upper(&blake3::hash(issuer.as_bytes()).as_bytes()[..6]);
    let start: String = issuer.chars().take(room - hash.len() - 1).collect();
    format!("{start}{SHORTENED}{hash}{suffix}")
}

impl Issuers {
    pub fn of(config: &SiteConfig) -> Result<Self> {
        let of_site = |issuer: &str| Issuer::parse(&catalogue::LocalPatient::of(issuer, "").issuer);
        let shared = config.shared_issuers.iter().map(|issuer| Issuer::parse(issuer));
        let unscoped = config.sites.iter().map(|site| of_site(&site.issuer)).chain(shared).collect::<Result<_, _>>()?;
        let suffixes = config.sites.iter().map(|site| suffix(site.id.as_str())).collect();
        Ok(Self { own: of_site(&config.default_site().issuer)?, unscoped, suffixes, former: Vec::new() })
    }

    /// Former issuers stay unscoped, so that their records, crosswalk rows and consents keep their meaning.
    pub fn with_former(mut self, former: Vec<FormerIssuer>) -> Self {
        self.unscoped.extend(former.iter().filter_map(|it| Issuer::parse(&it.issuer).ok()));
        Self { former, ..self }
    }

    pub fn has_former(&self) -> bool {
        !self.former.is_empty()
    }

    /// The same patient ID in each former numbering, unless it is from one.
    pub fn former_ids(&self, local: &Identifier) -> impl Iterator<Item = Identifier> {
        let former = self.former.iter().filter(|_| self.former_site(local.issuer()).is_none());
        former.filter_map(|it| Identifier::hospital(Issuer::parse(&it.issuer).ok()?, local.reveal()).ok())
    }

    /// The site that had this issuer before its patients were renumbered.
    pub fn former_site(&self, issuer: &Issuer) -> Option<&str> {
        self.former.iter().find(|it| it.issuer == issuer.as_str()).map(|it| it.site.as_str())
    }

    /// Whether two patient IDs are from different sides of a renumbering, so that their order numbers are unrelated.
    pub fn are_apart(&self, one: &Identifier, other: &Identifier) -> bool {
        one.issuer() != other.issuer() && [one, other].iter().any(|it| self.former_site(it.issuer()).is_some())
    }

    pub fn own(&self) -> &Issuer {
        &self.own
    }

    /// Changes whenever the configuration would scope an issuer differently.
    pub fn fingerprint(&self) -> String {
        self.unscoped.iter().map(Issuer::as_str).collect::<Vec<_>>().join("/")
    }

    /// Changes whenever [`Self::of_typed`] would.
    pub fn typed_fingerprint(&self) -> String {
        format!("{}/{}", self.fingerprint(), self.suffixes.concat())
    }

    /// The ledger's name for the issuer in a study of `site`.
    pub fn of_study(&self, site: &str, issuer: &str) -> Issuer {
        self.scope(issuer, &suffix(site))
    }

    /// The ledger's names for the issuer in a study of any of this node's sites.
    pub fn at_any_site(&self, issuer: &str) -> BTreeSet<Issuer> {
        self.suffixes.iter().map(|suffix| self.scope(issuer, suffix)).collect()
    }

    /// An issuer, possibly empty, that is valid only at another node's site.
    pub fn outside(site: &str, issuer: &str) -> Option<Issuer> {
        Issuer::parse(&scoped(issuer, &suffix(site))).ok()
    }

    /// The issuer without `@SITE`, if that is another node's site.
    pub fn of_outside<'a>(&self, issuer: &'a Issuer) -> Option<&'a str> {
        Some(issuer.as_str().rsplit_once('@').filter(|_| self.without_suffix(issuer.as_str()).is_none())?.0)
    }

    /// Whether an issuer in the ledger is that of a device at `site`.
    pub fn is_scoped_to(&self, site: &str, issuer: &Issuer) -> bool {
        issuer.as_str().ends_with(&suffix(site))
    }

    fn scope(&self, issuer: &str, suffix: &str) -> Issuer {
        match Issuer::parse(issuer) {
            Ok(issuer) if self.unscoped.contains(&issuer) => issuer,
            Ok(issuer) => Issuer::parse(&scoped(issuer.as_str(), suffix)).unwrap_or(issuer),
            Err(_) => self.own.clone(),
        }
    }

    /// The ledger's name for a patient ID that an operator wrote. Without `@SITE` it is the default site's.
    pub fn of_typed(&self, local: &Identifier) -> Identifier {
        let issuer = local.issuer().as_str();
        if local.kind().is_person_wide() || self.without_suffix(issuer).is_some() {
            return local.clone();
        }
        Identifier::hospital(self.scope(issuer, &self.suffixes[0]), local.reveal()).unwrap_or_else(|_| local.clone())
    }

    /// The identifier without this node's `@SITE`, as release 8905e2b registered it.
    pub fn unscoped(&self, local: &Identifier) -> Option<Identifier> {
        let (issuer, _) = self.without_suffix(local.issuer().as_str())?;
        Identifier::hospital(Issuer::parse(issuer).ok()?, local.reveal())
            .ok()
            .filter(|_| !local.kind().is_person_wide())
    }

    fn without_suffix<'a>(&'a self, issuer: &'a str) -> Option<(&'a str, &'a str)> {
        self.suffixes.iter().find_map(|suffix| Some((issuer.strip_suffix(suffix.as_str())?, suffix.as_str())))
    }

    /// The issuer as the images and the catalogue have it.
    pub fn in_images(&self, view: &dyn View, issuer: &Issuer) -> Result<String, CatalogueError> {
        let Some((start, suffix)) = self.without_suffix(issuer.as_str()).filter(|_| !self.unscoped.contains(issuer))
        else {
            return Ok(issuer.as_str().to_owned());
        };
        if !start.contains(SHORTENED) {
            return Ok(start.to_owned());
        }
        let is_meant = |full: &String| self.scope(full, suffix) == *issuer;
        let full = match catalogue::device_issuers(view)?.into_iter().find(is_meant) {
            None => catalogue::issuers(view, usize::MAX)?.into_iter().find(is_meant),
            found => found,
        };
        Ok(full.unwrap_or_else(|| start.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::LocalSite;

    #[test]
    fn only_a_devices_issuer_is_scoped_to_its_site() {
        let site = |id: &str, issuer: &str| LocalSite {
            id: id.parse().expect("a site"),
            legal_name: id.into(),
            issuer: issuer.into(),
        };
        let config = SiteConfig {
            sites: vec![site("county-a", "ca"), site("town-b", "TB")],
            shared_issuers: vec!["empi".into()],
            quiet_period_ms: 0,
            consent_code_days: 1,
            working_copy_ms: 0,
            session_idle_ms: 0,
            is_level_3: false,
        };
        let issuers = Issuers::of(&config).expect("issuers");
        for (site, issuer, expected) in [
            ("county-a", "CA", "CA"),
            ("county-a", "EMPI", "EMPI"),
            ("county-a", "dcm4chee", "DCM4CHEE@COUNTY-A"),
            ("town-b", "DCM4CHEE", "DCM4CHEE@TOWN-B"),
            ("town-b", "HIS@COUNTY-A", "HIS@COUNTY-A@TOWN-B"),
        ] {
            assert_eq!(issuers.of_study(site, issuer).as_str(), expected);
        }
        let long = ["1", "2"].map(|end| issuers.of_study("town-b", &format!("{}{end}", "X".repeat(63))));
        assert!(long[0] != long[1] && long.iter().all(|issuer| issuer.as_str().ends_with("@TOWN-B")), "{long:?}");
        for (typed, expected) in [("HIS/7", "HIS@COUNTY-A/7"), ("HIS@TOWN-B/7", "HIS@TOWN-B/7"), ("TB/7", "TB/7")] {
            let local = issuers.of_typed(&Identifier::parse(&format!("hospital:{typed}")).expect(typed));
            assert_eq!(local.reveal_command_form(), format!("hospital:{expected}"));
        }
    }
}
