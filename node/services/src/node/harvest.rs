//! The operations on harvests.

use tessera_api::Result;
use tessera_api::harvest::{
    ChangeHarvest, Harvest, HarvestApi, PacsReplaced, ReplacePacs, ReplacementApi, StartHarvest,
};

use super::Context;

impl HarvestApi for Context {
    fn list_harvests(&self) -> Result<Vec<Harvest>> {
        Ok(self.node.harvests.list()?.into_iter().filter(|harvest| self.caller.may_see(&harvest.site)).collect())
    }

    async fn start_harvest(&self, request: StartHarvest) -> Result<Harvest> {
        self.node.harvests.start(&self.caller, request).await
    }

    async fn change_harvest(&self, request: ChangeHarvest) -> Result<Harvest> {
        self.node.harvests.change(&self.caller, &request.device, request.change).await
    }
}

impl ReplacementApi for Context {
    async fn replace_pacs(&self, request: ReplacePacs) -> Result<PacsReplaced> {
        self.node.harvests.replace(&self.caller, &request).await
    }

    fn needed_pacs(&self) -> Result<Vec<String>> {
        let mut needed = Vec::new();
        for Harvest { device, .. } in self.list_harvests()? {
            needed.extend(self.node.harvests.service.is_needed(&device)?.then_some(device));
        }
        Ok(needed)
    }
}
