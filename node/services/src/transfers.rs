//! Reports on the site's transfer queue in the status and the metrics.

use std::collections::BTreeSet;

use tessera_base::exposition::Exposition;
use tessera_base::time::now_ms;
use tessera_site::features::transfers::{Phase, Queue, STUCK_MINUTES};
use tessera_site::text::Message;
use tessera_site::{Site, in_english, message};

pub fn coded_warning(site: &Site) -> Option<Message> {
    let stuck = site.transfer_queue.select(|it| it.record.is_stuck(now_ms()));
    let holders = stuck.iter().filter_map(|it| Some(site.base.ledger.site_name(it.record.holder.as_ref()?)));
    let holders = Vec::from_iter(BTreeSet::from_iter(holders)).join(", ");
    (!stuck.is_empty()).then(|| {
        message!(
            "{} transfers{}{holders} have brought nothing for {STUCK_MINUTES} minutes and are being retried; \
             `tessera transfer list` shows why",
            stuck.len(),
            if holders.is_empty() { "" } else { " from " }
        )
    })
}

in_english!(warning(site: &Site) -> Option<String> = coded_warning);

pub fn write_metrics(queue: &Queue, out: &mut Exposition) {
    let (unfinished, totals) = (queue.select(|it| it.record.end.is_none()), queue.totals());
    let count = |is_counted: fn(&Phase) -> bool| unfinished.iter().filter(|it| is_counted(&it.phase)).count();
    let states = [
        ("queued", count(|it| *it == Phase::Queued)),
        ("running", count(|it| *it == Phase::Running)),
        ("waiting", count(|it| matches!(it, Phase::Waiting(_)))),
    ];
    out.by("state", "transfers", "Unfinished transfers from other hospitals.", states);
    let stuck = unfinished.iter().filter(|it| it.record.is_stuck(now_ms())).count();
    out.gauge("transfers_stuck", "Transfers that are retried without progress.", stuck);
    let outcomes = [("completed", totals.completed), ("retried", totals.retried), ("failed", totals.failed)];
    out.by("outcome", "transfer_attempts_total", "Ended attempts of transfers.", outcomes);
    out.counter("transfer_bytes_total", "Bytes of images that ended attempts brought.", totals.bytes);
    out.counter("transfer_wire_bytes_total", "The same bytes as they crossed the link.", totals.wire_bytes);
}
