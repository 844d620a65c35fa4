//! Matches person names as clinicians type them.
//!
//! Case, character width and the kind of separator never matter, and a pattern may match any component group.
//! Separators may also be missing on either side, because devices write 王小东, `WANG XIAO DONG` and `Wang^XiaoDong`
//! for one person. Only a pattern with both a caret and a wildcard keeps them, so that `Li^*` does not find Lin.

use super::matching::Pattern;

/// Maps full-width ASCII to ASCII, and upper case to lower case.
fn folded(text: &str) -> impl Iterator<Item = char> {
    text.chars().map(tessera_policy::half_width).flat_map(char::to_lowercase)
}

fn is_separator(c: char) -> bool {
    matches!(c, '^' | ',' | '-' | '_' | '.' | '·' | '•' | '・') || c.is_whitespace() || c.is_control()
}

/// Folds text and removes its separators.
pub(super) fn compact(text: &str) -> String {
    folded(text).filter(|c| !is_separator(*c)).collect()
}

/// The folded component groups that are not empty, with one space between their words.
fn spaced_groups(name: &str) -> Vec<String> {
    let spaced = |group: &str| group.split(is_separator).filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
    folded(name).collect::<String>().split('=').map(spaced).filter(|group| !group.is_empty()).collect()
}

/// A pattern for a person name. Each of its component groups must match a group of the name.
#[derive(Clone, PartialEq, Eq)]
pub struct NamePattern {
    groups: Vec<Group>,
}

#[derive(Clone, PartialEq, Eq)]
struct Group {
    spaced: Pattern,
    /// `Li` for `Li^*`, because trailing components may be absent.
    leading: Option<Pattern>,
    compact: Option<Pattern>,
}

impl NamePattern {
    /// With `fuzzy`, text without wildcards matches anywhere in the name.
    pub fn new(text: &str, fuzzy: bool) -> Self {
        let is_wild = folded(text).any(|c| matches!(c, '*' | '?'));
        let keeps_separators = is_wild && text.contains('^');
        let group = |typed: String| {
            let typed = if fuzzy && !is_wild { format!("*{typed}*") } else { typed };
            let leading = Some(typed.trim_end_matches(" *")).filter(|leading| *leading != typed);
            Group {
                spaced: Pattern::new(&leading.map_or_else(|| typed.clone(), |leading| format!("{leading} *")), false),
                leading: leading.map(|leading| Pattern::new(leading, false)),
                compact: (!keeps_separators).then(|| Pattern::new(&typed.replace(' ', ""), false)),
            }
        };
        Self { groups: spaced_groups(text).into_iter().map(group).collect() }
    }

    pub fn matches(&self, name: &str) -> bool {
        let mut forms = spaced_groups(name);
        // A wildcard may span groups.
        forms.push(forms.join("="));
        self.groups.iter().all(|group| forms.iter().any(|form| group.matches(form)))
    }

    /// Patterns whose literal parts are all in a matching name, apart from separators.
    pub(super) fn patterns(&self) -> impl Iterator<Item = &Pattern> {
        self.groups.iter().map(|group| &group.spaced)
    }
}

impl Group {
    fn matches(&self, spaced: &str) -> bool {
        self.spaced.matches(spaced)
            || self.leading.as_ref().is_some_and(|pattern| pattern.matches(spaced))
            || self.compact.as_ref().is_some_and(|pattern| pattern.matches(&spaced.replace(' ', "")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_match_as_they_are_typed() {
        const WANG: &str = "Wang^XiaoDong=王^小东=ㄨㄤˊ";
        let found = "王小东|王 小东|王\u{3000}小东|王^小东|=王^小东|王*|*小东*|*王小东*|王?小东|王??|Wang^XiaoDong|wangxiaodong|\
                     WANG XIAO DONG|Wang, Xiao-Dong|ＷＡＮＧ＊|wang xiao*|wang*小东*|Wang^*^*|*^*|Wang^XiaoDong=王^*|\
                     wang xiaodong=王 小东=ㄨㄤˊ=";
        let missed = ["Wang", "小东", "李*", "王小", "Wan^*", "Wang^XiaoDong=李^小东", "XiaoDong^Wang"];
        let others = [
            ("Wang", true, WANG, true),
            ("小东", true, WANG, true),
            ("王^小", true, "王小东", true),
            ("王^小东", false, "王小东", true),
            ("李四", false, "=李^四", true),
            ("Wang^", false, "Wang^^", true),
            ("Li^*", false, "Li", true),
            ("Li^*", false, "Lin^Tao", false),
            ("Li^A*", false, "Liang", false),
            ("阿依古丽买买提", false, "阿依古丽·买买提", true),
            ("Wang", true, "", false),
        ];
        let table = found.split('|').chain([WANG]).map(|typed| (typed, false, WANG, true));
        let table = table.chain(missed.map(|typed| (typed, false, WANG, false))).chain(others);
        for (typed, fuzzy, name, expected) in table {
            assert_eq!(NamePattern::new(typed, fuzzy).matches(name), expected, "{typed} {fuzzy} {name}");
        }
    }
}
