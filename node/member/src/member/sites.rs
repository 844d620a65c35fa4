//! Proposes the configured sites that the ledger does not list for this node, and says what they wait for.

use std::sync::Arc;
use std::time::Duration;

use tessera_consensus::SiteId;
use tessera_consensus::kernel::membership::{Change, Proposed, proposals};
use tessera_consensus::kernel::{self, KIND_MEMBERSHIP, NodeRecord, Rejection, gates, sites};
use tessera_consensus::wire::v1::{Role, SiteDeclaration};
use tessera_federation::machine::rejections;
use tessera_site::text::Message;
use tessera_site::{in_english, message};

use super::membership::number;
use super::proposal_room::Room;
use crate::member::Member;

const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// The configured sites that are not members yet.
#[derive(Default)]
struct NewSites {
    /// They share one proposal, because a node may have only a few open.
    eligible: Vec<SiteDeclaration>,
    blocked: Vec<(SiteId, Rejection)>,
}

/// Keeps a proposal open for as long as a site can be added. A node that is the whole core thereby also approves it.
pub async fn propose(member: Arc<Member>) -> anyhow::Result<()> {
    member.ledger().caught_up().await;
    let mut queued = Vec::new();
    loop {
        let grew = member.ledger().on_growth();
        // In this order, so that a proposal which takes effect in between is not made again.
        let (open, sites) = (member.site_proposals()?, member.new_sites()?.eligible);
        let change = Change::AddSites { node: member.node, sites: sites.clone() };
        if sites.is_empty() || open.iter().any(|open| open.change == change) {
            queued.clear();
        } else if queued != sites && member.role != Role::Observer {
            match member.room_for(&change)? {
                Room::Free => {}
                Room::InPlaceOf(_) => tracing::warn!("the new sites replace this node's oldest membership proposal"),
                Room::Full => {
                    grew.await;
                    continue;
                }
            }
            if let Err(error) = member.enqueue(KIND_MEMBERSHIP, Proposed::new(rand::random(), change).to_bytes()) {
                tracing::warn!(%error, "failed to propose this node's new sites; will retry");
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            }
            queued = sites;
        }
        grew.await;
    }
}

impl Member {
    /// Empty unless this node is an active member.
    pub(super) fn unlisted_sites(&self) -> anyhow::Result<Vec<SiteDeclaration>> {
        let own = kernel::node(self.replica.view(), &self.node)?.filter(NodeRecord::is_active);
        // A site that has moved away is proposed again only if its new node was removed.
        let is_missing = |own: &NodeRecord, site: &SiteId| {
            !own.represents(site) && (own.moved(site).is_none() || self.ledger().has_departed(site).unwrap_or(false))
        };
        let unlisted = self.config.site.iter().filter(|site| own.as_ref().is_some_and(|own| is_missing(own, &site.id)));
        Ok(unlisted.map(|site| SiteDeclaration { id: site.id.clone(), legal_name: site.legal_name.clone() }).collect())
    }

    /// A site that cannot be added holds up no other.
    fn new_sites(&self) -> anyhow::Result<NewSites> {
        let mut new = NewSites::default();
        for site in self.unlisted_sites()? {
            new.eligible.push(site);
            if let Some(why) = sites::obstacle(self.replica.view(), &self.node, &new.eligible)? {
                new.blocked.extend(new.eligible.pop().map(|site| (site.id, why)));
            }
        }
        Ok(new)
    }

    /// The open proposals to add sites to this node, while one is missing.
    fn site_proposals(&self) -> anyhow::Result<Vec<Proposed>> {
        if self.unlisted_sites()?.is_empty() {
            return Ok(Vec::new());
        }
        let open = proposals(self.replica.view())?.into_iter().map(|open| open.proposed);
        Ok(open.filter(|open| matches!(open.change, Change::AddSites { node, .. } if node == self.node)).collect())
    }

    pub fn coded_site_warnings(&self) -> anyhow::Result<Vec<Message>> {
        let NewSites { eligible, blocked } = self.new_sites()?;
        let change = Change::AddSites { node: self.node, sites: eligible.clone() };
        let proposal = self.site_proposals()?.iter().find(|open| open.change == change).map(number);
        let next = gates::protocol(self.replica.view())? + 1;
        let is_full = !eligible.is_empty() && self.room_for(&change)? == Room::Full;
        let warning = |site: &SiteId, obstacle: Option<Rejection>| match (obstacle, &proposal) {
            _ if self.role == Role::Observer => {
                message!("the site {site} cannot be added to an observer: run `tessera join --anew --observer`")
            }
            (Some(Rejection::NOT_ACTIVE), _) => message!(
                "the site {site} is not a member yet: the core's operators must first run `tessera protocol {next}`"
            ),
            (Some(why), _) => {
                message!("the site {site} in tessera.toml cannot be added: {}", rejections::sentence(why))
            }
            (None, Some(id)) => {
                message!("the site {site} is not a member yet: the core's operators must run `tessera approve {id}`")
            }
            (None, None) if is_full => {
                message!("the site {site} is not a member yet: this node's other proposals must be approved first")
            }
            (None, None) => {
                message!("the site {site} is not a member yet: its proposal is being submitted to the core")
            }
        };
        let mut warnings = self.unconfigured_site_warnings()?;
        warnings.extend(self.succession_warnings()?);
        warnings.extend(self.renamed_site_warnings()?);
        warnings.extend(eligible.iter().map(|site| warning(&site.id, None)));
        warnings.extend(blocked.iter().map(|(site, why)| warning(site, Some(*why))));
        Ok(warnings)
    }

    in_english!(site_warnings(&self) -> anyhow::Result<Vec<String>> = coded_site_warnings);

    /// The ledger keeps the name with which a site joined, so an edited one stays on this node.
    fn renamed_site_warnings(&self) -> anyhow::Result<Vec<Message>> {
        let Some(record) = kernel::node(self.replica.view(), &self.node)? else { return Ok(Vec::new()) };
        let mut warnings = Vec::new();
        for declared in record.sites() {
            let Some(configured) = self.config.site.iter().find(|site| site.id == declared.id) else { continue };
            let shown = self.ledger().name_or(&declared.id, &declared.legal_name);
            if configured.legal_name != declared.legal_name && configured.legal_name != shown {
                warnings.push(message!(
                    "the site {} is shown as {} everywhere, although tessera.toml now says {}: rename it in the \
                     console's directory or with `tessera directory`",
                    declared.id,
                    shown,
                    configured.legal_name
                ));
            }
        }
        Ok(warnings)
    }

    /// Added sites that nobody serves, as after restoring a configuration from before the addition.
    fn unconfigured_site_warnings(&self) -> anyhow::Result<Vec<Message>> {
        let (state, mut warnings) = (self.replica.view(), Vec::new());
        let Some(record) = kernel::node(state, &self.node)? else { return Ok(warnings) };
        let has_returned = |site: &SiteId| record.succession.moves.iter().any(|it| it.site == *site);
        let added = record.sites().filter(|it| record.added_sites.contains(it) || has_returned(&it.id));
        for site in added.map(|site| &site.id).filter(|id| self.config.site.iter().all(|own| own.id != **id)) {
            let serves =
                |node: &NodeRecord| node.is_active() && node.represents(site) && node.join.node_id() != self.node;
            if !kernel::nodes(state)?.iter().any(serves) {
                warnings.push(message!(
                    "the site {site} belongs to this node but is missing from tessera.toml: add it again and restart"
                ));
            }
        }
        Ok(warnings)
    }
}
