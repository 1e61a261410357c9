//! Tests the errors that a worker receives if a service fails or does not reply.

use serde_json::{Value, json};

use super::{MockError, Script, TestWorker};
use crate::Status;

const SHOP: &str = "export const Shop = act((self, { complete }) =>
    call(Bank, { cents: 100 }, paid => complete({ paid }),
      { timeout: '10s', retry: { attempts: 2, backoff: 500 }, otherwise: error => complete({ error }) }))";

fn shop() -> TestWorker {
    Script::compile("shop.js", SHOP).unwrap().start().unwrap()
}

fn fail_call(shop: &mut TestWorker, status: u16, message: &str, body: &Value) {
    let call = shop.open_calls()[0].call;
    let error = MockError {
        status,
        message: message.to_owned(),
        body: Some(shop.data_of(body).unwrap()),
    };
    assert!(shop.fail_call(call, &error).unwrap());
}

#[test]
fn the_error_of_a_service_reaches_otherwise() {
    let mut shop = shop();
    fail_call(&mut shop, 404, "gone", &json!({ "since": 7 }));
    assert_eq!(shop.status(), Status::Completed);
    let error = json!({ "code": "E-service-error", "status": 404, "message": "gone", "passing": false, "body": { "since": 7 } });
    assert_eq!(shop.result(), Some(json!({ "error": error })));
}

#[test]
fn a_timeout_reaches_otherwise() {
    let mut shop = shop();
    shop.advance(20_499).unwrap();
    assert_eq!(shop.status(), Status::Waiting);
    shop.advance(1).unwrap();
    let error =
        json!({ "code": "E0317", "message": "timed out waiting for a reply", "passing": true });
    assert_eq!(shop.result(), Some(json!({ "error": error })));
}
