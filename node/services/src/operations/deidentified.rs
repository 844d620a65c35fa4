//! The review of de-identified copies.

use tessera_api::Result;
use tessera_api::deidentified::{
    CopyAdvisory, CopyAdvisoryApi, CopyAdvisoryDecision, CopyReviewApi, CopyUsage, HeldSeries, PixelMask,
    ReleasedDevice, SeriesReview,
};
use tessera_base::time::rfc3339;
use tessera_clinical::deidentification::Mask;
use tessera_site::SiteError;
use tessera_site::features::deidentified::{Approval, CopyError, Set, Usage};

use super::Operations;

impl CopyReviewApi for Operations {
    fn list_held_series(&self) -> Result<Vec<HeldSeries>> {
        let mut all = Vec::new();
        for (copy, origin) in self.site.exchange.copies.held(&self.caller())? {
            let reasons = self.site.exchange.copies.hold_reasons(&copy.key)?;
            all.extend((0_u32..).zip(origin.groups).filter(|(_, it)| it.is_waiting()).map(|(group, it)| HeldSeries {
                study: copy.key.uid.clone(),
                group,
                usage: copy.set.usage.into(),
                since: rfc3339(copy.since.0),
                can_remember: it.can_remember(),
                reasons: reasons.get(group as usize).into_iter().flatten().map(ToString::to_string).collect(),
                series: it.series,
                instances: it.instances,
                modality: it.modality,
                device: it.device_name,
                rows: it.rows,
                columns: it.columns,
                may_have_text: it.may_have_text,
                may_show_face: it.may_show_face,
            }));
        }
        Ok(all)
    }

    fn list_released_devices(&self) -> Result<Vec<ReleasedDevice>> {
        let all = self.site.exchange.copies.released_devices(&self.caller())?.into_iter();
        Ok(all
            .map(|it| ReleasedDevice { id: hex::encode(it.id), name: it.name, by: it.by, since: rfc3339(it.since.0) })
            .collect())
    }

    async fn withdraw_released_device(&self, id: String) -> Result<()> {
        Ok(self.site.exchange.copies.withdraw_device(&self.caller(), &id).await?)
    }

    async fn review_held_series(&self, body: SeriesReview) -> Result<()> {
        let masks = Vec::from_iter(body.masks.into_iter().map(|PixelMask { x, y, width, height }| Mask {
            x,
            y,
            width,
            height,
        }));
        let approval = if body.release { Approval::Release(masks) } else { Approval::Exclude };
        Ok(self
            .site
            .exchange
            .copies
            .review(&self.caller(), &body.study, body.group as usize, approval, body.remember)
            .await?)
    }
}

impl CopyAdvisoryApi for Operations {
    fn list_copy_advisories(&self) -> Result<Vec<CopyAdvisory>> {
        let (exchange, mut all) = (&self.site.exchange, Vec::new());
        for it in exchange.copies.advisories(&self.caller())? {
            let title = match it.set.usage {
                Usage::Research => exchange.research.title_of(&it)?,
                Usage::Teaching => exchange.teaching.title_of(&it)?,
            };
            let latest = rfc3339(it.latest.0);
            all.push(CopyAdvisory::new(it, title, latest));
        }
        Ok(all)
    }

    async fn decide_copy_advisory(&self, body: CopyAdvisoryDecision) -> Result<()> {
        let id = u128::from_str_radix(&body.id, 16).map_err(|_| SiteError::from(CopyError::NotFound))?.to_be_bytes();
        let usage = match body.usage {
            CopyUsage::Research => Usage::Research,
            CopyUsage::Teaching => Usage::Teaching,
        };
        Ok(self.site.exchange.copies.decide_advisory(&self.caller(), Set { usage, id }, body.recall).await?)
    }
}
