//! Judges kidney function before contrast, by the newest laboratory result.
//!
//! The newest day decides. An earlier bad result still warns, because dialysis or a recent injury can precede a good one.

use super::Facts;
use super::laboratory::{Bound, Flag, Test, Value};
use super::words::folded;

/// In mL/min/1.73 m². It asks for a doctor's review, and is no contraindication.
const EGFR_LOW: f64 = 45.0;
const EGFR_PLAUSIBLE_MAX: f64 = 300.0;
/// In µmol/L. It is 1.5 mg/dL, and above the reference range of every adult.
const CREATININE_HIGH: f64 = 132.6;
/// In µmol/L. Beyond it, the unit or the specimen is another one.
const CREATININE_PLAUSIBLE: std::ops::RangeInclusive<f64> = 5.0..=4000.0;
const MICROMOLES_PER_MG_DL: f64 = 88.4;
const ADULT_YEARS: i32 = 18;
/// The age for the estimate if none is known. A greater age gives a lower eGFR.
const ASSUMED_YEARS: i32 = 80;

/// A laboratory's result, as it was sent.
#[derive(Clone, Copy, Default)]
pub struct KidneyResult<'a> {
    pub name: &'a str,
    pub value: &'a str,
    pub unit: &'a str,
    pub range: &'a str,
    pub flag: &'a str,
    /// When the specimen was taken, as `YYYYMMDDHHMMSS`.
    pub observed: &'a str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reading {
    Adequate,
    Impaired,
    Unreadable,
}

/// What a patient's results say. The default is that there are none.
#[derive(Clone, Copy, Default)]
pub struct Kidney {
    pub(super) newest: Option<Reading>,
    /// An earlier day has a bad result.
    pub(super) was_impaired: bool,
}

/// One result that says something.
struct Judged<'a> {
    index: usize,
    observed: &'a str,
    reading: Reading,
}

impl Judged<'_> {
    fn day(&self) -> &str {
        self.observed.get(..8).unwrap_or(self.observed)
    }
}

