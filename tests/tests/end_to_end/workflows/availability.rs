//! A planned stop repeats no request to a service, and overload loses no message whose sender cannot retry.

use tests::nats_client::NatsClient;

use super::*;

const SOURCE: &str = "import { actor, service, step, workflow } from 'troupe';
export const Notice = workflow(() => step('mail', () => service('Mail').send(), { idempotent: false }));
export const Tally = actor(class {
  count = 0;
  add(rounds) {
    for (let round = 0; round < rounds; round++) this.last = round;
    this.count++;
  }
});";

fn shop_on_nats(nodes: usize) -> (Shop, NatsClient) {
    let mut cluster = Cluster::start(nodes, &Options::default());
    let bus = NatsClient::connect(cluster.bus().port());
    let shop = Shop(cluster, tempfile::tempdir().unwrap());
    shop.deploy(SOURCE).expect_code(0);
    (shop, bus)
}

#[test]
fn a_service_can_answer_after_the_leader_has_stopped() {
    let (mut shop, mut mail) = shop_on_nats(3);
    mail.subscribe("troupe.test.default.service.Mail", None);
    shop.troupe("start Notice --key 1").expect_code(0);
    let request = mail.next(TIMEOUT).expect("the request");

    let leader = shop.0.leader_of_shard(0);
    std::thread::scope(|scope| {
        let node = &mut shop.0.nodes[leader];
        let probe = node.http();
        scope.spawn(|| assert!(node.stop().success()));
        until("the node to stop serving", TIMEOUT, || {
            let response = probe.try_get("/readyz");
            (!response.is_ok_and(|it| it.status == 200)).then_some(())
        });
        mail.publish(request.reply.as_deref().unwrap(), None, "\"sent\"");
    });
    shop.0.nodes[leader].restart();
    assert_eq!(shop.await_status("Notice/1", "completed")["result"], "sent");
}

#[test]
fn a_burst_without_reply_subjects_outlasts_an_overload() {
    const MESSAGES: u64 = 600;
    let (shop, mut bus) = shop_on_nats(1);
    for _ in 0..MESSAGES {
        let add = r#"{ "type": "add", "args": [20000] }"#;
        bus.publish("troupe.test.default.worker.Tally.a", None, add);
    }
    let node = shop.0.any().http();
    until("all messages", 4 * TIMEOUT, || {
        let view = node.get("/v1/workers/Tally/instances/a").body;
        (view["state"][0]["count"] == MESSAGES).then_some(())
    });
}
