//! Proposes that a site moves or retires, or becomes a custodian, and warns of what such changes leave to do.

use tessera_api::{Error, Result, require};
use tessera_consensus::kernel::membership::Change;
use tessera_consensus::kernel::{self, NodeRecord, Standing};
use tessera_consensus::{NodeId, SiteId};
use tessera_site::text::Message;
use tessera_site::{catalogue, message};

use crate::member::Member;

/// The unregistered studies that are searched for those of a retired site.
const WAITING_READ_MAX: usize = 1_000;

impl Member {
    /// A site by its ID, and its active nodes, of which there is at least one.
    fn site_named(&self, id: &str) -> Result<(SiteId, Vec<NodeId>)> {
        require!(
            self.ledger().has_protocol_4()?,
            "this needs protocol 4: upgrade the nodes, and have the core's operators run `tessera protocol 4`"
        );
        let unknown =
            || Error::refused(message!("no active node has the site {id}: `tessera site list` shows the IDs"));
        let site: SiteId = id.parse().map_err(|_| unknown())?;
        let nodes = Vec::from_iter(self.ledger().nodes_of(&site)?.iter().map(|it| it.join.node_id()));
        if nodes.is_empty() { Err(unknown()) } else { Ok((site, nodes)) }
    }

    pub(super) fn site_move(&self, site: &str, to: NodeId, custodian: Option<SiteId>) -> Result<Change> {
        let (site, nodes) = self.site_named(site)?;
        Ok(Change::MoveSite { site, from: nodes.into_iter().find(|it| *it != to).unwrap_or(to), to, custodian })
    }

    pub(super) fn retirement(&self, site: &str, custodian: &str) -> Result<Change> {
        let (custodian, nodes) = self.site_named(custodian)?;
        self.site_move(site, nodes[0], Some(custodian))
    }

    /// Several removed nodes may have had the name. Each call takes one that has another custodian, or none.
    pub(super) fn custody(&self, name: &str, custodian: &str) -> Result<Change> {
        let (custodian, _) = self.site_named(custodian)?;
        let is_due = |it: &NodeRecord| {
            it.join.join.name == name
                && it.standing == Standing::Removed
                && it.succession.custodian.as_ref() != Some(&custodian)
        };
        let removed = kernel::nodes(self.replica.view())?.into_iter().find(is_due);
        let node = removed.map_or_else(|| self.node_named(name), |it| Ok(it.join.node_id()))?;
        Ok(Change::Custodian { node, custodian })
    }

    pub(super) fn move_in_words(
        &self,
        site: &SiteId,
        (from, to): (&NodeId, &NodeId),
        custodian: Option<&SiteId>,
    ) -> Message {
        let (site, old, new) = (self.ledger().site_name(site), self.peer_name(from), self.peer_name(to));
        match custodian.map(|it| self.ledger().site_name(it)) {
            Some(custodian) => message!("retire {site}, with {custodian} on the node {new} as its custodian"),
            None if from == to => message!("reopen {site} on the node {new}"),
            None => message!("move {site} from the node {old} to the node {new}"),
        }
    }

    pub(super) fn succession_warnings(&self) -> anyhow::Result<Vec<Message>> {
        let (ledger, mut warnings) = (self.ledger(), Vec::new());
        for site in self.config.site.iter().map(|it| &it.id) {
            if let Some(node) = ledger.moved_away(site)?.map(|it| self.peer_name(&it.to)) {
                warnings.push(message!(
                    "the site {site} has moved to the node {node}: after `tessera site export` and `release`, \
                     remove it from tessera.toml"
                ));
            } else if ledger.is_retired(site)? {
                warnings.extend(self.retirement_warnings(site)?);
            } else if !ledger.has_departed(site)? {
                warnings.extend(self.hosting_warning(site)?);
            }
        }
        Ok(warnings)
    }

    fn retirement_warnings(&self, site: &SiteId) -> anyhow::Result<Vec<Message>> {
        let (view, mut warnings) = (self.site.base.catalogue.view(), Vec::new());
        if self.ledger().node_of(&self.ledger().acting_site(site)?)?.is_some_and(|it| it.join.node_id() != self.node) {
            warnings
                .push(message!("the custodian of {site} has moved to another node: run `tessera site retire` again"));
        }
        let mut has_waiting = false;
        for uid in catalogue::receiving(view, WAITING_READ_MAX)? {
            has_waiting |= catalogue::study(view, &uid)?.is_some_and(|it| it.site == site.as_str())
                && self.site.registration.registrations.get(&uid)?.is_none();
        }
        if has_waiting {
            warnings.push(message!(
                "the retired site {site} has studies that are not registered: point its devices at another site, and \
                 reopen it (`tessera site move`) until they are"
            ));
        }
        Ok(warnings)
    }

    fn hosting_warning(&self, site: &SiteId) -> anyhow::Result<Option<Message>> {
        let Ok(hosting) = self.site.quality.standards.hosting(site) else { return Ok(None) };
        for provider in hosting.value.entries.iter().filter_map(|it| it.provider.parse::<SiteId>().ok()) {
            if self.ledger().is_closed(&provider)? {
                return Ok(Some(message!(
                    "{provider} no longer reads for {site}, because it has retired or left: name another provider with \
                     `tessera consult hosting`"
                )));
            }
        }
        Ok(None)
    }
}
