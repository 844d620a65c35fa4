//! The operations on HL7 messages and orders.

use tessera_api::Result;
use tessera_api::hl7::{Hl7Api, Hl7Message, Hl7Preview, Hl7Retry, Hl7Sample, Hl7Sender, ImagingOrder};
use tessera_api::internal::{KeptMessageApi, KeptMessageView};
use tessera_api::paging::{Page, Window};

use super::Context;
use crate::hl7::{preview, review};

impl KeptMessageApi for Context {
    async fn list_hl7_messages(&self, window: Window) -> Result<Page<KeptMessageView>> {
        review::page_with_patients(&self.node.hl7, &self.caller, &window).await
    }

    async fn all_hl7_messages(&self) -> Result<Vec<KeptMessageView>> {
        let everything = Window::new(None, usize::MAX);
        Ok(review::page_with_patients(&self.node.hl7, &self.caller, &everything).await?.items)
    }
}

impl Hl7Api for Context {
    async fn list_hl7_messages(&self) -> Result<Vec<Hl7Message>> {
        review::list(&self.node.hl7, &self.caller).await
    }

    async fn hl7_message(&self, id: String) -> Result<Hl7Message> {
        review::show(&self.node.hl7, &self.caller, &id).await
    }

    async fn retry_hl7_message(&self, id: String) -> Result<Hl7Retry> {
        review::retry(&self.node.hl7, &self.caller, &id).await
    }

    async fn discard_hl7_message(&self, id: String) -> Result<()> {
        review::discard(&self.node.hl7, &self.caller, &id).await
    }

    async fn list_hl7_senders(&self) -> Result<Vec<Hl7Sender>> {
        Ok(preview::senders(&self.node.hl7, &self.caller))
    }

    async fn preview_hl7_message(&self, sample: Hl7Sample) -> Result<Hl7Preview> {
        preview::preview(&self.node.hl7, &self.caller, sample).await
    }

    async fn list_orders(&self) -> Result<Vec<ImagingOrder>> {
        review::orders(&self.node.hl7, &self.caller).await
    }
}
