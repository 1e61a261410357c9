//! The reporting of failed methods to clients and operators.

use super::*;

const SOURCE: &str = "import { FinalError, actor, service, sleep, step, until, workflow } from 'troupe';
export const Order = workflow(class {
  async run() { await until(() => this.isWithdrawn); return 'done'; }
  async withdraw() { this.isWithdrawn = true; await sleep('1h'); await step('refund', () => service('Bank').refund()); }
});
export const Inbox = actor(class {
  thank(person) { return person.name.first; }
  async refuse() { await step('wait', () => sleep(1)); throw new FinalError('no'); }
});";

#[test]
fn a_client_gets_the_failure_of_its_own_method() {
    let shop = Shop::with(SOURCE);
    shop.troupe("start Order --key 1").expect_code(0);
    let cut_off = shop.troupe("call Order/1 withdraw").expect_code(1);
    assert!(
        cut_off.stderr.contains("before the method had finished"),
        "{}",
        cut_off.stderr
    );
    let problems = shop.troupe("problems -o json").json().to_string();
    assert!(
        problems.contains("`withdraw` had not finished"),
        "{problems}"
    );

    let thrown = shop.troupe("call Inbox/1 thank {}").expect_code(1);
    assert!(thrown.stderr.contains("at thank ("), "{}", thrown.stderr);

    shop.troupe("send Inbox/1 refuse").expect_code(0);
    let letters = until("a dead letter", TIMEOUT, || {
        let letters = shop.troupe("dead-letters list -o json").json().to_string();
        letters.contains("refuse").then_some(letters)
    });
    assert!(!letters.contains("#progress"), "{letters}");
}
