//! Computes Patient's Age from the birth date and the study date.

use tessera_policy::CalendarDate;

/// The age as an AS value, in the largest unit that is not zero. `None` if a date is invalid or precedes the birth.
pub fn age_at(birth_date: &str, study_date: &str) -> Option<String> {
    let (birth, study) = (CalendarDate::parse(birth_date).ok()?, CalendarDate::parse(study_date).ok()?);
    let month_number = |date: CalendarDate| u32::from(date.year()) * 12 + u32::from(date.month());
    let is_month_incomplete = study.day() < birth.day();
    let months = month_number(study).checked_sub(month_number(birth) + u32::from(is_month_incomplete))?;
    let (count, unit) = match months {
        0 if is_month_incomplete => (u32::from(days_in_month(birth) - birth.day() + study.day()), 'D'),
        0 => (u32::from(study.day() - birth.day()), 'D'),
        1..12 => (months, 'M'),
        _ => (months / 12, 'Y'),
    };
    (count < 1000).then(|| format!("{count:03}{unit}"))
}

fn days_in_month(date: CalendarDate) -> u8 {
    (date.day()..=31).rfind(|day| CalendarDate::new(date.year(), date.month(), *day).is_ok()).unwrap_or(date.day())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_use_the_largest_whole_unit() {
        let table = [
            ("19800601", "20250601", Some("045Y")),
            ("19800602", "20250601", Some("044Y")),
            ("20240602", "20250601", Some("011M")),
            ("20240220", "20240301", Some("010D")),
            ("20250601", "20250601", Some("000D")),
            ("20250602", "20250601", None),
            ("", "20250601", None),
            ("19800601", "", None),
        ];
        for (birth, study, expected) in table {
            assert_eq!(age_at(birth, study).as_deref(), expected, "{birth} {study}");
        }
    }
}
