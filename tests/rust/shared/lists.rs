//! A linearizability checker for clients' observations of an append-only list.
use distlab_components::store::Op;
use distlab_sim::{Time, Value};

/// One client's observation of the list.
pub struct Observation {
    called_at: Time,
    answered_at: Time,
    items: Vec<Value>,
    /// Whether the operation appended the last item.
    appends: bool,
}

impl Observation {
    /// Creates an observation from an operation and its result, which is the list just after the operation.
    pub fn new(called_at: Time, answered_at: Time, op: &Op, value: &Value) -> Self {
        let items = if let Value::List(items) = value { items.to_vec() } else { Vec::new() };
        let appends = matches!(op, Op::Append { value, .. } if items.last() == Some(value));
        Self { called_at, answered_at, items, appends }
    }
}

/// Checks that every observation is a prefix of the final list, that no append was executed twice, and that
/// no operation saw fewer items than one that completed before it started. An append must also have made the
/// list longer.
pub fn check_list(mut seen: Vec<Observation>, list: &[Value]) -> Result<(), String> {
    let mut sorted = list.to_vec();
    sorted.sort();
    if let Some(twice) = sorted.windows(2).find(|pair| pair[0] == pair[1]) {
        return Err(format!("{} was executed twice", twice[0]));
    }
    if let Some(it) = seen.iter().find(|it| !list.starts_with(&it.items)) {
        return Err(format!(
            "at {} ns a client saw {:?}, but the final list is {list:?}",
            it.answered_at, it.items
        ));
    }
    let mut answered: Vec<(Time, usize)> = seen.iter().map(|it| (it.answered_at, it.items.len())).collect();
    answered.sort();
    seen.sort_by_key(|it| it.called_at);
    let (mut before, mut longest) = (answered.iter().peekable(), 0);
    for Observation { called_at, items, appends, .. } in seen {
        while let Some((_, seen)) = before.next_if(|(at, _)| *at < called_at) {
            longest = longest.max(*seen);
        }
        if items.len() < longest + usize::from(appends) {
            let len = items.len();
            return Err(format!(
                "an operation invoked at {called_at} ns saw {len} items, but {longest} had been seen before"
            ));
        }
    }
    Ok(())
}
