//! The addresses at which a restarted node dials the members in its log.

use super::*;

fn dialled_after_a_start(flags: &[&str], configuration: &Configuration) -> Vec<String> {
    let dir = tempfile::tempdir().unwrap();
    let members = open_as(dir.path(), identity(100, &[7]), flags, Some(configuration));
    let slots = members.dialled().into_iter();
    slots.map(|slot| members.address(slot)).collect()
}

#[test]
fn a_node_that_replaced_another_one_is_dialled_even_if_the_flags_still_list_that() {
    let mut known =
        configuration(&[("node1", "localhost:1"), ("node2", "localhost:2"), ("node4", "localhost:4")]);
    known.removed.insert("node3".into());
    for flags in [["localhost:2", "localhost:3"], ["node2=localhost:2", "node3=localhost:3"]] {
        assert_eq!(dialled_after_a_start(&flags, &known), ["localhost:2", "localhost:3", "localhost:4"]);
    }
}

#[test]
fn members_that_the_flags_name_are_not_dialled_at_their_address_in_the_log() {
    let known = configuration(&[
        ("node1", "localhost:1"),
        ("node2", "localhost:2"),
        ("node3", "localhost:3"),
        ("node4", "localhost:4"),
    ]);
    assert_eq!(
        dialled_after_a_start(&["node2=proxy:2", "node3=proxy:3"], &known),
        ["proxy:2", "proxy:3", "localhost:4"]
    );
}