impl Kidney {
    /// Also returns the indexes of the results to show: the newest day's, and then the last bad one before it.
    pub fn judge(results: &[KidneyResult<'_>], patient: &Facts) -> (Self, Vec<usize>) {
        let mut judged = Vec::new();
        for (index, result) in results.iter().enumerate() {
            if let Some(reading) = result.reading(patient) {
                judged.push(Judged { index, observed: result.observed, reading });
            }
        }
        judged.sort_by(|one, other| other.observed.cmp(one.observed));
        let Some(last) = judged.first() else { return (Self::default(), Vec::new()) };
        let (newest_day, earlier) = judged.split_at(judged.partition_point(|result| result.day() == last.day()));
        let is_bad = |result: &&Judged| result.reading == Reading::Impaired;
        let reassures = |result: &Judged| result.reading == Reading::Adequate && result.observed == last.observed;
        let newest = if newest_day.iter().any(|result| is_bad(&result)) {
            Reading::Impaired
        } else if newest_day.iter().any(reassures) {
            Reading::Adequate
        } else {
            Reading::Unreadable
        };
        let earlier_bad = earlier.iter().find(is_bad);
        let shown = newest_day.iter().chain(earlier_bad).map(|result| result.index).collect();
        (Self { newest: Some(newest), was_impaired: earlier_bad.is_some() }, shown)
    }

    /// The index of the result that a warning quotes: of the newest day with a bad one, and a filtration rate if it can be.
    pub fn quoted(results: &[KidneyResult<'_>], patient: &Facts) -> Option<usize> {
        let bad = results.iter().enumerate().filter(|(_, result)| result.reading(patient) == Some(Reading::Impaired));
        let quoted = bad.max_by_key(|(_, result)| {
            let test = Test::named(result.name, result.unit);
            let day = result.observed.get(..8);
            (day, matches!(test, Test::Filtration), matches!(test, Test::Creatinine), result.observed)
        });
        quoted.map(|(index, _)| index)
    }

    /// Whether an eGFR that was typed into the answers warns.
    pub fn is_low(egfr: u16) -> bool {
        f64::from(egfr) < EGFR_LOW
    }

    pub(super) fn is_known(self) -> bool {
        matches!(self.newest, Some(Reading::Adequate | Reading::Impaired))
    }

    /// Whether the last result that could be read is bad.
    pub(super) fn is_impaired(self) -> bool {
        self.newest == Some(Reading::Impaired) || (self.newest == Some(Reading::Unreadable) && self.was_impaired)
    }
}

impl KidneyResult<'_> {
    /// `None` for a result that neither measures filtration nor casts doubt on it.
    fn reading(&self, patient: &Facts) -> Option<Reading> {
        let value = Value::parse(self.value);
        let stated = Flag::parse(self.flag).or(value.as_ref().and_then(|value| value.flag));
        let place = value.as_ref().and_then(|value| value.place_in(self.range));
        let flag = if place == Some(Flag::High) { place } else { stated.or(place) };
        let is_raised = matches!(flag, Some(Flag::High | Flag::Abnormal));
        match (Test::named(self.name, self.unit), value) {
            (Test::Unrelated, _) => None,
            (Test::Marker, _) => is_raised.then_some(Reading::Impaired),
            (Test::Unrecognised, _) => match flag {
                Some(Flag::Normal) => None,
                Some(_) => Some(Reading::Impaired),
                None => Some(Reading::Unreadable),
            },
            (Test::Filtration, Some(value)) => Some(self.filtration(&value)),
            (Test::Filtration, None) if matches!(flag, Some(Flag::Low | Flag::Abnormal)) => Some(Reading::Impaired),
            (Test::Creatinine, _) if is_raised => Some(Reading::Impaired),
            (Test::Creatinine, Some(value)) => Some(self.creatinine(&value, flag.is_some(), patient)),
            (Test::Filtration | Test::Creatinine, None) => Some(Reading::Unreadable),
        }
    }

    /// The unit without blanks, which may also follow the value. `None` if anything else follows it, such as 溶血.
    fn unit_of(&self, value: &Value) -> Option<String> {
        let stated = folded(self.unit).replace(' ', "");
        let following = value.rest.replace(' ', "");
        let is_unit = stated.is_empty() && following.contains('/') && following.starts_with(['m', 'u']);
        if is_unit { Some(following) } else { (following.is_empty() || following == stated).then_some(stated) }
    }

    fn filtration(&self, value: &Value) -> Reading {
        let unit = self.unit_of(value);
        let is_usual_unit = |unit: &String| unit.is_empty() || unit.contains("min") || unit.contains('分');
        if unit.as_ref().is_some_and(|unit| !is_usual_unit(unit)) {
            return Reading::Unreadable;
        }
        match value.bound {
            Bound::Below => Reading::Impaired,
            Bound::Exact if value.number < EGFR_LOW => Reading::Impaired,
            _ if unit.is_some() && (EGFR_LOW..=EGFR_PLAUSIBLE_MAX).contains(&value.number) => Reading::Adequate,
            _ => Reading::Unreadable,
        }
    }

    /// `is_in_range` if the laboratory's flag or range says that it is not raised.
    fn creatinine(&self, value: &Value, is_in_range: bool, patient: &Facts) -> Reading {
        let unit = self.unit_of(value);
        let factor = micromoles_per(unit.as_deref().unwrap_or(&folded(self.unit)));
        // No unit in use is smaller than µmol/L, so a number that is too high in it is too high in any.
        let micromoles = value.number * factor.unwrap_or(1.0);
        let is_plausible = CREATININE_PLAUSIBLE.contains(&micromoles);
        let is_adult = patient.age_years.is_none_or(|years| years >= ADULT_YEARS);
        let is_high = micromoles >= CREATININE_HIGH || (is_adult && estimated_egfr(micromoles, patient) < EGFR_LOW);
        // A child's limit depends on its age.
        let is_understood = is_in_range || (factor.is_some() && is_plausible && is_adult);
        match value.bound {
            _ if unit.is_none() && !is_high => Reading::Unreadable,
            Bound::Exact | Bound::Above if is_high && is_plausible => Reading::Impaired,
            Bound::Exact | Bound::Below if !is_high && is_understood && value.number > 0.0 => Reading::Adequate,
            _ => Reading::Unreadable,
        }
    }
}

fn micromoles_per(unit: &str) -> Option<f64> {
    match unit {
        "umol/l" | "微摩尔/升" => Some(1.0),
        "mmol/l" | "毫摩尔/升" => Some(1000.0),
        "mg/dl" | "mg%" | "毫克/分升" => Some(MICROMOLES_PER_MG_DL),
        "mg/l" => Some(MICROMOLES_PER_MG_DL / 10.0),
        _ => None,
    }
}

/// The CKD-EPI creatinine equation of 2021. An unknown sex counts as female, which gives the lower estimate.
fn estimated_egfr(micromoles: f64, patient: &Facts) -> f64 {
    let knee = if patient.is_male { 0.9 } else { 0.7 };
    let exponent_below_knee = if patient.is_male { -0.302 } else { -0.241 };
    let sex_factor = if patient.is_male { 1.0 } else { 1.012 };
    let ratio = micromoles / MICROMOLES_PER_MG_DL / knee;
    let exponent = if ratio < 1.0 { exponent_below_knee } else { -1.2 };
    142.0 * ratio.powf(exponent) * 0.9938_f64.powi(patient.age_years.unwrap_or(ASSUMED_YEARS)) * sex_factor
}

#[cfg(test)]
mod tests {
    use super::Reading::{Adequate, Impaired, Unreadable};
    use super::*;
    use crate::precautions::Answers;
    use crate::precautions::conditions::{Evidence, Form};

