//! The regulator's overview.

use tessera_api::Result;
use tessera_api::oversight::{Oversight, OversightApi};
use tessera_site::SiteError;
use tessera_site::features::overview::{Area, parse_month};

use super::Operations;

impl OversightApi for Operations {
    fn oversight(&self, area: Option<String>, month: Option<String>) -> Result<Oversight> {
        let [area, month] = [area, month].map(|it| it.filter(|it| !it.is_empty()));
        let area = area.as_deref().map(str::parse::<Area>).transpose().map_err(SiteError::from)?;
        let month = month.as_deref().map(parse_month).transpose().map_err(SiteError::from)?;
        Ok(Oversight::new(self.site.overviews.show(&self.caller(), area, month)?, self.site.base.clock.wall()))
    }
}
