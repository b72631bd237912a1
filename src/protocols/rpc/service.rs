//! The services that a server can provide: arithmetic, a counter, and custom services defined outside this
//! crate.
use std::sync::Arc;

use distlab_components::json::Json;
use distlab_components::store::{Answer, Custom, Op};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Bytes, Time, Value};

use super::shape::unmarshal_error;

/// A service and its state, as it is on disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Service {
    /// `ArithService`, with `Multiply` and `Divide` of `{"A": .., "B": ..}` (lecture notes, section 1.4.2).
    Arith,
    /// `Counter`, with the methods `Add` and `Read`.
    Counter(i64),
    /// A user-defined service, such as a Python class.
    Custom {
        /// The service's name.
        name: Arc<str>,
        /// Identifies the state machine that implements it.
        kind: Arc<str>,
        /// The serialized state of the state machine.
        state: Bytes,
    },
}

/// The result of executing a method once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MethodResult {
    /// The method returned this value.
    Done(Json),
    /// The method raised this error, and changed nothing.
    Raised(Arc<str>),
    /// The request is invalid, regardless of the service's state. Holds the error message.
    Refused(Arc<str>),
    /// A nested call of the method ended with an unknown outcome. Holds the error message.
    Stuck(Arc<str>),
    /// The method needs the result of a nested call, and has changed nothing yet. The flag tells whether it
    /// has used the state.
    Asks(NestedCall, bool),
}

/// A call that a method makes to another service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NestedCall {
    /// The position among the method's nested calls, starting at 0.
    pub place: u32,
    /// The called method, as `Service.Method`.
    pub method: Arc<str>,
    /// The arguments.
    pub params: Arc<[Json]>,
    /// The time limit for the whole call, in nanoseconds.
    pub deadline: Option<Time>,
    /// The timeout of each attempt, in nanoseconds.
    pub attempt: Option<Time>,
}

impl NestedCall {
    /// Returns `true` if both calls have the same position, method and arguments.
    pub fn is_same(&self, other: &Self) -> bool {
        (self.place, &self.method, &self.params) == (other.place, &other.method, &other.params)
    }
}

/// A nested call and its result, which are replayed when the method is re-executed. An error has a flag that
/// is `true` for a definite failure.
pub type NestedResult = (NestedCall, Result<Json, (bool, Arc<str>)>);

impl Service {
    /// Returns the service's name.
    pub fn name(&self) -> &str {
        match self {
            Self::Arith => "ArithService",
            Self::Counter(_) => "Counter",
            Self::Custom { name, .. } => name,
        }
    }

    /// Returns the state machine of a custom service in its current state; `None` for a built-in service.
    pub fn machine(&self) -> Option<Custom> {
        match self {
            Self::Custom { kind, state, .. } => Custom::in_state(kind, state),
            _ => None,
        }
    }

    /// Returns the method part of `Service.Method`, or Go's error message if the name is malformed or names
    /// another service.
    fn find<'a>(&self, method: &'a str) -> Result<&'a str, Arc<str>> {
        let Some((service, name)) = split(method) else {
            return Err(format!("rpc: service/method request ill-formed: {method}").into());
        };
        match service == self.name() {
            true => Ok(name),
            false => Err(format!("rpc: can't find service {method}").into()),
        }
    }

    /// Executes a method. `machine` must come from [`machine`](Self::machine) and have executed every method
    /// since. `told` holds the results of the method's earlier nested calls.
    pub fn run(
        &mut self,
        machine: Option<&mut Custom>,
        method: &str,
        params: &[Json],
        told: &[NestedResult],
    ) -> MethodResult {
        let name = match self.find(method) {
            Ok(name) => name,
            Err(error) => return MethodResult::Refused(error),
        };
        let missing = || MethodResult::Refused(format!("rpc: can't find method {method}").into());
        match self {
            Self::Arith => match name {
                "Multiply" => arith(params, |a, b| Ok(a.wrapping_mul(b).into())),
                "Divide" => arith(params, divide),
                _ => missing(),
            },
            Self::Counter(total) => match (name, params) {
                ("Add", [Json::Int(by)]) => {
                    *total = total.wrapping_add(*by);
                    MethodResult::Done((*total).into())
                }
                ("Add", _) => MethodResult::Refused("expected one integer".into()),
                ("Read", []) => MethodResult::Done((*total).into()),
                ("Read", _) => MethodResult::Refused("expected no arguments".into()),
                _ => missing(),
            },
            Self::Custom { .. } => match machine {
                Some(machine) => run_custom(machine, name, params, told),
                None => MethodResult::Refused("the service is not known here".into()),
            },
        }
    }
}

/// Splits `Service.Method` at its last dot.
pub fn split(method: &str) -> Option<(&str, &str)> {
    let dot = method.bytes().rposition(|it| it == b'.')?;
    Some((&method[..dot], &method[dot + 1..]))
}

fn divide(a: i64, b: i64) -> Result<Json, Arc<str>> {
    if b == 0 {
        return Err("divide by zero".into());
    }
    Ok([("Quo", a.wrapping_div(b).into()), ("Rem", a.wrapping_rem(b).into())].into())
}

/// Applies `body` to the fields of `{"A": .., "B": ..}`.
fn arith(params: &[Json], body: impl FnOnce(i64, i64) -> Result<Json, Arc<str>>) -> MethodResult {
    match read_args(params).and_then(|[a, b]| body(a, b)) {
        Ok(result) => MethodResult::Done(result),
        Err(error) => MethodResult::Refused(error),
    }
}

