//! The lists that grow for years, which the site reads a page at a time.

use crate::access::{BreakGlassCase, OfferedStudy, RestrictedQuery};
use crate::algorithms::AlgorithmJob;
use crate::consultation::CaseChanges;
use crate::merges::{MergeSearch, PatientMerge};
use crate::operation::operations;
use crate::paging::{Page, Window};
use crate::quality::{Assignment, StudyQuality};
use crate::referrals::{ReferralSearch, ReferralSummary};

operations! {
    /// Where a feature's trait has an operation of the same name, that one returns the whole list.
    pub trait ListApi {
        /// The review queue: unreviewed cases, oldest first, and with `all` then reviewed ones, newest first.
        #[http(Get "/break-glass-reviews?all", Audit)]
        async fn review_queue(all: Option<bool>, window: Window) -> Page<BreakGlassCase>;

        /// The caller's alerts. With `after`, this waits up to 20 seconds for another revision.
        ///
        /// With `critical`, only the cases with critical findings are listed, and the others are counted.
        #[http(Get "/consultations/changes?after&critical", Consultations)]
        async fn consultation_changes(after: Option<u32>, critical: Option<bool>) -> CaseChanges;

        /// List the merges of one patient or of all. Those that were made or undone last come first.
        #[http(Post "/merges/search", Desk)]
        async fn list_merges(body: MergeSearch, window: Window) -> Page<PatientMerge>;

        /// The assignments of this site's studies, and those to the caller. Open work comes first, and then the newest.
        #[http(Get "/peer-review/assignments/pages", PeerReview)]
        blocking fn assignment_pages(window: Window) -> Page<Assignment>;

        /// This site's referrals in both directions, the most pressing first.
        async fn referral_pages(body: ReferralSearch, window: Window) -> Page<ReferralSummary>;

        /// Ask one holder for the patient's restricted studies, newest first. Before protocol 4, the list ends at 100.
        #[http(Post "/patients/restricted-studies/pages", Images)]
        async fn restricted_pages(body: RestrictedQuery, window: Window) -> Page<OfferedStudy>;

        /// The 200 studies that were checked last, or all of one `date` (YYYY-MM-DD). The newest check comes first.
        ///
        /// Without a date, up to 200 older ungraded failures follow.
        /// `result` selects `pass`, `warning`, `fail` or `unchecked`.
        #[http(Get "/quality/studies/pages?date&result", Quality)]
        async fn quality_pages(date: Option<String>, result: Option<String>, window: Window) -> Page<StudyQuality>;

        /// The undecided diagnostic jobs: flagged ones first, and then the newest.
        #[http(Get "/algorithm-results/pages", Readings)]
        async fn algorithm_result_pages(window: Window) -> Page<AlgorithmJob>;

        /// The undecided quality findings, newest first.
        #[http(Get "/quality/algorithm-results/pages", Quality)]
        async fn algorithm_finding_pages(window: Window) -> Page<AlgorithmJob>;
    }
}
