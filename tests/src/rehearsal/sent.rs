//! What the HIS and the modalities have sent to the county's node, and can send again byte for byte.

use super::calendar;
use super::truth::{Exam, Person};

#[derive(Clone)]
pub enum Item {
    Message(String),
    Image(Exam, Vec<u8>),
}

/// Each item with the time of its acknowledgement.
#[derive(Default)]
pub struct Sent(Vec<(String, Item)>);

impl Sent {
    pub fn keep(&mut self, item: Item) {
        self.0.push((calendar::utc_now(), item));
    }

    /// The modality deletes the person's images from that time on. Returns their number.
    pub fn delete_images(&mut self, person: Person, since: &str) -> usize {
        let is_deleted = |(at, item): &mut (String, Item)| {
            at.as_str() >= since && matches!(item, Item::Image(exam, _) if exam.person == person)
        };
        self.0.extract_if(.., is_deleted).count()
    }

    /// Those of the period and of the studies that a restored node names.
    pub fn named(&self, since: &str, studies: &[String]) -> Vec<Item> {
        let is_listed = |item: &Item| matches!(item, Item::Image(exam, _) if studies.contains(&exam.uid()));
        self.0.iter().filter(|(at, item)| at.as_str() >= since || is_listed(item)).map(|it| it.1.clone()).collect()
    }
}
