//! Resolves symbolic addresses, such as `self`, `outbox` or a child, in constants and captures.

use super::{Data, PropertyTable, Symbolic, TooDeep};

impl Data {
    /// Returns the value with each symbolic address replaced by the result of `resolve`. Unaffected parts are shared.
    pub fn resolve_symbolic(&self, resolve: &dyn Fn(Symbolic) -> Data) -> Result<Data, TooDeep> {
        if !self.shape().has_symbolic {
            return Ok(self.clone());
        }
        let each = |values: &[Data]| {
            values
                .iter()
                .map(|value| value.resolve_symbolic(resolve))
                .collect::<Result<Vec<_>, _>>()
        };
        let table = |properties: &PropertyTable<Data>| {
            let pairs = properties
                .iter()
                .map(|(key, value)| Ok((key.clone(), value.resolve_symbolic(resolve)?)));
            pairs.collect::<Result<PropertyTable<Data>, TooDeep>>()
        };
        match self {
            Data::Symbolic(symbolic) => Ok(resolve(*symbolic)),
            Data::Array(array) => Data::array(each(array.items())?),
            Data::Object(object) => Data::object(table(object.properties())?),
            Data::Error(error) => Data::error(error.kind, table(error.properties())?),
            Data::Set(set) => Data::set(each(set.values())?),
            Data::Map(map) => {
                let pairs = map.entries().iter();
                let pairs = pairs.map(|(key, value)| {
                    Ok((
                        key.resolve_symbolic(resolve)?,
                        value.resolve_symbolic(resolve)?,
                    ))
                });
                Data::map(pairs.collect::<Result<Vec<_>, TooDeep>>()?)
            }
            // Functions are left unchanged, because they resolve the addresses in their captures when they run.
            _ => Ok(self.clone()),
        }
    }
}
