//! `tessera compression`: calls the running node and prints its answer.

use tessera_api::compression::{self as api, CompressionAgreement, CompressionStatus, CompressionTime};
use tessera_base::say::tell;
use tessera_site::message;
use tessera_site::text::Message;

use crate::cli::{Compression, CompressionDecision};
use crate::locale::Size;

pub async fn run(command: Compression) -> anyhow::Result<()> {
    let decide = |CompressionDecision { listing, by }, is_agreed| {
        let call = api::agree_to_compression(CompressionAgreement { is_agreed });
        anyhow::Ok((listing, call.by(&by.map_or_else(super::own_name, Ok)?)))
    };
    let (listing, call) = match command {
        Compression::Status(listing) => (listing, api::compression_status()),
        Compression::Start(decision) => decide(decision, true)?,
        Compression::Pause(decision) => decide(decision, false)?,
        Compression::Now(listing) => (listing, api::compress_now()),
    };
    let status = super::client::call(&super::socket(&listing.dir), call, super::ignore).await?;
    if listing.json {
        return super::json(&status);
    }
    summary(&status).iter().chain(&status.obstacle).for_each(|line| tell!("{}", line));
    if status.existing_bytes > 0 && status.mode != CompressionTime::Off {
        tell!(
            "Backups and continuous copies receive the compressed images once more, and hold both forms until their \
             older snapshots expire. Earlier releases cannot read compressed images."
        );
    }
    Ok(())
}

pub fn summary(status: &CompressionStatus) -> Vec<Message> {
    let [original, stored, recent, existing, converted] = [
        status.original_bytes,
        status.stored_bytes,
        status.recent_bytes,
        status.existing_bytes,
        status.converted_bytes,
    ]
    .map(Size);
    let saving = message!("{original} of images are stored in {stored}");
    if status.mode == CompressionTime::Off {
        return vec![saving, message!("compression is off: see [compression] mode in tessera.toml")];
    }
    let arrivals = (recent.0 > 0).then(|| message!("{recent} of recent arrivals will be compressed later"));
    let archive = (existing.0 > 0).then(|| match status.is_agreed {
        true => message!("compressing the existing archive: {converted} are done, and {existing} remain"),
        false => message!("{existing} of existing images stay uncompressed until you run `tessera compression start`"),
    });
    [saving].into_iter().chain(arrivals).chain(archive).collect()
}
