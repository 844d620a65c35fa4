//! Pending and missing images in the node's findings and metrics.

use indicatif::HumanBytes;
use tessera_api::images::MissingImages;
use tessera_archive::Archive;
use tessera_base::exposition::Exposition;
use tessera_base::locked;
use tessera_site::finding::Finding;
use tessera_site::message;

pub fn findings(archive: &Archive) -> Vec<Finding> {
    let MissingImages { study_count, other_objects, is_searching, pending_packs, pending_bytes, .. } =
        archive.missing_images();
    let (mut findings, size) = (Vec::new(), HumanBytes(pending_bytes));
    if pending_packs > 0 {
        let text = message!(
            "{size} of images in {pending_packs} packs are still being copied back, and open more slowly. Keep the \
             copy or backup that the node was restored from connected"
        );
        findings.push(Finding::warning("images.pending", text));
    }
    if let Some(why) = &locked(&archive.pending().progress).failure {
        let text = message!(
            "copying images back fails, and the node retries: {why}. If their source is lost for good, run `tessera \
             missing-images --stop-copying`, and then `tessera repair`"
        );
        findings.push(Finding::error("images.stalled", text));
    }
    if study_count + other_objects > 0 {
        let text = message!(
            "the restore lacks images of {study_count} studies, and {other_objects} other objects. List them with \
             `tessera missing-images`, and send them again"
        );
        findings.push(Finding::error("images.missing", text));
    } else if is_searching {
        let text = message!("the node is still looking for incomplete studies; retry later");
        findings.push(Finding::warning("images.missing", text));
    }
    findings
}

pub fn write_metrics(archive: &Archive, out: &mut Exposition) {
    let missing = archive.missing_images();
    out.gauge("restore_pending_bytes", "Images that a restored node has yet to copy back.", missing.pending_bytes);
    out.gauge("restore_incomplete_studies", "Studies to send again after a restore.", missing.study_count);
}
