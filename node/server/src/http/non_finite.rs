//! Reports `NaN` and infinite numbers in a value, because JSON shows them as `null`.

use vm::Data;

/// The maximum number of remarks per response.
const REMARKS_MAX: usize = 8;

/// Adds a remark with the path of each non-finite number in `data`.
pub(super) fn collect(data: &Data, path: &str, remarks: &mut Vec<String>) {
    // Check without building paths first, because paths are expensive and most values have only finite numbers.
    if has_non_finite(data) {
        report_each(data, path, remarks);
    }
}

fn has_non_finite(data: &Data) -> bool {
    let mut open = vec![data];
    while let Some(data) = open.pop() {
        match data {
            Data::Number(number) if !number.is_finite() => return true,
            Data::Array(array) => open.extend(array.items()),
            Data::Object(object) => {
                open.extend(object.properties().iter().map(|(_, item)| item));
            }
            Data::Map(map) => open.extend(map.entries().iter().map(|(_, item)| item)),
            _ => {}
        }
    }
    false
}

fn report_each(data: &Data, path: &str, remarks: &mut Vec<String>) {
    // Use an explicit stack, because deep values could overflow the call stack.
    let mut open = vec![(data, path.to_owned())];
    while let Some((data, path)) = open.pop() {
        if remarks.len() == REMARKS_MAX {
            return;
        }
        let before = open.len();
        match data {
            Data::Number(number) if !number.is_finite() => {
                remarks.push(format!(
                    "{path} is {}, which JSON cannot represent",
                    name(*number)
                ));
            }
            Data::Array(array) => {
                let items = array.items().iter().enumerate();
                open.extend(items.map(|(at, item)| (item, format!("{path}[{at}]"))));
            }
            Data::Object(object) => {
                let all = object.properties().iter();
                open.extend(all.map(|(key, item)| (item, format!("{path}.{key}"))));
            }
            Data::Map(map) => {
                let all = map.entries().iter();
                open.extend(
                    all.map(|(key, item)| (item, format!("{path}.get({})", key.to_json()))),
                );
            }
            _ => {}
        }
        open[before..].reverse();
    }
}

fn name(number: f64) -> &'static str {
    match number {
        number if number.is_nan() => "NaN",
        number if number > 0.0 => "Infinity",
        _ => "-Infinity",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn non_finite_numbers_are_reported_with_their_path() {
        let number = |number: f64| Data::Number(number);
        let list = Data::array(vec![number(1.0), number(f64::INFINITY), number(f64::NAN)]);
        let mut remarks = Vec::new();
        collect(&list.unwrap(), "state", &mut remarks);
        assert_eq!(
            remarks,
            [
                "state[1] is Infinity, which JSON cannot represent",
                "state[2] is NaN, which JSON cannot represent"
            ]
        );
        let many = Data::array(vec![number(f64::NAN); 100]).unwrap();
        collect(&many, "state", &mut remarks);
        assert_eq!(remarks.len(), REMARKS_MAX);
    }
}
