//! Delivers notices to the webhook and the SMS gateway.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use tessera_base::say;
use tessera_base::time::rfc3339;
use tessera_site::features::consultation::{Notice, NoticeKind};
use tokio::time::timeout;

use super::super::Operations;
use crate::sms::SmsGateway;
use crate::webhook::Webhook;

const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(30);
/// A notice that is not taken by then is dropped. The console and the status still show its cause.
const LIFETIME_MS: u64 = 24 * 3_600_000;
/// A round ends after this many failures, so that a new critical finding does not wait for the rest.
const FAILURES_MAX: usize = 2;

/// Each has its own backlog, so that one's outage neither delays nor repeats the other's notices.
enum Channel {
    Webhook(Box<Webhook>),
    Sms(Box<SmsGateway>),
}

impl Channel {
    async fn send(&self, operations: &Operations, notice: &Notice) -> anyhow::Result<()> {
        match self {
            Self::Webhook(webhook) => {
                let (Notice { case, entry, site, user, at, .. }, kind) = (notice, <&str>::from(notice.kind));
                let id = (notice.kind != NoticeKind::Held).then(|| case.to_string());
                let data = json!({"consultation": id, "site": site.as_str(), "user": user});
                let body = json!({"type": format!("consultation.{kind}"), "timestamp": rfc3339(at.0), "data": data});
                webhook.post(&format!("{kind}-{entry:016x}"), &body).await
            }
            Self::Sms(gateway) => {
                let Some(it) = operations.consultations().summons(notice)? else { return Ok(()) };
                let (site, reader) = (operations.site_name(&it.requester), operations.site_name(&it.reader));
                match notice.kind.seeks_reader() {
                    true => gateway.for_emergencies().send(&it.phone, &site, &reader).await,
                    false => gateway.send(&it.phone, &site, &reader).await,
                }
            }
        }
    }
}

/// Posts each notice to the webhook until it is taken. The most pressing go first.
pub async fn send_notices(operations: Arc<Operations>, webhook: Webhook) -> anyhow::Result<()> {
    deliver(operations, Channel::Webhook(Box::new(webhook))).await
}

/// Sends each critical finding's SMS until the gateway takes it, or somebody has been told.
pub async fn send_sms(operations: Arc<Operations>, gateway: SmsGateway) -> anyhow::Result<()> {
    deliver(operations, Channel::Sms(Box::new(gateway))).await
}

async fn deliver(operations: Arc<Operations>, channel: Channel) -> anyhow::Result<()> {
    let (service, mut pause) = (operations.consultations(), RETRY_MIN);
    let (to, backlog) = match &channel {
        Channel::Webhook(_) => ("webhook", &service.writer.notices),
        Channel::Sms(_) => ("sms", &service.writer.sms),
    };
    // What has failed goes last, so that a notice that the receiver refuses holds up no other.
    let mut failed = BTreeSet::<Notice>::new();
    loop {
        let (changed, mut notices, mut failures) = (service.book.on_change(), backlog.all()?, 0);
        failed.retain(|it| notices.binary_search(it).is_ok());
        notices.sort_by_key(|it| failed.contains(it));
        if failed.len() == notices.len() {
            failed.clear();
        }
        for notice in notices {
            let (case, kind) = (notice.case, <&str>::from(notice.kind));
            let is_expired = operations.site.base.clock.now().since(notice.at) > LIFETIME_MS;
            if is_expired {
                tracing::error!(%case, kind, to, "a notice was not taken for 24 hours, so it is dropped");
            }
            // A notice must not tell of a change that a power failure could still undo.
            operations.site.base.store.sync().await?;
            let outcome = if is_expired { Ok(()) } else { channel.send(&operations, &notice).await };
            match outcome {
                Ok(()) => backlog.remove(&notice)?,
                Err(error) => {
                    tracing::warn!(%case, kind, to, error = say::whole(&error), "failed to send a notice; will retry");
                    failed.insert(notice);
                    failures += 1;
                }
            }
            if failures == FAILURES_MAX {
                break;
            }
        }
        if failures == 0 {
            pause = RETRY_MIN;
            changed.await;
        } else {
            _ = timeout(pause, changed).await;
            pause = (pause * 2).min(RETRY_MAX);
        }
    }
}
