//! Connects the driver to the shipped site services, on a node that runs them.

use std::sync::Arc;

use super::Driver;
use crate::network::{Host, Message};
use crate::services::{Request, Services};

impl Driver {
    /// `None` in a capacity run.
    pub(crate) fn services(&self) -> Option<&Arc<Services>> {
        self.origin.services()
    }

    pub(super) fn tell_site_of_ledger(&self) {
        self.services().into_iter().for_each(|services| services.site.ledger_advanced());
    }

    /// Gives the site a message that is meant for it, and returns any other.
    pub(super) fn offer_to_site(&self, from: Host, message: Message) -> Option<Message> {
        match (self.services(), message) {
            (None, message) => Some(message),
            (Some(services), Message::Evaluate { number, request }) => {
                services.evaluate(from, number, request);
                None
            }
            (Some(services), Message::Call { call, method: crate::services::SITE_METHOD, body }) => {
                services.answer_site(from, call, &body);
                None
            }
            (Some(services), message) => services.peers.take_reply(message),
        }
    }

    /// Carries out what the site's tasks have requested.
    pub(super) fn serve_site(&mut self) {
        while let Some(request) = self.services().and_then(|services| services.mailbox.take()) {
            match request {
                Request::Transfer { intent, done } => self.transfer(*intent, done),
                Request::DishonestFetch { order, answer } => self.fetch_directly(order, answer),
                Request::Answered { session, input, before } => self.site_answered(session, *input, before),
                Request::AccessChanged => self.tell_served_of_changes(),
                Request::Failed(promise, what) => self.breach(promise, &what),
            }
        }
    }
}
