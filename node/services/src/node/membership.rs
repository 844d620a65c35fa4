//! The operations on the federation's members and its ledger.

use data_encoding::BASE64;
use tessera_api::Result;
use tessera_api::images::{MissingImages, WriteOff};
use tessera_api::ledger::{LedgerApi, RepairCall, RepairDone, SurveyAnswers, WitnessesDone};
use tessera_api::membership::{ChangeDone, MembersDone, MembershipApi, MembershipCall};
use tessera_consensus::replica::tiles::Tile;
use tessera_member::{backup, recovery};

use super::Context;

impl MembershipApi for Context {
    fn members(&self) -> Result<MembersDone> {
        Ok(self.node.member.members_shown()?)
    }

    async fn change_membership(&self, call: MembershipCall) -> Result<ChangeDone> {
        self.require_single_site()?;
        self.node.member.change_membership_as(&self.operations.caller(), call).await
    }

    async fn approve(&self, proposal: String) -> Result<ChangeDone> {
        self.change_membership(MembershipCall::Approve { proposal }).await
    }

    async fn rotate_keys(&self) -> Result<String> {
        Ok(self.node.member.rotate_keys_as(&self.operations.caller()).await?)
    }
}

impl LedgerApi for Context {
    async fn await_certified(&self, beyond: u64) -> Result<u64> {
        Ok(self.node.member.await_certified(beyond).await?)
    }

    fn checkpoint(&self) -> Result<String> {
        Ok(self.node.member.certified_note()?)
    }

    fn tile(&self, tile: Tile) -> Result<String> {
        Ok(BASE64.encode(&self.node.member.replica.tile(&tile).map_err(anyhow::Error::from)?))
    }

    async fn gather_witnesses(&self, note: String) -> Result<WitnessesDone> {
        Ok(self.node.member.clone().gather_witnesses(note).await?)
    }

    async fn survey(&self, tickets: Vec<Vec<u8>>) -> Result<SurveyAnswers> {
        Ok(recovery::survey::ask_peers(&self.node.member, tickets).await?)
    }

    fn repair(&self, call: RepairCall) -> Result<RepairDone> {
        Ok(tessera_member::repair::run(&self.node.member, &call)?)
    }

    fn missing_images(&self) -> Result<MissingImages> {
        let mut missing = tessera_archive::internal::images_to_resend(&self.node.archive)?;
        let lost = self.node.site.registration.restore.missing_studies().map_err(anyhow::Error::from)?;
        missing.lost_study_count = lost.map_or(0, |studies| studies.count as u64);
        missing.lost_studies_warning = self.operations.coded_restore_warning()?;
        Ok(missing)
    }

    fn write_off_images(&self, call: WriteOff) -> Result<()> {
        Ok(tessera_member::images::write_off(&self.node.member, &self.operations.caller(), &call)?)
    }

    fn stop_copying_back(&self) -> Result<()> {
        Ok(tessera_member::images::stop_copying(&self.node.member)?)
    }

    fn write_checkpoints(&self) -> Result<()> {
        Ok(backup::source::write_checkpoints(&self.node.member)?)
    }
}
