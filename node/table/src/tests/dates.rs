//! The spellings of dates.

use proptest::prelude::*;

use crate::{Date, DateColumn, DateError, DateOrder};

#[test]
fn usual_spellings_are_read() {
    let spellings = "19880203|19,880,203|1988/2/3|1988-02-03|1988.2.3|1988年2月3日|１９８８年０２月０３日|1988 02 03|1988/2/3 0:00|\
        1988-02-03 23:59:59.000|1988-02-03T00:00:00Z|1988-02-03T16:00:00+08:00|19880203083000|19880203 08:30|\
        1988年2月3日 星期三|1988年2月3日 8时30分|1988/2/3 上午 12:00:00|32176|32176.5|3 Feb 1988|February 3rd, 1988|\
        03-FEB-1988|03-2月 -1988|Feb  3 1988 12:00AM|Wed Feb 03 00:00:00 CST 1988";
    for text in spellings.split('|') {
        assert_eq!(Date::read(text, None), Ok(Date { year: 1988, month: 2, day: 3 }), "{text}");
    }
}

#[test]
fn nothing_is_guessed() {
    for (text, error) in [
        ("03/02/1988", DateError::AmbiguousOrder),
        ("88/2/3", DateError::ShortYear),
        ("03-FEB-88", DateError::ShortYear),
        ("1988-02-02T16:00:00Z", DateError::AmbiguousZone),
        ("1989-02-29", DateError::NoSuchDay),
        ("03021988", DateError::NoSuchDay),
        ("1988", DateError::Unreadable),
        ("1988.2", DateError::Unreadable),
        ("1988年2月", DateError::Unreadable),
        ("880203", DateError::Unreadable),
        ("38", DateError::Unreadable),
        ("38岁", DateError::Unreadable),
    ] {
        assert_eq!(Date::read(text, None), Err(error), "{text}");
    }
}

#[test]
fn the_column_decides_the_order_only_if_it_is_consistent() {
    for (dates, order) in [
        (&["03/02/1988", "13.2.1988"][..], Some(DateOrder::DayFirst)),
        (&["03/02/1988", "2/13/1988"], Some(DateOrder::MonthFirst)),
        (&["13/02/1988", "2/13/1988"], None),
        (&["03/02/1988", "1988/2/13"], None),
    ] {
        let mut column = DateColumn::default();
        dates.iter().for_each(|text| column.observe(text));
        assert_eq!(column.order(), order, "{dates:?}");
    }
    let read = |text, order| Date::read(text, order).map(|date| date.to_string());
    assert_eq!(read("31/12/2030", None).unwrap(), "20301231");
    assert_eq!(read("03/02/1988", Some(DateOrder::MonthFirst)).unwrap(), "19880302");
    assert_eq!(read("13/02/1988", Some(DateOrder::MonthFirst)), Err(DateError::NoSuchDay));
    assert_eq!(read("2/2/1988", None).unwrap(), "19880202");
}

#[test]
fn serial_numbers_follow_excel() {
    for (serial, expected) in [(1.0, "19000101"), (61.0, "19000301"), (36_585.0, "20000229"), (36_891.9, "20001231")] {
        assert_eq!(Date::from_serial(serial).unwrap().to_string(), expected);
    }
}

proptest! {
    #[test]
    fn no_text_causes_a_panic(text in "[0-9０年月时:./ TZfeb½-]{0,24}") {
        let _ = Date::read(&text, None);
    }
}
