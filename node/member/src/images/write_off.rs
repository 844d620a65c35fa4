//! An operator's decision to give up missing images.

use tessera_api::images::WriteOff;
use tessera_site::catalogue::quarantine::Justification;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::{Caller, message};
use tessera_storage::engine::Batch;

use crate::member::Member;

/// Each study's audit record is written with its change. Blocks.
pub fn write_off(member: &Member, caller: &Caller, call: &WriteOff) -> anyhow::Result<()> {
    let (audit, reason) = (&member.site.users.audit, Justification::new(&caller.user, &call.reason)?.reason);
    member.archive.write_off_missing(call.study.as_deref(), &|study, objects| {
        let (about, mut batch) =
            (study.map_or(Concerning::Nobody, |it| Concerning::Study(it.to_owned())), Batch::new());
        let detail = message!("wrote off {objects} lost objects: {reason}");
        audit.stage(&mut batch, caller, Action::ImagesWrittenOff, &about, detail)?;
        Ok(batch)
    })?;
    let ticket = member.archive.catalogue().submit(Batch::new())?;
    Ok(tokio::runtime::Handle::current().block_on(audit.durable(ticket))?)
}
