//! Accounts: found by their keys, and registered where the server has none.

use expect_test::expect;
use skep_api::PrivateKeyAlgorithm::{ECDSA, RSA};
use skep_server_certificates::acme::{self, Binding, Login};

use crate::{
    pebble::{EXTERNAL_KEY, Pebble},
    process::free_port,
    world::{World, account_key, login},
};

#[tokio::test]
async fn an_existing_key_is_registered_with_the_binding_and_then_needs_it_no_more() {
    let pebble = Pebble::start(free_port(), free_port(), true).await;
    let key = account_key(ECDSA, 256);
    let enter = async |binding| {
        let entered = acme::login(
            &pebble.server,
            Login {
                binding,
                ..login(&key)
            },
        )
        .await;
        entered
            .map(|account| account.id().to_owned())
            .map_err(|error| error.to_string())
    };
    let gone = || Err("the secret is gone".to_owned());
    assert!(
        enter(Ok(None))
            .await
            .unwrap_err()
            .contains("'externalAccountBinding'")
    );
    assert_eq!(enter(gone()).await.unwrap_err(), "the secret is gone");
    let binding = Binding {
        key_id: "shop".to_owned(),
        key: EXTERNAL_KEY.0.to_vec(),
    };
    let id = enter(Ok(Some(binding))).await.unwrap();
    assert_eq!(enter(gone()).await, Ok(id));
}

#[tokio::test]
async fn an_rsa_key_gets_certificates_also_from_a_server_that_has_lost_its_accounts() {
    let mut world = World::new().await;
    let key = account_key(RSA, 2048);
    acme::login(&world.pebble.server, login(&key)).await.unwrap();
    let port = world.pebble.port;
    drop(world.pebble);
    world.pebble = Pebble::start(port, world.public.port, false).await;
    world.account = acme::login(&world.pebble.server, login(&key)).await.unwrap();
    assert_eq!(
        world.order(&world.rfc2136("md5", ""), "shop.test").await,
        "shop.test"
    );

    let refused = acme::login(&world.pebble.server, login(&account_key(ECDSA, 384))).await;
    expect!["the account's key is neither ECDSA of 256 bits nor RSA of 2048 to 4096: delete the secret, and a new account is made"].assert_eq(&refused.err().unwrap().to_string());
}
