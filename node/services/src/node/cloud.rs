//! The operations on regional clouds.

use tessera_api::Result;
use tessera_api::cloud::{Cloud, CloudApi, CloudAssignment, CloudPreview, CloudStudies, CloudTable};

use super::Context;
use crate::harvest::failed;

impl CloudApi for Context {
    fn list_clouds(&self) -> Result<Vec<Cloud>> {
        Ok(self.node.harvests.service.clouds(&self.caller).map_err(failed)?.into_iter().map(Cloud::from).collect())
    }

    async fn preview_cloud_table(&self, cloud: String, body: CloudTable) -> Result<CloudPreview> {
        let effect = self.node.harvests.service.preview_table(&self.caller, &cloud, body.assignments()).await;
        effect.map(CloudPreview::from).map_err(failed)
    }

    async fn set_cloud_table(&self, cloud: String, body: CloudTable) -> Result<()> {
        self.node
            .harvests
            .service
            .set_table(&self.caller, &cloud, body.assignments(), body.replaces)
            .await
            .map_err(failed)
    }

    fn waiting_cloud_studies(&self, cloud: String, cursor: Option<String>) -> Result<CloudStudies> {
        let (items, next) =
            self.node.harvests.service.waiting(&self.caller, &cloud, cursor.as_deref()).map_err(failed)?;
        Ok(CloudStudies::new(items, next))
    }

    async fn assign_cloud_study(&self, cloud: String, body: CloudAssignment) -> Result<()> {
        let (study, site, issuer) =
            (body.study.trim(), body.site.trim(), body.issuer.as_deref().unwrap_or_default().trim());
        self.node.harvests.service.assign(&self.caller, &cloud, study, site, issuer).await.map_err(failed)
    }
}
