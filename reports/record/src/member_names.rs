//! The names of members that have taken the place of a removed one. A record knows only the places: `n1`, `n2` and so on.

/// The name in its cluster of the member in a `place` after so many `replacements`: `n2`, `n2-2`, `n2-3`.
pub fn member_name(place: &str, replacements: usize) -> String {
    match replacements {
        0 => place.to_owned(),
        _ => format!("{place}-{}", replacements + 1),
    }
}

/// The place of a member, if [`member_name`] has given it another name.
pub fn place_of_member(member: &str) -> Option<&str> {
    let (place, count) = member.split_once('-')?;
    let is_number = |text: &str| text.parse::<u32>().is_ok();
    (is_number(place.strip_prefix('n')?) && is_number(count)).then_some(place)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replacement_is_recorded_under_its_place() {
        assert_eq!([0, 1, 2].map(|count| member_name("n2", count)), ["n2", "n2-2", "n2-3"]);
        assert_eq!(place_of_member("n12-3"), Some("n12"));
        for other in ["n2", "store-0", "n2-b", "node-1"] {
            assert_eq!(place_of_member(other), None);
        }
    }
}
