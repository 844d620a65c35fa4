//! The steps for replacing the HIS and the PACS.

use anyhow::Context;
use tessera_api as api;
use tessera_api::harvest::Harvest;
use tessera_base::config::SiteConfig;
use tessera_site::message;

use super::State::{self, Manual};
use super::{Facts, Step, call, quoted};

impl Facts {
    fn site(&self) -> anyhow::Result<&SiteConfig> {
        let is_meant = |it: &&SiteConfig| self.options.site.as_ref().is_none_or(|id| id == it.id.as_str());
        self.config.site.iter().find(is_meant).context("--site must be the ID of one of this node's sites")
    }

    pub(super) async fn replace_his(&self) -> anyhow::Result<Vec<Step>> {
        let (site, dir) = (self.site()?, &self.options.dir);
        let results = call(dir, api::results::list_results()).await?.len();
        let messages = call(dir, api::hl7::list_hl7_messages()).await?.len();
        let former = self.config.former_issuer.iter().rfind(|it| it.site == site.id.as_str());
        let renumbering = match former {
            Some(it) => State::Done.step(
                message!(
                    "patient IDs until {} are under the issuer {}, and later ones under {}. Another renumbering needs \
             another section",
                    it.last_day,
                    it.issuer,
                    site.issuer
                ),
                &[],
            ),
            None => Manual.step(
                message!(
                    "unless every patient keeps the same ID and none is reused: at midnight, give [[site]] a new \
             issuer in {}, and append this section",
                    self.home.config().display()
                ),
                &[
                    "[[former_issuer]]".into(),
                    format!("site = \"{}\"", site.id),
                    format!("issuer = {:?}", site.issuer),
                    "last_day = \"YYYY-MM-DD\"".into(),
                ],
            ),
        };
        let senders =
            self.config.hl7.iter().flat_map(|it| &it.sender).map(|it| format!("[[hl7.sender]] {}", it.application));
        let senders = senders.chain(self.config.platform.iter().map(|it| format!("[[platform]] {}", it.name)));
        let sections =
            Vec::from_iter(senders.chain(self.config.results.iter().map(|it| format!("[[results]] {}", it.name))));
        let connecting = match sections.is_empty() {
            true => "no sender or result destination is configured: connect the new HIS on the Set-up page",
            false => {
                "point these sections at the new HIS, and restart. Give the sender a new application name, but \
                 keep each destination's name, which owns the queued results"
            }
        };
        Ok(vec![
            State::required(messages == 0)
                .step(message!("settle the kept HL7 messages; there are {messages}"), &[self.command("hl7 list")]),
            State::done_if(results == 0).step(
                message!(
                    "let the old HIS take its undelivered results; there are {results}. The rest goes to the new one"
                ),
                &[self.command("results list")],
            ),
            Manual.step(
                "have the old HIS complete or cancel its open orders, so that the new one can use their numbers",
                &[self.command("hl7 orders")],
            ),
            renumbering,
            Manual.step(connecting, &sections),
            Manual.step(
                "load the new HIS's crosswalk and keep the old rows: resident ID numbers join a patient's old and \
             new studies",
                &[self.command("crosswalk FILE")],
            ),
            Manual.step(
                "try an order and a report, review identity conflicts, and revoke the old HIS's tokens",
                &[self.command("identity"), self.command("token list")],
            ),
        ])
    }

    pub(super) async fn replace_pacs(&self) -> anyhow::Result<Vec<Step>> {
        let (site, dir) = (self.site()?.id.as_str(), &self.options.dir);
        let all = Vec::from_iter(self.status.harvests.iter().filter(|it| it.site == site));
        if all.is_empty() {
            let text =
                "no PACS is harvested, so no study depends on one: register the new PACS, and remove the old one";
            return Ok(vec![Manual.step(text, &[self.command("ae list")])]);
        }
        let titles = Vec::from_iter(all.iter().map(|it| it.device.as_str())).join(", ");
        let old = all.iter().find(|it| self.options.old.as_ref().map_or(all.len() == 1, |old| *old == it.device));
        let old = old.with_context(|| message!("name the old PACS with `--old`: one of {titles}"))?;
        let devices = call(dir, api::devices::list_devices()).await?;
        let is_registered = |pacs: &Harvest| devices.iter().any(|it| it.title == pacs.device);
        let others = Vec::from_iter(all.iter().filter(|it| it.device != old.device && is_registered(it)));
        let new = others.first().filter(|_| others.len() == 1).map_or_else(|| "NEW".into(), |it| quoted(&it.device));
        let (is_needed, title) =
            (call(dir, api::harvest::needed_pacs()).await?.contains(&old.device), quoted(&old.device));
        Ok(vec![
            State::required(old.listed_at.is_some() && old.missing == 0).step(
                "list the old PACS completely, and decide on its missing studies",
                &[self.command(&format!("harvest rescan {title} --wait"))],
            ),
            Manual.step(
                "have the vendor copy the studies with their UIDs and patient IDs unchanged, and delete nothing \
             in the old PACS",
                &[],
            ),
            State::required(!others.is_empty()).step(
                "register the new PACS under another AE title, and harvest it",
                &[
                    self.command(&format!("ae add {new} --address HOST:PORT --allow store --site {site}")),
                    self.command(&format!("harvest start {new} --poll-seconds 20")),
                ],
            ),
            State::required(!is_needed).step(
                "once the modalities send to the new PACS, hand the studies over. `--retrieve` keeps on this node \
             what was not migrated faithfully",
                &[self.command(&format!("harvest replace {title} {new}"))],
            ),
            Manual.step(
                "open a few old studies to see that the new PACS sends them, and back up",
                &[self.backup_command()],
            ),
            State::done_if(!is_registered(old)).step(
                "remove the old PACS here, and only then switch it off or empty it",
                &[self.command(&format!("ae remove {title}"))],
            ),
        ])
    }
}
