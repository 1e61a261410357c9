//! [`ErrorOrigin`]: what the error reply of a method tells besides the error's own fields.

use js::data::{Data, ErrorData, PropertyTable};
use js::error::StackFrame;

/// The property of the reply that holds it. Scripts and clients do not see it among the fields.
const PROPERTY: &str = "#origin";

/// Where and how a method has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErrorOrigin {
    /// The stack of the method, innermost call first.
    pub stack: Vec<StackFrame>,
    /// Whether the engine has thrown the error, in this method or in one that it has called.
    pub is_bug: bool,
    /// Whether all changes of the method were rolled back, so that it can be called again.
    pub is_rolled_back: bool,
}

impl ErrorOrigin {
    /// Reads the origin from a reply.
    #[must_use]
    pub fn of(reply: &Data) -> Option<ErrorOrigin> {
        let Data::Error(error) = reply else {
            return None;
        };
        let origin = error.properties().get(&PROPERTY.into())?;
        let frames = origin.property("stack")?.as_array()?;
        Some(ErrorOrigin {
            stack: frames.iter().filter_map(read_frame).collect(),
            is_bug: origin.property("isBug")?.is_truthy(),
            is_rolled_back: origin.property("isRolledBack")?.is_truthy(),
        })
    }

    /// Returns the properties of an error without its origin.
    #[must_use]
    pub fn own_fields(error: &ErrorData) -> PropertyTable<Data> {
        let mut properties = error.properties().clone();
        properties.remove(&PROPERTY.into());
        properties
    }

    /// Returns a reply without its origin.
    #[must_use]
    pub fn removed_from(reply: Data) -> Data {
        match &reply {
            Data::Error(error) if error.properties().contains(&PROPERTY.into()) => {
                Data::error(error.kind, ErrorOrigin::own_fields(error)).unwrap_or(reply)
            }
            _ => reply,
        }
    }

    /// Returns the reply of a method that has failed in this way.
    #[must_use]
    pub fn reply(&self, code: &str, message: &str) -> Data {
        let mut properties = PropertyTable::default();
        properties.insert("message".into(), Data::text(message));
        properties.insert("code".into(), Data::text(code));
        // An error with a value is a definite outcome.
        properties.insert(
            "value".into(),
            Data::object(properties.clone()).unwrap_or_default(),
        );
        self.add_to(&mut properties);
        Data::error(js::data::ErrorKind::Error, properties).unwrap_or_default()
    }

    pub(crate) fn add_to(&self, properties: &mut PropertyTable<Data>) {
        let frames = Data::array(self.stack.iter().map(frame_data).collect());
        let origin = Data::object_from([
            ("stack", frames.unwrap_or_default()),
            ("isBug", Data::Boolean(self.is_bug)),
            ("isRolledBack", Data::Boolean(self.is_rolled_back)),
        ]);
        properties.insert(PROPERTY.into(), origin.unwrap_or_default());
    }
}

fn frame_data(frame: &StackFrame) -> Data {
    let fields = vec![
        Data::text(frame.function.as_str()),
        Data::text(frame.file.as_str()),
        Data::Number(frame.line.into()),
        Data::Number(frame.column.into()),
    ];
    Data::array(fields).unwrap_or_default()
}

fn read_frame(frame: &Data) -> Option<StackFrame> {
    let [function, file, Data::Number(line), Data::Number(column)] = frame.as_array()? else {
        return None;
    };
    Some(StackFrame {
        function: function.as_text()?.to_string_lossy(),
        file: file.as_text()?.to_string_lossy(),
        line: *line as u32,
        column: *column as u32,
    })
}
