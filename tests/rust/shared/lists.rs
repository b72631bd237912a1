//! Whether what clients saw of a list that only grows is linearizable.
use distlab::components::store::Op;
use distlab::sim::{Time, Value};

/// What somebody saw of a list.
pub struct Seen {
    called_at: Time,
    answered_at: Time,
    items: Vec<Value>,
    /// Whether the last of them is its own.
    appends: bool,
}

impl Seen {
    /// What an operation was answered: the list just after it.
    pub fn new(called_at: Time, answered_at: Time, op: &Op, value: &Value) -> Self {
        let items = if let Value::List(items) = value { items.to_vec() } else { Vec::new() };
        let appends = matches!(op, Op::Append { value, .. } if items.last() == Some(value));
        Self { called_at, answered_at, items, appends }
    }
}

/// Whatever was seen is a beginning of the final list, every append is in it at most once, in its place if it was answered,
/// and nobody who asked later saw less.
pub fn judge_list(mut seen: Vec<Seen>, list: &[Value]) -> Result<(), String> {
    let mut sorted = list.to_vec();
    sorted.sort();
    if let Some(twice) = sorted.windows(2).find(|pair| pair[0] == pair[1]) {
        return Err(format!("{} was carried out twice", twice[0]));
    }
    if let Some(it) = seen.iter().find(|it| !list.starts_with(&it.items)) {
        return Err(format!(
            "at {} ns somebody saw {:?}, and the list is {list:?}",
            it.answered_at, it.items
        ));
    }
    let mut answered: Vec<(Time, usize)> = seen.iter().map(|it| (it.answered_at, it.items.len())).collect();
    answered.sort();
    seen.sort_by_key(|it| it.called_at);
    let (mut before, mut longest) = (answered.iter().peekable(), 0);
    for Seen { called_at, items, appends, .. } in seen {
        while let Some((_, seen)) = before.next_if(|(at, _)| *at < called_at) {
            longest = longest.max(*seen);
        }
        if items.len() < longest + usize::from(appends) {
            let len = items.len();
            return Err(format!(
                "asked at {called_at} ns it saw {len} items, though {longest} were seen before"
            ));
        }
    }
    Ok(())
}
