//! Loads the governed documents of recognition, quality control and consultation, and keeps them parsed.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tessera_clinical::accreditation::Accreditation;
use tessera_clinical::catalogue::{COUNTY_STARTER, Catalogue};
use tessera_clinical::consultation::hosting::Hosting;
use tessera_clinical::consultation::roster::Roster;
use tessera_clinical::consultation::settings::Settings as ConsultationSettings;
use tessera_clinical::quality::{Level, Rules};
use tessera_clinical::settings::Settings;
use tessera_clinical::{Day, LineError};
use tessera_consensus::{Hash, SiteId};
use tessera_federation::wire::v2::Subject;
use tessera_pki::RevocationList;

use super::AssessmentError;
use crate::clock::Clock;
use crate::features::governance::Documents;
use crate::features::policy::PolicyDocument;
use crate::features::policy::trust::Trust;
use crate::{Result, SiteConfig, SiteError, lock};

pub struct Versioned<T> {
    /// 0 is the built-in default.
    pub version: u32,
    /// Of the text.
    pub hash: Hash,
    pub value: T,
}

/// A document's ID in the ledger, whether it is the wider starter catalogue, and its [`Versioned`] value.
type Loaded = ((Option<Hash>, bool), Arc<dyn Any + Send + Sync>);

pub struct Standards {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) documents: Arc<Documents>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) loaded: Mutex<BTreeMap<Subject, Loaded>>,
    pub(crate) revocation_lists: Mutex<Vec<Arc<RevocationList>>>,
}

impl Standards {
    pub fn catalogue(&self) -> Result<Arc<Versioned<Catalogue>>> {
        self.load(PolicyDocument::Catalogue, &self.config.default_site().id, Catalogue::parse_published)
    }

    pub fn accreditation(&self) -> Result<Arc<Versioned<Accreditation>>> {
        self.load(PolicyDocument::Accreditation, &self.config.default_site().id, Accreditation::parse)
    }

    pub fn settings(&self) -> Result<Arc<Versioned<Settings>>> {
        self.load(PolicyDocument::RecognitionSettings, &self.config.default_site().id, Settings::parse)
    }

    /// The levels that apply to a site's studies.
    pub fn quality_rules(&self, site: &SiteId) -> Result<Vec<(Level, Arc<Versioned<Rules>>)>> {
        let levels = [
            (Level::National, PolicyDocument::NationalQualityRules),
            (Level::Alliance, PolicyDocument::AllianceQualityRules),
            (Level::Site, PolicyDocument::SiteQualityRules),
        ];
        levels.into_iter().map(|(level, name)| Ok((level, self.load(name, site, Rules::parse)?))).collect()
    }

    pub fn roster(&self, site: &SiteId) -> Result<Arc<Versioned<Roster>>> {
        self.load(PolicyDocument::ExpertRoster, site, Roster::parse)
    }

    pub fn hosting(&self, site: &SiteId) -> Result<Arc<Versioned<Hosting>>> {
        self.load(PolicyDocument::Hosting, site, Hosting::parse)
    }

    /// The groups whose experts get a site's cases first, in order. A document that cannot be loaded names none.
    pub fn preferred_groups(&self, site: &SiteId) -> Result<Vec<String>> {
        let Some(document) = self.documents.in_force(&PolicyDocument::Hosting.subject(site))? else {
            return Ok(Vec::new());
        };
        match self.documents.text(&document) {
            Err(SiteError::Document(_)) => Ok(Vec::new()),
            text => Ok(Hosting::preferred_groups(&text?).unwrap_or_default()),
        }
    }

    pub fn consultation_settings(&self) -> Result<Arc<Versioned<ConsultationSettings>>> {
        self.load(PolicyDocument::ConsultationSettings, &self.config.default_site().id, ConsultationSettings::parse)
    }

    pub fn signature_trust(&self) -> Result<Arc<Versioned<Arc<Trust>>>> {
        self.load(PolicyDocument::SignatureTrust, &self.config.default_site().id, |it| Trust::parse(it).map(Arc::new))
    }

    /// Every signature is checked against these lists, besides those that it encloses.
    pub fn set_revocation_lists(&self, lists: Vec<Arc<RevocationList>>) {
        *lock(&self.revocation_lists) = lists;
    }

    /// In the federation's time zone.
    pub fn today(&self) -> Result<Day> {
        Ok(self.settings()?.value.day_at(self.clock.now().0))
    }

    /// Whether a study of this date is worth a quality check: for 90 days, or as long as any item is valid.
    pub(crate) fn may_be_valid(&self, study_date: &str) -> Result<bool> {
        const DAYS_MIN: u16 = 90;
        let days = self.catalogue()?.value.items().iter().map(|it| it.validity_days).fold(DAYS_MIN, u16::max);
        let today = self.today()?;
        Ok(Day::parse(study_date).is_some_and(|day| today.since(day) <= days.into()))
    }

    /// The first of the documents that this node cannot load.
    pub fn fault(&self) -> Option<SiteError> {
        let of_site = |id| self.quality_rules(id).err().or(self.roster(id).err()).or(self.hosting(id).err());
        let rules = || self.consultation_settings().err().or(self.config.sites.iter().find_map(|it| of_site(&it.id)));
        let rules = || rules().or(self.signature_trust().err());
        self.catalogue().err().or(self.accreditation().err()).or(self.settings().err()).or_else(rules)
    }

    fn load<T: Send + Sync + 'static>(
        &self,
        name: PolicyDocument,
        site: &SiteId,
        parse: fn(&str) -> Result<T, LineError>,
    ) -> Result<Arc<Versioned<T>>> {
        let subject = name.subject(site);
        let document = self.documents.in_force(&subject)?;
        let is_wider = document.is_none() && name.has_wider_default(&self.documents.ledger)?;
        let (id, mut loaded) = ((document.as_ref().map(|it| it.id), is_wider), lock(&self.loaded));
        let cached = loaded.get(&subject).filter(|(known, _)| *known == id);
        if let Some(Ok(cached)) = cached.map(|(_, value)| value.clone().downcast()) {
            return Ok(cached);
        }
        let text = match &document {
            Some(it) => self.documents.text(it)?,
            None if is_wider => COUNTY_STARTER.to_owned(),
            None => name.default_text(),
        };
        let unloadable = |why: LineError| AssessmentError::Unloadable { document: name.name(), why: why.to_string() };
        let (version, hash) = (document.map_or(0, |it| it.number()), Hash::blake3(&[text.as_bytes()]));
        let value = Arc::new(Versioned { version, hash, value: parse(&text).map_err(unloadable)? });
        loaded.insert(subject, (id, value.clone()));
        Ok(value)
    }
}
