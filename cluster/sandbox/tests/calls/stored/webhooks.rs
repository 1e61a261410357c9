//! Tests that webhook addresses move to a new secret with semantics version 5.

use cluster::query::webhook_secrets;
use vm::Semantics;

use super::*;

#[test]
fn only_new_steps_use_the_new_secret() {
    let script = "export const Main = act(async () => {
      for (const key of ['old', 'new', 'old'])
        await call(Http, { url: 'http://localhost', webhook: 'to' }, { key, timeout: 100, otherwise: 0 });
    })";
    let mut world = World::stored_under(Semantics::new(4), &[(1, script)], |_| Some(working(1000)));
    let revealed = webhook_secrets(world.sandbox.state()).unwrap();
    world.sandbox.upgrade(Semantics::new(5)).unwrap();
    world.at(100);
    let mut world = world.fail_over();
    world.at(200);
    let ([old, new, repeated], state) = (world.requests(), world.sandbox.state()) else {
        panic!("expected three requests")
    };
    assert_eq!(old.token, repeated.token);
    assert_ne!(new.token, revealed.token(state, new.key).unwrap());
    for request in [old, new] {
        let accepted = webhook_secrets(state)
            .unwrap()
            .token(state, request.key)
            .unwrap();
        assert_eq!(accepted.unwrap(), request.token.unwrap());
        assert!(
            cluster::query::request_of_step(state, request.key)
                .unwrap()
                .is_some()
        );
    }
}
