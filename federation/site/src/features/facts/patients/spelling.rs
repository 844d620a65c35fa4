//! Compares a name in Chinese characters with one in pinyin.

use std::collections::BTreeSet;

use pinyin::ToPinyinMulti;
use tessera_policy::Demographics;

/// Whether lower-case letters are one of the ways to read these characters.
fn reads_as(characters: &[char], letters: &str) -> bool {
    let mut rests = BTreeSet::from([letters]);
    for character in characters {
        let mut shorter = BTreeSet::<&str>::new();
        for reading in character.to_pinyin_multi().into_iter().flatten() {
            for syllable in ["v", "u", "yu"].map(|it| reading.plain().replace('ü', it)) {
                shorter.extend(rests.iter().copied().filter_map(|rest| rest.strip_prefix(syllable.as_str())));
            }
        }
        rests = shorter;
    }
    rests.contains("")
}

/// A name's Chinese characters, and its Latin words without an age such as `45Y`.
fn scripts(person: &Demographics) -> (Vec<char>, Vec<String>) {
    let name = person.name().map_or("", |it| it.reveal()).to_lowercase().replace('ü', "v");
    let words = name.split(|it: char| !it.is_ascii_alphanumeric());
    let words = words.filter(|it| it.starts_with(char::is_alphabetic)).map(str::to_owned).collect();
    (name.chars().filter(|it| it.to_pinyin_multi().is_some()).collect(), words)
}

/// Whether only one name has Chinese characters, and the other is neither their pinyin nor the spelling beside them.
/// The family name may come last.
pub(crate) fn is_other_reading(one: &Demographics, other: &Demographics) -> bool {
    let mut both = [scripts(one), scripts(other)];
    both.sort();
    let [(none, words), (characters, beside)] = both;
    if !none.is_empty() || characters.is_empty() {
        return false;
    }
    let mut orders = (0..words.len()).map(|at| [&words[at..], &words[..at]].concat().concat());
    !orders.any(|letters| letters == beside.concat() || reads_as(&characters, &letters))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pinyin_is_compared_with_every_reading() {
        for (one, other, differs) in [
            ("张^三", "ZHANG^SAN", false),
            ("张小明", "Xiao Ming^Zhang 45Y", false),
            ("曾乐", "ZENGYUE", false),
            ("吕丽", "LV LI", false),
            ("吕丽", "LYU^LI", false),
            ("CHAN^TAI=陈^大", "CHAN TAI", false),
            ("张三", "张三", false),
            ("张三", "LI^SI", true),
            ("张三", "ZHANG^SANFENG", true),
            ("张三丰", "ZHANG^SAN", true),
            ("张三", "ZS", true),
        ] {
            let [a, b] = [one, other].map(|it| Demographics::read(it, "", ""));
            assert_eq!([is_other_reading(&a, &b), is_other_reading(&b, &a)], [differs; 2], "{one} {other}");
        }
    }
}
