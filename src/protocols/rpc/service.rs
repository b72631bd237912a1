//! What servers offer: the notes' arithmetic, a counter, and whatever somebody outside of the crate has written.
use std::sync::Arc;

use distlab_components::json::Json;
use distlab_components::store::{Answer, Custom, Op};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Bytes, Time, Value};

use super::shape::mistaken;

/// A service and its state, as it is on disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Service {
    /// `ArithService` of the notes (1.4.2): `Multiply` and `Divide` of `{"A": .., "B": ..}`.
    Arith,
    /// `Counter`: `Add` and `Read`.
    Counter(i64),
    /// One from outside.
    Custom {
        /// What it is called.
        name: Arc<str>,
        /// Which state machine it is.
        kind: Arc<str>,
        /// The state of that.
        state: Bytes,
    },
}

/// What a method comes to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ran {
    /// It returns.
    Done(Json),
    /// It raises an error, and has changed nothing.
    Raised(Arc<str>),
    /// It cannot be carried out, whatever the state is.
    Refused(Arc<str>),
    /// It waited for another service, which has not answered: nobody knows what that has done.
    Stuck(Arc<str>),
    /// It needs another service first, and has changed nothing yet; and whether it has used the state.
    Asks(Question, bool),
}

/// What a method asks of another service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Question {
    /// Which of its questions it is, from 0 on.
    pub place: u32,
    /// `Service.Method`.
    pub method: Arc<str>,
    /// What that is given.
    pub params: Arc<[Json]>,
    /// How long all of it may take.
    pub deadline: Option<Time>,
    /// How long each request waits for its answer.
    pub attempt: Option<Time>,
}

impl Question {
    /// Whether the same is asked at the same place.
    pub fn is_same(&self, other: &Self) -> bool {
        (self.place, &self.method, &self.params) == (other.place, &other.method, &other.params)
    }
}

/// A question of a method, with its answer: what is handed to the method when it is run anew.
pub type Told = (Question, Result<Json, (bool, Arc<str>)>);

impl Service {
    /// What it is called.
    pub fn name(&self) -> &str {
        match self {
            Self::Arith => "ArithService",
            Self::Counter(_) => "Counter",
            Self::Custom { name, .. } => name,
        }
    }

    /// The state machine behind it, if it is one from outside.
    pub fn machine(&self) -> Option<Custom> {
        match self {
            Self::Custom { kind, state, .. } => Custom::in_state(kind, state),
            _ => None,
        }
    }

    /// Why there is no such method, in Go's words; what is after the dot otherwise.
    fn find<'a>(&self, method: &'a str) -> Result<&'a str, Arc<str>> {
        let Some((service, name)) = split(method) else {
            return Err(format!("rpc: service/method request ill-formed: {method}").into());
        };
        match service == self.name() {
            true => Ok(name),
            false => Err(format!("rpc: can't find service {method}").into()),
        }
    }

    /// Runs a method. `machine`: what [`machine`](Self::machine) gave, and has run everything since.
    pub fn run(&mut self, machine: Option<&mut Custom>, method: &str, params: &[Json], told: &[Told]) -> Ran {
        let name = match self.find(method) {
            Ok(name) => name,
            Err(error) => return Ran::Refused(error),
        };
        let missing = || Ran::Refused(format!("rpc: can't find method {method}").into());
        match self {
            Self::Arith => match name {
                "Multiply" => arith(params, |a, b| Ok(a.wrapping_mul(b).into())),
                "Divide" => arith(params, divide),
                _ => missing(),
            },
            Self::Counter(total) => match (name, params) {
                ("Add", [Json::Int(by)]) => {
                    *total = total.wrapping_add(*by);
                    Ran::Done((*total).into())
                }
                ("Add", _) => Ran::Refused("expected one whole number".into()),
                ("Read", []) => Ran::Done((*total).into()),
                ("Read", _) => Ran::Refused("expected no arguments".into()),
                _ => missing(),
            },
            Self::Custom { .. } => match machine {
                Some(machine) => outside(machine, name, params, told),
                None => Ran::Refused("the service is not known here".into()),
            },
        }
    }
}

/// The service and the method, of `Service.Method`.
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

/// Does something with `{"A": .., "B": ..}`, as Go reads it: what is not named is 0, other names do not matter.
fn arith(params: &[Json], body: impl FnOnce(i64, i64) -> Result<Json, Arc<str>>) -> Ran {
    let number = |name: &str| match params.first() {
        Some(Json::Map(entries)) => {
            let named = entries.iter().rfind(|(it, _)| it.eq_ignore_ascii_case(name));
            match named.map(|(_, value)| value) {
                None | Some(Json::Null) => Ok(0),
                Some(Json::Int(it)) => Ok(*it),
                Some(other) => Err(mistaken(other, true, &format!("struct field Args.{name} of type int"))),
            }
        }
        None | Some(Json::Null) => Ok(0),
        Some(other) => Err(mistaken(other, false, "value of type main.Args")),
    };
    match number("A").and_then(|a| body(a, number("B")?)) {
        Ok(result) => Ran::Done(result),
        Err(error) => Ran::Refused(error),
    }
}

/// A method of a service from outside. What crosses is text: the method, what it is given, and its questions so far with
/// their answers; back comes what it comes to.
fn outside(machine: &mut Custom, name: &str, params: &[Json], told: &[Told]) -> Ran {
    let text = |it: Json| Value::from(&*it.to_string());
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
        _ => return Ran::Refused("the service is not known here".into()),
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
        (Some(Value::Text(tag)), _) if **tag == *"done" => Ran::Done(json(1)),
        (Some(Value::Text(tag)), Some(Value::Text(error))) if **tag == *"raised" => {
            Ran::Raised(error.clone())
        }
        (Some(Value::Text(tag)), Some(Value::Text(error))) if **tag == *"refused" => {
            Ran::Refused(error.clone())
        }
        (Some(Value::Text(tag)), Some(Value::Text(error))) if **tag == *"stuck" => Ran::Stuck(error.clone()),
        _ => {
            let Json::List(asked) = json(1) else { return Ran::Refused("no answer".into()) };
            let [Json::Int(place), Json::Text(method), Json::List(params), deadline, attempt, uses] =
                &asked[..]
            else {
                return Ran::Refused("no question".into());
            };
            let question = Question {
                place: *place as u32,
                method: method.clone(),
                params: params.clone(),
                deadline: time(Some(deadline)),
                attempt: time(Some(attempt)),
            };
            Ran::Asks(question, *uses != Json::Bool(false))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(service: &mut Service, method: &str, params: &str) -> String {
        let Json::List(params) = Json::from_text(params.as_bytes()).unwrap() else { panic!("a list") };
        match service.run(None, method, &params, &[]) {
            Ran::Done(result) => result.to_string(),
            Ran::Refused(error) => error.to_string(),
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
    fn a_counter_counts() {
        let mut counter = Service::Counter(0);
        assert_eq!(run(&mut counter, "Counter.Add", "[2]"), "2");
        assert_eq!(run(&mut counter, "Counter.Add", "[\"x\"]"), "expected one whole number");
        assert_eq!(run(&mut counter, "Counter.Read", "[]"), "2");
    }
}