/// Decodes the fields `A` and `B` as Go does: members are read in their order and their names in any case, the
/// first error is reported, null and unknown members are ignored, and missing fields are 0.
fn read_args(params: &[Json]) -> Result<[i64; 2], Arc<str>> {
    let members = match params.first() {
        Some(Json::Map(members)) => &members[..],
        None | Some(Json::Null) => &[],
        Some(other) => return Err(unmarshal_error(other, false, "value of type main.Args")),
    };
    let mut fields = [0; 2];
    for (name, value) in members {
        let (field, name) = match &**name {
            "A" | "a" => (&mut fields[0], "A"),
            "B" | "b" => (&mut fields[1], "B"),
            _ => continue,
        };
        match value {
            Json::Null => {}
            Json::Int(it) => *field = *it,
            _ => return Err(unmarshal_error(value, true, &format!("struct field Args.{name} of type int"))),
        }
    }
    Ok(fields)
}

/// Executes a method of a custom service. The command passes the method's name, its arguments and its
/// completed nested calls as text, and the state machine's answer encodes the result.
fn run_custom(machine: &mut Custom, name: &str, params: &[Json], told: &[NestedResult]) -> MethodResult {
    let text = |it: Json| Value::from(&*it.to_typed_text());
    let told = told.iter().map(|(asked, answer)| {
        let answer = match answer {
            Ok(result) => ["ok".into(), result.clone()],
            Err((known, error)) => [if *known { "fail" } else { "info" }.into(), Json::Text(error.clone())],
        };
        let asked = [Json::Text(asked.method.clone()), Json::List(asked.params.clone())];
        asked.into_iter().chain(answer).collect::<Json>()
    });
    let command = [name.into(), text(params.iter().cloned().collect()), text(told.collect())];
    let answer = match machine.apply(&Op::Apply { command: command.into_iter().collect() }) {
        Answer::Value(Value::List(answer)) => answer,
        _ => return MethodResult::Refused("the service is not known here".into()),
    };
    let json = |at: usize| match answer.get(at) {
        Some(Value::Text(it)) => Json::from_text(it.as_bytes()).unwrap_or_default(),
        _ => Json::Null,
    };
    let time = |it: Option<&Json>| match it {
        Some(Json::Int(it)) => u64::try_from(*it).ok(),
        _ => None,
    };
    match (answer.first(), answer.get(1)) {
        (Some(Value::Text(tag)), _) if **tag == *"done" => MethodResult::Done(json(1)),
        (Some(Value::Text(tag)), Some(Value::Text(error))) if **tag == *"raised" => {
            MethodResult::Raised(error.clone())
        }
        (Some(Value::Text(tag)), Some(Value::Text(error))) if **tag == *"refused" => {
            MethodResult::Refused(error.clone())
        }
        (Some(Value::Text(tag)), Some(Value::Text(error))) if **tag == *"stuck" => {
            MethodResult::Stuck(error.clone())
        }
        _ => {
            let Json::List(asked) = json(1) else { return MethodResult::Refused("invalid result".into()) };
            let [Json::Int(place), Json::Text(method), Json::List(params), deadline, attempt, uses] =
                &asked[..]
            else {
                return MethodResult::Refused("invalid nested call".into());
            };
            let nested_call = NestedCall {
                place: *place as u32,
                method: method.clone(),
                params: params.clone(),
                deadline: time(Some(deadline)),
                attempt: time(Some(attempt)),
            };
            MethodResult::Asks(nested_call, *uses != Json::Bool(false))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(service: &mut Service, method: &str, params: &str) -> String {
        let Json::List(params) = Json::from_text(params.as_bytes()).unwrap() else { panic!("a list") };
        match service.run(None, method, &params, &[]) {
            MethodResult::Done(result) => result.to_string(),
            MethodResult::Refused(error) => error.to_string(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn arithmetic_is_as_in_go() {
        let cases = [
            ("ArithService.Multiply", r#"[{"A":7,"B":8}]"#, "56"),
            ("ArithService.Divide", r#"[{"A":7,"B":8}]"#, r#"{"Quo":0,"Rem":7}"#),
            ("ArithService.Divide", r#"[{"A":-7,"B":2}]"#, r#"{"Quo":-3,"Rem":-1}"#),
            ("ArithService.Divide", r#"[{"A":7}]"#, "divide by zero"),
            ("ArithService.Nope", "[]", "rpc: can't find method ArithService.Nope"),
            ("Nope.Multiply", "[]", "rpc: can't find service Nope.Multiply"),
            ("Multiply", "[]", "rpc: service/method request ill-formed: Multiply"),
            (
                "ArithService.Multiply",
                r#"[{"a":3,"b":"x"}]"#,
                "json: cannot unmarshal string into Go struct field Args.B of type int",
            ),
        ];
        for (method, params, expected) in cases {
            assert_eq!(run(&mut Service::Arith, method, params), expected);
        }
    }

    #[test]
    fn counter_adds_and_reads() {
        let mut counter = Service::Counter(0);
        assert_eq!(run(&mut counter, "Counter.Add", "[2]"), "2");
        assert_eq!(run(&mut counter, "Counter.Add", "[\"x\"]"), "expected one integer");
        assert_eq!(run(&mut counter, "Counter.Read", "[]"), "2");
    }
}
