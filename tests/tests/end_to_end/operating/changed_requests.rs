//! Tests that each command that migrates a run asks before it accepts a changed request.

use std::process::Command;

use serde_json::json;
use tests::cluster::{Cluster, CommandOutput, Options, troupe_binary};
use tests::wait::{TIMEOUT, until};

const SCRIPT: &str = "import { FinalError, actor, remote, step, until, workflow } from 'troupe';
export const Bank = actor(class {
  payments = [];
  pay(cents) {
    if (cents.toFixed() < 0) throw new FinalError('negative amount');
    this.payments.push(cents);
    return this.payments;
  }
});
export const Order = workflow(class {
  hasDeposit = false;
  isPacked = false;
  async run(account) {
    await step('deposit', () => remote(Bank, account).pay(DEPOSIT));
    this.hasDeposit = true;
    await until(() => this.isPacked);
    return step('settle', () => remote(Bank, account).pay(100 - DEPOSIT));
  }
  async deposited() { await until(() => this.hasDeposit); }
  pack() { this.isPacked = true; }
});";

struct Shop {
    directory: tempfile::TempDir,
    cluster: Cluster,
}

impl Shop {
    fn new() -> Shop {
        let shop = Shop {
            directory: tempfile::tempdir().unwrap(),
            cluster: Cluster::single(&Options::default()),
        };
        let manifest = json!({ "name": "shop", "entries": ["shop.js"] });
        shop.write("troupe.project.json", &manifest.to_string());
        shop
    }

    fn write(&self, file: &str, text: &str) {
        std::fs::write(self.directory.path().join(file), text).unwrap();
    }

    fn set_deposit(&self, cents: &str) {
        self.write("shop.js", &SCRIPT.replace("DEPOSIT", cents));
    }

    fn pay_deposit(&self, key: &str) {
        self.expect(
            &format!(r#"start Order --key {key} --input "{key}""#),
            0,
            "",
        );
        self.expect(&format!("call Order/{key} deposited"), 0, "");
    }

    #[track_caller]
    fn expect_payments(&self, key: &str, payments: &str) {
        self.expect(&format!("call Order/{key} pack"), 0, "");
        self.expect(&format!("result Order/{key} --wait"), 0, payments);
    }

    fn run(&self, line: &str) -> CommandOutput {
        let mut command = Command::new(troupe_binary());
        command
            .args(line.split(' '))
            .current_dir(self.directory.path());
        command.env("TROUPE_URL", self.cluster.any().url());
        tests::cluster::run(&mut command)
    }

    #[track_caller]
    fn expect(&self, line: &str, code: i32, text: &str) {
        let output = self.run(line).expect_code(code);
        let printed = output.stdout + &output.stderr;
        assert!(printed.contains(text), "{line}: {printed}");
    }
}

#[test]
fn a_run_follows_a_new_split_of_its_payment_only_with_the_flag() {
    let shop = Shop::new();
    shop.set_deposit("30");
    shop.expect("deploy", 0, "Order");
    shop.pay_deposit("kept");
    shop.pay_deposit("moved");

    shop.set_deposit("20");
    shop.expect("deploy --migrate", 1, "--accept requests");
    shop.expect("migrate Order", 1, "--accept requests");
    shop.expect_payments("kept", "[30,70]");
    shop.expect("migrate Order --accept requests", 0, "");
    shop.expect_payments("moved", "[30,80]");

    shop.pay_deposit("new");
    shop.expect("rollback", 1, "--accept requests");
    shop.expect_payments("new", "[20,80]");
}

/// The turn that has received the rejection is rolled back, whether it has failed the run or suspended it.
#[test]
fn a_fix_reaches_a_run_whose_request_was_rejected() {
    for (deposit, status) in [("-30", "failed"), ("null", "suspended")] {
        let shop = Shop::new();
        shop.set_deposit(deposit);
        shop.expect("deploy", 0, "Order");
        shop.expect(r#"start Order --key a --input "a""#, 0, "");
        until(status, TIMEOUT, || {
            let run = shop.run("get Order/a -o json").json();
            (run["status"] == status).then_some(())
        });
        shop.set_deposit("30");
        shop.expect("deploy", 0, "Order");
        shop.expect("resume Order/a", 0, "");
        shop.expect_payments("a", "[30,70]");
    }
}

#[test]
fn a_test_can_accept_a_changed_request_when_it_resumes_a_run() {
    let shop = Shop::new();
    let script = |cents: u32, result: &str| {
        format!(
            "import {{ service, sleep, workflow }} from 'troupe';
            export const Order = workflow(async input => {{
              await service('Bank').pay({cents});
              await sleep(1000);
              return {result};
            }});"
        )
    };
    shop.write("shop.js", &script(30, "input.missing.id"));
    shop.write("fixed.js", &script(20, "input.id"));
    shop.write(
        "shop.test.js",
        "import { Order } from './shop.js';
        import { Order as Fixed } from './fixed.js';
        test('resume', async () => {
          const order = new Order({ input: { id: 7 } });
          await order.answer('Bank', { pay: () => null });
          await order.advance(1000);
          expect(order.status).toBe('suspended');
          expect(() => order.resume(Fixed)).toThrow('{ accept: [\"requests\"] }');
          await order.resume(Fixed, { accept: 'requests' });
          expect(order.status).toBe('completed');
        });",
    );
    shop.expect("test", 0, "1 passed");
}
