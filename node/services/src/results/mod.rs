//! The configured destinations of results, and their transports.

mod json;
mod mllp;
mod soap;

use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use tessera_base::config::{Config, ResultsConfig};
use tessera_site::features::results::{Destination, ResultKind, Transport};

use crate::webhook::Webhook;

/// Reads their certificates and secrets, and connects to none. Relative paths start at the node's directory.
pub fn destinations(node: &Config, directory: &Path) -> anyhow::Result<Vec<Destination>> {
    let open = |it: &ResultsConfig| {
        let section = if node.results.iter().any(|own| own.name == it.name) { "[[results]]" } else { "[[platform]]" };
        destination(node, it, directory).with_context(|| format!("{section} {}", it.name))
    };
    node.result_destinations().iter().map(open).collect()
}

fn destination(node: &Config, config: &ResultsConfig, directory: &Path) -> anyhow::Result<Destination> {
    let site = node.site.iter().find(|it| config.site.as_ref().is_none_or(|id| *id == it.id));
    let site = site.context("site is not a site of this node")?;
    let platform = node.platform.iter().find(|it| it.name == config.name);
    let transport: Arc<dyn Transport> = match (config.webhook_url()?, platform) {
        (Some(url), Some(platform)) => Arc::new(soap::Client::new(platform, url, &site.legal_name, directory)?),
        (Some(url), None) => {
            let secret = ("webhook_secret_file", config.webhook_secret_file.as_deref());
            Arc::new(Webhook::at(url, directory, secret, ("ca_file", config.ca_file.as_deref()))?)
        }
        (None, _) => Arc::new(mllp::Client::new(config, directory)?),
    };
    let kinds = config.events.iter().flat_map(|event| match event.as_str() {
        "reports" => vec![ResultKind::Report, ResultKind::Correction, ResultKind::Withdrawal],
        "critical-findings" => vec![ResultKind::CriticalFinding, ResultKind::Withdrawal],
        _ => vec![ResultKind::Recognition, ResultKind::RecognitionWithdrawal],
    });
    let issuer = config.issuer.clone().unwrap_or_else(|| site.issuer.clone());
    Ok(Destination { name: config.name.clone(), site: site.id.clone(), issuer, kinds: kinds.collect(), transport })
}
