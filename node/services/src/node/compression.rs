//! The operations on the compression of stored images.

use tessera_api::Result;
use tessera_api::compression::{CompressionAgreement, CompressionApi, CompressionStatus};
use tessera_member::backup::compression;

use super::Context;

impl CompressionApi for Context {
    fn compression_status(&self) -> Result<CompressionStatus> {
        Ok(compression::status(&self.node.member)?)
    }

    fn agree_to_compression(&self, body: CompressionAgreement) -> Result<CompressionStatus> {
        self.require_single_site()?;
        compression::agree(&self.node.member, &self.caller, body.is_agreed)?;
        self.compression_status()
    }

    fn compress_now(&self) -> Result<CompressionStatus> {
        compression::now(&self.node.member)?;
        self.compression_status()
    }

    fn compress_before_backup(&self) -> Result<()> {
        compression::before_backup(&self.node.member);
        Ok(())
    }
}