    /// Reads `name|value|unit|range|flag|observed`, of which the last ones may be missing.
    fn result(line: &str) -> KidneyResult<'_> {
        let mut fields = line.split('|');
        let [name, value, unit, range, flag, observed] = std::array::from_fn(|_| fields.next().unwrap_or_default());
        KidneyResult { name, value, unit, range, flag, observed }
    }

    fn man(age_years: i32) -> Facts {
        Facts { is_male: true, age_years: Some(age_years), has_contrast: true, ..Facts::default() }
    }

    #[test]
    fn a_result_is_read_with_its_unit_range_and_flag() {
        let table = [
            ("肌酐|640|µmol/L", Some(Impaired)),
            ("肌酐|640", Some(Impaired)),
            ("肌酐|640|umol/L||N", Some(Impaired)),
            ("血肌酐（比色法）|６４０↑", Some(Impaired)),
            ("CREA|7.2|mg/dL", Some(Impaired)),
            ("Scr|0.64|mmol/L", Some(Impaired)),
            ("Creatinine|7.2 mg/dl", Some(Impaired)),
            ("肌酐|>1500|μmol/L", Some(Impaired)),
            ("肌酐|105|μmol/L|57--97", Some(Impaired)),
            ("肌酐|2.4||0.6~1.2", Some(Impaired)),
            ("肌酐|见报告|||HH", Some(Impaired)),
            ("肌酐|640(已复查)|μmol/L", Some(Impaired)),
            ("肌酐(肌氨酸氧化酶法)|78|μmol/L", Some(Adequate)),
            ("肌酐（SCR）|0.9|mg/dL", Some(Adequate)),
            ("Cr|0.08|mmol/L", Some(Adequate)),
            ("肌酐|78||<97", Some(Adequate)),
            ("肌酐|40|μmol/L|57-97|L", Some(Adequate)),
            ("肌酐|78|μmol/L|男57-97 女41-73", Some(Adequate)),
            ("肌酐|7.2", Some(Unreadable)),
            ("肌酐|78|mmol/L", Some(Unreadable)),
            ("肌酐|0|μmol/L|57-97", Some(Unreadable)),
            ("肌酐|1,234|μmol/L|57-97", Some(Unreadable)),
            ("肌酐|78 溶血|μmol/L", Some(Unreadable)),
            ("肌酐|溶血3+|μmol/L||N", Some(Unreadable)),
            ("肌酐|>60|μmol/L", Some(Unreadable)),
            ("eGFR(CKD-EPI 肌酐)|>90|mL/min/1.73m^2", Some(Adequate)),
            ("估算肾小球滤过率|≥60", Some(Adequate)),
            ("eGFR|58|ml/(min·1.73m²)|90-120|L", Some(Adequate)),
            ("eGFR|18", Some(Impaired)),
            ("eGFR|＜15", Some(Impaired)),
            ("内生肌酐清除率|30|mL/min", Some(Impaired)),
            ("eGFR|>30", Some(Unreadable)),
            ("eGFR|1.4|mL/s", Some(Unreadable)),
            ("eGFR|-1", Some(Unreadable)),
            ("尿肌酐|8800|μmol/L||H", None),
            ("肌酐（UR）|8.8|mmol/L", None),
            ("肌酐|12|mmol/24h|7-18|N", None),
            ("肌酐（引流液）|900|μmol/L", None),
            ("尿微量白蛋白/肌酐|300|mg/g||H", None),
            ("BUN/Cr|25|||H", None),
            ("肌酸激酶|900|U/L||H", None),
            ("Creatine kinase|90|U/L||N", None),
            ("尿酸|520|μmol/L||H", None),
            ("尿素|5|mmol/L||N", None),
            ("尿素氮|28|mmol/L|2.9-8.2", Some(Impaired)),
            ("肌酐（血清/尿液）|78|μmol/L", Some(Unreadable)),
            ("1023|640|μmol/L", Some(Unreadable)),
            ("1023|640|μmol/L|57-97", Some(Impaired)),
        ];
        for (line, expected) in table {
            assert_eq!(result(line).reading(&man(50)), expected, "{line}");
        }
    }

