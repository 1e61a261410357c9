//! Tests of the lints for the methods and literal arguments of workflows and actors.

use super::lints::{check, diagnostics};

const SCRIPT: &str = "
    import { actor, allMethodsFinished, emit, remote, saga, schedule, send, service, sleep, start, step, until, workflow } from 'troupe';
    const bank = service('Bank'), mail = service('Mail', { wait: false }), no = new Error('no'), HOUR = 60 * 60_000;
    export const Cart = actor(class { add() {} private reset() {} });
    class Refunding { async refund() { await bank.refund() } }
    BODY";

/// Puts each line in place of `CASE` in a worker of its own. They share a script, which is compiled only once.
fn check_workers(worker: &str, cases: &str) {
    let lines = cases.trim().lines().enumerate();
    let workers: Vec<String> = lines
        .map(|(at, case)| {
            format!(
                "export const W{at} = {};",
                worker.replace("CASE", case.trim())
            )
        })
        .collect();
    check(SCRIPT, &[&workers.join("\n")]);
}

#[test]
fn run_must_wait_for_methods_last() {
    let cases = "
        async «W0055 run»() { await until(() => this.done) }
        async «W0055 run»() { await until(allMethodsFinished); await sleep(1) }
        async «W0055 run»() { outer: for (;;) for (;;) { await sleep(1); break outer } }
        async run(x) { await sleep(1); if (x) «W0055 return 1;» await until(allMethodsFinished) }
        run() { «W0055 return saga(() => bank.charge());» }
        async run(x) { if (x) return; await sleep(1); await until(allMethodsFinished) }
        async run() { await until(() => this.done && allMethodsFinished()) }
        async run() { try { return await bank.charge() } finally { await until(allMethodsFinished) } }
        async run() { await sleep(1); await this.#end() } #end() { return until(allMethodsFinished) }
        async run() { while (!allMethodsFinished()) await sleep(1) }
        async run() { while (true) await sleep(1) }
        run() { return saga(async () => { await sleep(1); await until(allMethodsFinished) }) }";
    check_workers("workflow(class extends Refunding { CASE })", cases);
}

#[test]
fn only_a_method_that_waits_can_be_cut_off() {
    let cases = "
        go() { return step('a', () => bank.refund()) } async «W0055 run»
        go() { return this.#go() } async #go() { await sleep(1) } async «W0055 run»
        async go() { this.busy = false; await sleep(1) } async «W0055 run»
        async go() { this.busy++; try { await sleep(1) } finally { this.busy-- } } async run
        async go() { mail.alert(); return this.list.join() } async run
        private async go() { await sleep(1) } async run";
    check_workers(
        "workflow(class { CASE() { await until(() => !this.busy) } })",
        cases,
    );
}

#[test]
fn timestamps_are_not_durations() {
    let cases = "
        await sleep(«W0057 Date.now() + x»)
        await sleep(«W0057 x.getTime() - 2 * HOUR»)
        const due = Date.parse(x); await sleep(«W0057 Math.max(0, due)»)
        this.due = +new Date(x); await sleep(«W0057 this.due»)
        await sleep(«W0057 1800000000000»)
        await until(() => x, { timeout: «W0057 new Date(x)» })
        setTimeout(() => {}, «W0057 Date.now()»)
        schedule.set('go', { after: «W0057 Date.now() + 1» })
        schedule.set('go', { at: «W0031 Date.now() + 1» })
        await sleep(new Date(Date.now() + x))
        await sleep(x.getTime() + HOUR - Date.now())
        await sleep(HOUR - Date.now() + x.getTime())
        await sleep(Date.now() - x)
        await sleep(Date.now() % HOUR)
        this.left = Date.parse(x); this.left -= Date.now(); await sleep(this.left)
        this.delay = this.delay + this.delay; await sleep(this.delay)";
    check_workers("actor(class { async go(x) { CASE } })", cases);
}

#[test]
fn literal_names_and_schedules_are_checked() {
    let cases = "
        await «W0031 remote(Cart, x).ad»()
        const cart = remote('Cart', x); await «W0031 cart.reset»()
        send('Cart/ann', { type: «W0031 'ad'» })
        schedule.set(«W0031 'og'», { every: '1h' })
        schedule.set(x, { cron: «W0031 '0 25 * * *'», timeZone: x })
        schedule.set(x, { cron: x, timeZone: «W0031 'Europe/Berlim'» })
        schedule.set(x, { cron: x, timeZone: «W0004 'EST'» })
        schedule.set(x, «W0031 { every: '1h', after: '1h' }»)
        schedule.set(x, «W0031 { every: '1h', timeZone: 'UTC' }»)
        await step('a', () => 1, «W0031 { key: x, repeat: true }»)
        await fetch(x, «W0031 { retry: { attempts: 3 } }»)
        await start('Order', x, 1, «W0031 { delay: '1h' }»)
        service('Bank', { priority: «W0031 'urgent'», wait: «W0031 'no'» })
        await remote(Cart, x).add(); await remote('Elsewhere', x).ad()
        schedule.set('daily', { cron: x.cron, every: x.every, method: 'go' })
        schedule.set('daily', { ...x })
        const options = {}; Object.assign(options, x); schedule.set('daily', options)
        await fetch(x, { method: 'POST', keepalive: true, timeout: '5s' })";
    check_workers("actor(class { async go(x) { CASE } })", cases);
}

#[test]
fn methods_of_imported_workers_are_checked() {
    let main = "import { remote, workflow } from 'troupe'; import { Cart } from './cart.ts'; export { Cart };
        export const Main = workflow(async () => remote(Cart, 1).ad());";
    let cart = "import { actor } from 'troupe'; export const Cart = actor(class { add() {} });";
    assert_eq!(
        diagnostics(&[("main.ts", main), ("cart.ts", cart)]),
        ["W0031 remote(Cart, 1).ad"]
    );
}

#[test]
fn a_second_parameter_of_a_workflow_is_reported() {
    let cases = "
        async (id, «W0031 amount») => amount
        class { async run(id, «W0031 amount») { return amount } }
        async (id, amount = 1) => amount
        class { async run(id) {} add(id, amount) {} }";
    check_workers("workflow(CASE)", cases);
}
