//! The cases of the order check. Hidden and withdrawn studies are in the site crate's table, since they never get here.

use super::*;
use crate::catalogue::STARTER;

const ACCREDITATION: &str = "\
site,items,from,until
a,*,2026-01-01,
ends-today,*,2026-01-01,2026-06-30
ended,*,2026-01-01,2026-06-29
renewed,*,2026-01-01,2026-06-25
renewed,*,2026-06-26,2027-06-25
new,*,2026-06-25,
mr-only,MR,,
";

/// Today is 2026-06-30, and a chest CT is valid for 30 days. `-` means none, and `unrelated` that it is not listed.
const CASES: &str = "\
order       | study              | date       | site       | result  | grade | obstacles
CT-CHEST    | CT-CHEST           | 2026-06-30 | a          | pass    | -     |
CT-CHEST    | CT-CHEST           | 2026-05-31 | a          | pass    | -     |
CT-CHEST    | CT-CHEST           | 2026-05-30 | a          | pass    | -     | expired
CT-CHEST    | CT-CHEST           | 2026-07-01 | a          | pass    | -     |
CT-CHEST    | CT-CHEST           | 2026-07-02 | a          | pass    | -     | date-unknown
CT-CHEST    | CT-CHEST           | -          | a          | pass    | -     | date-unknown
MR-KNEE-L   | MR-KNEE-L          | 2026-06-20 | a          | pass    | -     |
MR-KNEE-L   | MR-KNEE-R          | 2026-06-20 | a          | pass    | -     | other-side
MR-KNEE-R   | MR-KNEE-L          | 2026-06-20 | a          | pass    | -     | other-side
CT-CHEST-C  | CT-CHEST           | 2026-06-20 | a          | pass    | -     | other-contrast
CT-CHEST-PC | CT-CHEST           | 2026-06-20 | a          | pass    | -     | other-contrast
CT-CHEST    | CT-CHEST-C         | 2026-06-20 | a          | pass    | -     | other-contrast
CT-CHEST    | CT-CHEST-PC        | 2026-06-20 | a          | pass    | -     |
CT-CHEST    | CT-HEAD CT-CHEST   | 2026-06-20 | a          | pass    | -     |
CT-CHEST    | CT-HEAD            | 2026-06-20 | a          | pass    | -     | unrelated
CT-CHEST    | DX-CHEST           | 2026-06-20 | a          | pass    | -     | unrelated
CT-CHEST    | -                  | 2026-06-20 | a          | pass    | -     | not-mapped
CT-CHEST    | NO-LONGER-LISTED   | 2026-06-20 | a          | pass    | -     | not-mapped
CT-CHEST    | CT-CHEST           | 2026-06-20 | ends-today | pass    | -     |
CT-CHEST    | CT-CHEST           | 2026-06-20 | ended      | pass    | -     | accreditation-lapsed
CT-CHEST    | CT-CHEST           | 2026-06-20 | renewed    | pass    | -     |
CT-CHEST    | CT-CHEST           | 2026-06-20 | new        | pass    | -     | not-accredited
CT-CHEST    | CT-CHEST           | 2026-06-20 | mr-only    | pass    | -     | not-accredited
CT-CHEST    | CT-CHEST           | 2026-06-20 | a          | warning | -     |
CT-CHEST    | CT-CHEST           | 2026-06-20 | a          | fail    | -     | quality-failed
CT-CHEST    | CT-CHEST           | 2026-06-20 | a          | fail    | 丙    |
CT-CHEST    | CT-CHEST           | 2026-06-20 | a          | pass    | 丁    | grade-too-low
CT-CHEST    | CT-CHEST           | 2026-06-20 | a          | -       | -     | quality-not-checked
CT-CHEST-C  | CT-CHEST           | 2026-02-01 | ended      | fail    | -     | other-contrast expired accreditation-lapsed quality-failed
";

#[test]
fn each_case_has_its_obstacles() {
    let (catalogue, accreditation) = (Catalogue::parse(STARTER).unwrap(), Accreditation::parse(ACCREDITATION).unwrap());
    let scheme = Scheme { catalogue: &catalogue, accreditation: &accreditation, today: Day::new(2026, 6, 30).unwrap() };
    for case in CASES.lines().skip(1) {
        let cells: Vec<_> = case.split('|').map(str::trim).collect();
        let [order, items, date, site, result, grade, expected] = cells[..] else { panic!("{case}") };
        let assessed = Assessed {
            items: items.split(' ').filter(|it| *it != "-").map(str::to_owned).collect(),
            result: Outcome::ALL.into_iter().find(|it| it.name() == result),
            grade: grade.parse().ok(),
            has_report: false,
        };
        let (modalities, date) = (&[order[..2].to_owned()], Day::parse(date));
        let prior = Prior {
            site,
            is_own: false,
            is_on_node: false,
            date,
            modalities,
            region: "chest",
            assessed: Some(&assessed),
        };
        let judged = scheme.judge(catalogue.item(order).unwrap(), &prior);
        let names = judged.map(|it| Vec::from_iter(it.obstacles.into_iter().map(Obstacle::name)).join(" "));
        assert_eq!(names.as_deref().unwrap_or("unrelated"), expected, "{case}");
    }
}

#[test]
fn a_grade_above_c_needs_a_reviewer() {
    for (grade, expected) in
        [(None, Some(Obstacle::GradeMissing)), (Some(Grade::C), Some(Obstacle::GradeTooLow)), (Some(Grade::B), None)]
    {
        let assessed = Assessed { result: Some(Outcome::Pass), grade, ..Assessed::default() };
        assert_eq!(assessed.quality_obstacle(Grade::B), expected);
    }
}
