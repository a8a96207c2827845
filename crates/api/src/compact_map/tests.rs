use std::hash::{BuildHasher, RandomState};

use proptest::{collection::vec, prelude::*};

use super::*;

/// 64 keys: duplicates are frequent, and maps cross [`LIST_ENTRIES_MAX`] in both directions.
const KEY: &str = "[a-h]{2}";

fn assert_alike(map: &CompactMap<u8>, model: &BTreeMap<String, u8>) {
    let hasher = RandomState::new();
    assert_eq!(hasher.hash_one(map), hasher.hash_one(model));
    assert_eq!(format!("{map:?}"), format!("{model:?}"));
    assert_eq!(map.is_empty(), model.is_empty());
    assert!(map.iter().rev().eq(model.iter().rev()));
    assert!(map.clone().into_iter().eq(model.clone()));
    let json = serde_json::to_string(map).expect("JSON");
    assert_eq!(json, serde_json::to_string(model).expect("JSON"));
    assert_eq!(
        &serde_json::from_str::<CompactMap<u8>>(&json).expect("a map"),
        map
    );
}

proptest! {
    #[test]
    fn it_behaves_as_a_btree_map_and_its_clones_stay_unchanged(
        entries in vec((KEY, 0..9_u8), 0..70),
        steps in vec((0..8, KEY, 0..9_u8), 0..30),
    ) {
        let mut map = CompactMap::from(entries.clone());
        let mut model = BTreeMap::from_iter(entries);
        for (operation, key, value) in steps {
            let map_before = map.clone();
            let model_before = model.clone();
            assert_eq!(map.get(&key), model.get(&key));
            match operation {
                0 | 1 => assert_eq!(map.remove(&key), model.remove(&key)),
                2 => assert_eq!(map.entry(key.clone()).or_insert(value), model.entry(key).or_insert(value)),
                3 => {
                    map.retain(|_, kept| *kept != value);
                    model.retain(|_, kept| *kept != value);
                }
                _ => assert_eq!(map.insert(key.clone(), value), model.insert(key, value)),
            }
            assert_eq!(map.cmp(&map_before), model.cmp(&model_before));
            assert_eq!(map == map_before, model == model_before);
            assert_alike(&map_before, &model_before);
        }
        assert_alike(&map, &model);
    }
}

#[test]
fn a_small_map_has_no_spare_room_and_a_large_one_is_a_tree() {
    let mut map: CompactMap<u8> = serde_json::from_str(r#"{"b":1,"a":2}"#).unwrap();
    for count in 2..=LIST_ENTRIES_MAX {
        assert!(matches!(map.0.as_deref(), Some(Entries::List(list)) if list.capacity() == count));
        map.insert(count.to_string(), 0);
    }
    assert!(matches!(map.0.as_deref(), Some(Entries::Tree(_))));
}
