//! Pinned evidence: where its images are, and the documents that say so in an export.

use serde_json::json;
use tessera_api::Result;
use tessera_api::evidence::{PinnedEvidence, PinnedEvidenceApi};
use tessera_base::time::rfc3339;
use tessera_federation::wire::v1::{ManifestObject, ObjectContent};
use tessera_site::features::pinned_evidence::Location;

use super::super::{Operations, parse_field};

impl PinnedEvidenceApi for Operations {
    fn pinned_evidence(&self, id: String) -> Result<PinnedEvidence> {
        let (caller, service) = (self.caller(), self.site.pinned_evidence());
        let case = self.answer(self.consultations().find(&caller, &id))?;
        let locations = self.answer(service.locations(&caller, &case))?;
        let is_disputed = !locations.is_empty() && self.answer(service.may_reclaim(&case))?;
        Ok(PinnedEvidence::of(locations, is_disputed))
    }

    async fn reclaim_evidence(&self, id: String) -> Result<()> {
        self.answer(self.site.pinned_evidence().reclaim(&self.caller(), &id).await)
    }

    async fn reclaim_evidence_from(&self, holder: String) -> Result<u64> {
        self.answer(self.site.pinned_evidence().reclaim_from(&self.caller(), &parse_field("from", &holder)?).await)
    }
}

fn listed(it: &ManifestObject) -> Option<serde_json::Value> {
    let ObjectContent::Verified { bytes, hash, .. } = &it.content else { return None };
    let hash = data_encoding::HEXLOWER.encode(hash.as_bytes());
    Some(
        json!({"series_uid": it.series_uid.as_str(), "sop_instance_uid": it.sop_instance.as_str(), "bytes": bytes, "blake3": hash}),
    )
}

/// By file name: a note on where the images are, and each version's manifest with the holder's signed pin.
pub(super) fn documents(locations: &[Location]) -> Vec<(String, Vec<u8>)> {
    let (mut note, mut files) = (String::new(), Vec::new());
    for (number, it) in (1_u32..).zip(locations) {
        note += &format!("{}\r\n{}\r\n{}\r\n\r\n", it.study, it.text.chinese(), it.text.as_str());
        let Some(manifest) = &it.manifest else { continue };
        let pin = it.proof.as_ref().map(|[signed, key, signature]| {
            json!({"until": it.pinned_until_ms.map(rfc3339), "signed": signed, "key": key, "signature": signature})
        });
        let objects = Vec::from_iter(manifest.objects.iter().filter_map(listed));
        let record = json!({"study_uid": it.study, "holder": manifest.site.as_str(), "pin": pin, "objects": objects});
        files.push((format!("影像清单{number}.json"), format!("{record:#}").into_bytes()));
    }
    files.extend((!note.is_empty()).then(|| ("影像存放说明.txt".to_owned(), note.into_bytes())));
    files
}