    #[test]
    fn creatinine_without_a_range_is_judged_by_age_and_sex() {
        let old_woman = Facts { is_male: false, is_female: true, ..man(85) };
        for (patient, expected) in
            [(man(40), Adequate), (old_woman, Impaired), (man(4), Unreadable), (Facts::default(), Impaired)]
        {
            assert_eq!(result("肌酐|115|μmol/L").reading(&patient), Some(expected));
        }
    }

    #[test]
    fn a_warning_quotes_the_newest_bad_result() {
        const GOOD: &str = "肌酐|80|µmol/L|||20260322080000";
        const CREATININE: &str = "肌酐|240|µmol/L|||20260321090000";
        const EGFR: &str = "eGFR|25||||20260321080000";
        const OLD_EGFR: &str = "eGFR|12||||20260101080000";
        let table: [(&[&str], Option<usize>); 4] = [
            (&[GOOD], None),
            (&[GOOD, OLD_EGFR], Some(1)),
            (&[CREATININE, EGFR], Some(1)),
            (&[CREATININE, OLD_EGFR], Some(0)),
        ];
        for (lines, expected) in table {
            let results = Vec::from_iter(lines.iter().map(|line| result(line)));
            assert_eq!(Kidney::quoted(&results, &man(50)), expected, "{lines:?}");
        }
    }

    #[test]
    fn the_newest_result_decides() {
        const OLD_GOOD: &str = "eGFR|88||||20260101080000";
        const OLD_BAD: &str = "肌酐|640|µmol/L|||20260102080000";
        const GOOD: &str = "肌酐|80|µmol/L|||20260322080000";
        const BAD: &str = "肌酐|640|µmol/L|||20260322070000";
        const UNREADABLE: &str = "肌酐|标本溶血||||20260322090000";
        const URINE: &str = "尿肌酐|80|µmol/L||N|20260323080000";
        // The results, the typed eGFR, the gap and the warnings, and the results that are shown.
        type Case = (&'static [&'static str], Option<u16>, &'static str, &'static [usize]);
        let table: [Case; 12] = [
            (&[OLD_GOOD, BAD], None, "kidney", &[1]),
            (&[BAD], Some(88), "kidney", &[0]),
            (&[BAD, URINE], None, "kidney", &[0]),
            (&[BAD, GOOD], None, "kidney", &[1, 0]),
            (&[OLD_GOOD, GOOD], None, "", &[1]),
            (&[GOOD, "eGFR|未计算||||20260322080000"], None, "", &[0, 1]),
            (&[OLD_GOOD, OLD_BAD, GOOD], None, "kidney-earlier", &[2, 1]),
            (&[GOOD], Some(20), "kidney", &[0]),
            (&[GOOD, UNREADABLE], None, "egfr? kidney-unreadable", &[1, 0]),
            (&[OLD_GOOD, UNREADABLE], Some(88), "kidney-unreadable", &[1]),
            (&[OLD_BAD, UNREADABLE], None, "egfr? kidney kidney-unreadable", &[1, 0]),
            (&[URINE], None, "egfr?", &[]),
        ];
        for (lines, egfr, expected, expected_shown) in table {
            let results = Vec::from_iter(lines.iter().map(|line| result(line)));
            let (kidney, shown) = Kidney::judge(&results, &man(50));
            let evidence = Evidence { facts: man(50), kidney, ..Evidence::default() };
            let form = Form { answers: Answers { egfr, ..Answers::default() }, ..Form::default() };
            let mut found = Vec::from_iter(evidence.gaps(&form).iter().map(|gap| format!("{gap}?")));
            found.retain(|gap| gap == "egfr?");
            found.extend(evidence.warnings(&form).iter().map(ToString::to_string));
            assert_eq!((found.join(" ").as_str(), &shown[..]), (expected, expected_shown), "{lines:?}");
        }
    }
}
