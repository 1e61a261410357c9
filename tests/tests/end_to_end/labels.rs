//! Tests finding instances by the labels derived from their state.

use serde_json::{Value, json};
use tests::cluster::{Cluster, Options, troupe};

const ORDERS: &str = r#"
export const Order = act(() => withState(() => ({ phase: "new" }), order => whileLoop(() =>
  waitFor(m => m.phase, m => modifyState(order, computeState([m], m => o => ({ ...o, ...m }))))), { as: "order" }),
  { key: m => m.order, labels: order => ({ status: order.phase, city: order.city }) });
"#;

#[test]
fn orders_are_found_by_labels() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("orders.js", ORDERS)]);
    let url = cluster.any().url();
    let run = |arguments: &[&str]| troupe(&[arguments, &["--url", &url]].concat());
    for (order, phase, city) in [
        (1, "paid", "Bern"),
        (2, "paid", "A&B=C"),
        (3, "sent", "Bern"),
    ] {
        let message = json!({ "order": order, "phase": phase, "city": city }).to_string();
        run(&["send", "Order", &message, "--wait", "turn"]).expect_code(0);
    }
    let found = |labels: &[&str]| -> Vec<Value> {
        let given = labels.iter().flat_map(|label| ["--where", label]);
        let arguments: Vec<&str> = ["list", "--output", "json"]
            .into_iter()
            .chain(given)
            .collect();
        let page = run(&arguments).expect_code(0).json();
        let mut keys: Vec<Value> = page["instances"]
            .as_array()
            .expect("a page has instances")
            .iter()
            .map(|instance| instance["key"].clone())
            .collect();
        keys.sort_by_key(Value::to_string);
        keys
    };
    assert_eq!(found(&["status=paid"]), ["1", "2"]);
    assert_eq!(found(&["status=paid", "city=Bern"]), ["1"]);
    assert_eq!(found(&["city=A&B=C"]), ["2"]);
    assert!(found(&["status=new"]).is_empty(), "labels change");
    let one = run(&["get", "Order/1", "--output", "json"])
        .expect_code(0)
        .json();
    assert_eq!(one["labels"], json!({ "status": "paid", "city": "Bern" }));
    assert_eq!(one["state_names"], json!(["order"]));
    // A migration recomputes the labels of running instances.
    let file = tempfile::tempdir().expect("a temporary directory");
    let path = file.path().join("orders.js");
    let other = ORDERS.replace("status: order.phase", "phase: order.phase");
    std::fs::write(&path, other).expect("a file");
    run(&["deploy", &path.to_string_lossy(), "--migrate"]).expect_code(0);
    run(&["list", "--where", "status=paid"]).expect_code(1);
    assert_eq!(found(&["phase=paid"]), ["1", "2"]);
    run(&["list", "--where", "paid"]).expect_code(2);
}
