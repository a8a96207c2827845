//! Sealed values and the key ring.

use skep_api::SealedSecret;
use skep_server_secrets::{KeyRing, PrivateKey, PublicKey};

use super::*;

fn sealed(namespace: &str, name: &str, key: &str, text: &str) -> SealedSecret {
    let mut sealed = SealedSecret::default();
    (sealed.metadata.namespace, sealed.metadata.name) = (namespace.into(), name.into());
    sealed.spec.encrypted_data.insert(key.into(), text.into());
    sealed
}

/// Seals the password with a new key of the ring, by way of a file with CRLF.
fn seal_with_new_key(ring: &mut KeyRing) -> String {
    ring.rotate(&PrivateKey::generate().unwrap()).unwrap();
    let key = PublicKey::from_pem(&ring.current().unwrap().to_pem().replace('\n', "\r\n")).unwrap();
    key.seal(&db(), "password", b"first").unwrap()
}

#[test]
fn a_value_opens_only_unchanged_and_in_its_place() {
    let mut ring = KeyRing::of(&state());
    let text = seal_with_new_key(&mut ring);
    assert_eq!(
        ring.open(&sealed("shop", "db", "password", &text)).unwrap(),
        password("first")
    );
    for (namespace, name, key) in [
        ("other", "db", "password"),
        ("shop", "other", "password"),
        ("shop", "db", "other"),
    ] {
        assert_fails(
            ring.open(&sealed(namespace, name, key, &text)),
            "sealed for another",
        );
    }
    for at in [17, 301, text.len() - 8] {
        let mut changed = text.clone();
        changed.replace_range(at..=at, if &text[at..=at] == "A" { "B" } else { "A" });
        for damaged in [&changed, &text[..at]] {
            assert_fails(
                ring.open(&sealed("shop", "db", "password", damaged)),
                "is damaged",
            );
        }
    }
}

#[test]
fn a_backup_has_the_old_keys_and_the_current_one() {
    let mut ring = KeyRing::of(&state());
    let mut restored = KeyRing::of(&state());
    let old_and_new = [(); 2].map(|()| sealed("shop", "db", "password", &seal_with_new_key(&mut ring)));
    assert_fails(restored.open(&old_and_new[0]), "does not have");
    for wrong in ["", &ring.current().unwrap().to_pem(), &ring.export()[..3000]] {
        assert_fails(restored.import(wrong), "not a backup");
    }
    restored.import(&ring.export().replace('\n', "\r\n")).unwrap();
    assert_eq!(restored.current().unwrap().id(), ring.current().unwrap().id());
    for sealed in old_and_new {
        assert_eq!(restored.open(&sealed).unwrap(), password("first"));
    }
}
