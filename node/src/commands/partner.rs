//! `tessera partner`: storage for other hospitals' off-site copies.

use tessera_api::partners::{self, GrantCall, PartnerShown, UndeleteCall};
use tessera_base::home::hand_out;
use tessera_base::say::say;

use super::call;
use crate::cli::Partner;

const GIGABYTE: u64 = 1_000_000_000;

pub async fn run(command: Partner) -> anyhow::Result<()> {
    match command {
        Partner::Grant { dir, node, gigabytes, directory } => {
            let directory = directory.map(std::path::absolute).transpose()?;
            let grant = GrantCall { node: node.clone(), quota_bytes: u64::from(gigabytes) * GIGABYTE, directory };
            call(&dir, partners::grant_storage(grant)).await?;
            say!("{node} may store {gigabytes} GB here");
        }
        Partner::List { dir, json } => match call(&dir, partners::list_partners()).await? {
            all if json => super::json(&all)?,
            all if all.is_empty() => say!("no other node has storage here"),
            all => all.iter().for_each(print),
        },
        Partner::Approve { dir, node, out } => {
            hand_out(&out, call(&dir, partners::approve_restore(node.clone())).await?.as_bytes(), false)?;
            say!("Approval in {}. With the recovery sheet, it opens all data of {node}.", out.display());
            say!("Telephone that hospital's operator to confirm the request before you send it.");
        }
        Partner::Undelete { dir, node, days } => {
            let count = call(&dir, partners::undelete(UndeleteCall { node, days })).await?;
            say!("{count} objects are back");
        }
        Partner::End { dir, node } => {
            let folder = call(&dir, partners::end_storage(node.clone())).await?;
            say!("{node} is no longer served. Delete {} once its operator has another copy.", folder.display());
        }
    }
    Ok(())
}

fn print(PartnerShown { node, directory, quota_bytes, used_bytes }: &PartnerShown) {
    let used = used_bytes.map_or("unavailable".to_owned(), |bytes| format!("{:.1}", bytes as f64 / GIGABYTE as f64));
    say!("{node:<24} {used} of {} GB  {}", quota_bytes / GIGABYTE, directory.display());
}
