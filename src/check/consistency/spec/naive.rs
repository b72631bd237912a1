//! Test support: slow reference implementations of the specifications, a generator of random histories for
//! every kind of object, and a brute-force checker that tries all orders.
use std::collections::BTreeMap;

use distlab_sim::{Outcome, Value};

use super::{Bank, Spec};
use crate::consistency::arbitrary::{Rng, Shape};
use crate::consistency::history::{Builder, History, Kind, NULL};
use crate::consistency::{Verdict, Witness};

/// The state of each object, by key.
pub(crate) type State = BTreeMap<u32, Value>;

/// Executes an operation. Returns the new state and the result, or `None` if the operation is not possible.
fn execute(
    spec: &Spec,
    held: &Value,
    process: usize,
    kind: Kind,
    key: &Value,
    argument: &Value,
) -> Option<(Value, Value)> {
    let items = |value: &Value| match value {
        Value::List(items) => items.to_vec(),
        _ => vec![],
    };
    let list = |items: Vec<Value>| items.into_iter().collect::<Value>();
    let int = |value: &Value, none: i64| match value {
        Value::Int(it) => *it,
        _ => none,
    };
    let mut all = items(held);
    Some(match (spec, kind) {
        (Spec::Bank(bank), _) => return execute_bank(bank, held, kind, key, argument),
        (Spec::Mutex, _) => return Some(execute_lock(held, process, kind, key, argument)),
        (Spec::Counter, Kind::READ) => (held.clone(), int(held, 0).into()),
        (Spec::Set | Spec::List, Kind::READ) => (held.clone(), list(all)),
        (_, Kind::READ) => (held.clone(), held.clone()),
        (_, Kind::WRITE) => (argument.clone(), Value::Null),
        (_, Kind::DELETE) => (Value::Null, held.clone()),
        (_, Kind::SWAP) => (argument.clone(), held.clone()),
        (_, Kind::CAS) => {
            let pair = items(argument);
            if pair[0] == *held { (pair[1].clone(), true.into()) } else { (held.clone(), false.into()) }
        }
        (Spec::Counter, Kind::ADD) | (_, Kind::INCREMENT | Kind::DECREMENT) => {
            if !matches!(held, Value::Int(_) | Value::Null) {
                return None;
            }
            let by = int(argument, 1) * if kind == Kind::DECREMENT { -1 } else { 1 };
            let sum = Value::Int(int(held, 0) + by);
            (sum.clone(), sum)
        }
        (Spec::Kv, Kind::APPEND) => {
            let longer: Value = match held {
                Value::Null if matches!(argument, Value::Text(_)) => argument.clone(),
                Value::Text(text) => match argument {
                    Value::Text(more) => Value::from(&*format!("{text}{more}")),
                    _ => return None,
                },
                Value::Null | Value::List(_) => {
                    all.push(argument.clone());
                    list(all)
                }
                _ => return None,
            };
            (longer.clone(), longer)
        }
        _ => return execute_collection(spec, held, kind, argument),
    })
}

/// Executes an operation on a set, list, queue or stack.
fn execute_collection(spec: &Spec, held: &Value, kind: Kind, argument: &Value) -> Option<(Value, Value)> {
    let list = |items: Vec<Value>| items.into_iter().collect::<Value>();
    let mut all = match held {
        Value::List(items) => items.to_vec(),
        _ => vec![],
    };
    Some(match (spec, kind) {
        (Spec::Set, Kind::ADD) => {
            let new = !all.contains(argument);
            all.extend(new.then(|| argument.clone()));
            all.sort();
            (list(all), new.into())
        }
        (Spec::Set, Kind::REMOVE) => {
            let there = all.contains(argument);
            all.retain(|it| it != argument);
            (list(all), there.into())
        }
        (Spec::Set, Kind::CONTAINS) => (held.clone(), all.contains(argument).into()),
        (Spec::List, Kind::APPEND) => {
            all.push(argument.clone());
            (list(all.clone()), list(all))
        }
        (_, Kind::ENQUEUE | Kind::PUSH) => {
            all.push(argument.clone());
            (list(all), argument.clone())
        }
        (_, Kind::DEQUEUE) if !all.is_empty() => {
            let first = all.remove(0);
            (list(all), first)
        }
        (Spec::Stack, Kind::PEEK) => (held.clone(), all.pop().unwrap_or_default()),
        (_, Kind::PEEK) => (held.clone(), all.into_iter().next().unwrap_or_default()),
        (_, Kind::POP) if !all.is_empty() => {
            let last = all.pop()?;
            (list(all), last)
        }
        (_, Kind::DEQUEUE | Kind::POP) => (held.clone(), Value::Null),
        _ => return None,
    })
}

/// Executes an operation on a lock service, whose state is the last token followed by triples of lock, owner
/// and token.
fn execute_lock(held: &Value, process: usize, kind: Kind, key: &Value, argument: &Value) -> (Value, Value) {
    let parts = |value: &Value| match value {
        Value::List(items) => items.to_vec(),
        _ => vec![],
    };
    let mut all = parts(held);
    if all.is_empty() {
        all.push(Value::Int(0));
    }
    let owner = match argument {
        Value::Null => Value::from(&*format!("p{process}")),
        named => named.clone(),
    };
    let at = all.iter().position(|it| parts(it).first() == Some(key));
    let answer = match (kind, at) {
        (Kind::ACQUIRE, None) => {
            let Value::Int(last) = all[0] else { unreachable!("it is a number") };
            let token = Value::Int(last + 1);
            all[0] = token.clone();
            all.push([key.clone(), owner, token.clone()].into_iter().collect());
            token
        }
        (Kind::RELEASE, Some(at)) if parts(&all[at])[1] == owner => {
            all.remove(at);
            true.into()
        }
        (Kind::HOLDER, Some(at)) => parts(&all[at])[1..].iter().cloned().collect(),
        (Kind::HOLDER, None) => Value::Null,
        _ => false.into(),
    };
    (all.into_iter().collect(), answer)
}

/// Applies a recorded lock operation. The state of a lock is its owner, its token (null if unknown), and a
/// lower bound for that token. The last token is stored under a reserved key.
fn lock(history: &History, state: &State, row: usize) -> Option<State> {
    const LAST: u32 = u32::MAX;
    let value = |number: u32| history.names.values.value(number);
    let info = history.status[row] == Outcome::Info;
    let recorded = if info { &Value::Null } else { value(history.result[row]) };
    let owner = match value(history.argument[row]) {
        Value::Null => Value::Text(history.names.processes[history.process[row] as usize].clone()),
        named => named.clone(),
    };
    let last = state.get(&LAST).cloned().unwrap_or(Value::Int(0));
    let key = history.key[row];
    let held = state.get(&key).map(|it| if let Value::List(parts) = it { parts.to_vec() } else { vec![] });
    let mut next = state.clone();
    let possible = match (history.kind[row], held, recorded) {
        (Kind::ACQUIRE, held, Value::Bool(false)) => held.is_some(),
        (Kind::ACQUIRE, None, recorded) => {
            let token = if let Value::Int(_) = recorded { recorded.clone() } else { Value::Null };
            let later = token == Value::Null || token > last;
            next.insert(key, [owner, token.clone(), last.clone()].into_iter().collect());
            next.insert(LAST, if token == Value::Null { last } else { token });
            later
        }
        (Kind::RELEASE, held, Value::Bool(false)) => held.is_none_or(|it| it[0] != owner),
        (Kind::RELEASE, Some(held), _) => {
            next.remove(&key);
            held[0] == owner
        }
        (Kind::HOLDER, held, Value::Null) => info || held.is_none(),
        (Kind::HOLDER, Some(held), recorded) => {
            let (owner, token) = match recorded {
                Value::List(pair) if pair.len() == 2 && matches!(pair[1], Value::Int(_)) => {
                    (pair[0].clone(), pair[1].clone())
                }
                whole => (whole.clone(), held[1].clone()),
            };
            if held[1] == Value::Null && token != Value::Null {
                next.insert(key, [held[0].clone(), token.clone(), held[2].clone()].into_iter().collect());
                next.insert(LAST, last.max(token.clone()));
                held[0] == owner && token > held[2]
            } else {
                held[0] == owner && token == held[1]
            }
        }
        _ => false,
    };
    possible.then_some(next)
}

/// Executes a bank operation. The state is a list of pairs of account and balance.
fn execute_bank(
    bank: &Bank,
    held: &Value,
    kind: Kind,
    key: &Value,
    argument: &Value,
) -> Option<(Value, Value)> {
    let Value::List(pairs) = held else { return None };
    let mut pairs: Vec<(Value, i64)> = pairs
        .iter()
        .map(|pair| match pair {
            Value::List(pair) => match (&pair[0], &pair[1]) {
                (name, Value::Int(balance)) => (name.clone(), *balance),
                _ => unreachable!("balances are numbers"),
            },
            _ => unreachable!("accounts are pairs"),
        })
        .collect();
    let mut change = |name: &Value, by: i64| {
        let account = pairs.iter_mut().find(|it| it.0 == *name).expect("the tests know all accounts");
        account.1 += by;
        account.1 >= 0 || bank.allow_negative
    };
    let fine = match (kind, argument) {
        (Kind::TRANSFER, Value::List(parts)) => {
            let Value::Int(amount) = parts[2] else { return None };
            change(&parts[0], -amount) & change(&parts[1], amount)
        }
        (Kind::DEPOSIT, Value::Int(amount)) => change(key, *amount),
        (Kind::WITHDRAW, Value::Int(amount)) => change(key, -amount),
        (Kind::READ, _) if *key == Value::Null => return Some((held.clone(), held.clone())),
        (Kind::READ, _) => {
            let balance = pairs.iter().find(|it| it.0 == *key).expect("the tests know all accounts").1;
            return Some((held.clone(), balance.into()));
        }
        _ => return None,
    };
    if !fine {
        return Some((held.clone(), false.into()));
    }
    let pair = |(name, balance): (Value, i64)| [name, balance.into()].into_iter().collect::<Value>();
    Some((pairs.into_iter().map(pair).collect(), true.into()))
}

/// Returns the key of the object that an operation accesses, and its initial state.
fn object(history: &History, spec: &Spec, row: usize) -> (u32, Value) {
    let initial = history.names.values.value(history.initial).clone();
    match spec {
        Spec::Bank(bank) if bank.initial.is_empty() => (NULL, initial),
        Spec::Bank(bank) => (NULL, accounts(bank)),
        _ => (history.key[row], initial),
    }
}

/// Returns the result of a scan over the entries `held`.
fn scan<'a>(held: impl Iterator<Item = (&'a Value, &'a Value)>, first: &Value, limit: &Value) -> Value {
    let mut pairs: Vec<(&Value, &Value)> = held.filter(|it| it.0 >= first && *it.1 != Value::Null).collect();
    pairs.sort();
    if let Value::Int(limit) = limit {
        pairs.truncate(*limit as usize);
    }
    let pair = |(key, value): (&Value, &Value)| [key.clone(), value.clone()].into_iter().collect::<Value>();
    pairs.into_iter().map(pair).collect()
}

/// Applies a recorded operation. Returns the next state, or `None` if the recorded result is illegal.
pub(crate) fn apply(history: &History, spec: &Spec, state: &State, row: usize) -> Option<State> {
    if history.kind[row] == Kind::SCAN {
        let value = |number: u32| history.names.values.value(number);
        let held = state.iter().map(|(key, held)| (value(*key), held));
        let returned = scan(held, value(history.key[row]), value(history.argument[row]));
        let recorded = match value(history.result[row]) {
            Value::Null => Value::from_iter([]),
            recorded => recorded.clone(),
        };
        let agrees = history.status[row] == Outcome::Info || recorded == returned;
        return agrees.then(|| state.clone());
    }
    if *spec == Spec::Mutex {
        return lock(history, state, row);
    }
    let value = |number: u32| history.names.values.value(number);
    let (key, initial) = object(history, spec, row);
    let held = state.get(&key).unwrap_or(&initial);
    let (kind, argument) = (history.kind[row], value(history.argument[row]));
    let key_value = value(history.key[row]);
    let is_cell = matches!(spec, Spec::Register | Spec::CasRegister | Spec::Kv);
    let same = |value: &Value| if is_cell && *value == Value::Null { initial.clone() } else { value.clone() };
    let pair: Value = match argument {
        Value::List(pair) => pair.iter().map(same).collect(),
        other => other.clone(),
    };
    let argument = if kind == Kind::CAS { &pair } else { argument };
    let recorded = value(history.result[row]);
    let may_refuse = matches!(spec, Spec::Bank(Bank { allow_negative: true, .. }));
    if may_refuse && *recorded == Value::Bool(false) && history.status[row] != Outcome::Info {
        return Some(state.clone());
    }
    let (next, returned) = execute(spec, held, 0, kind, key_value, argument)?;
    let agrees = match (spec, kind) {
        _ if history.status[row] == Outcome::Info => true,
        (_, Kind::WRITE) => true,
        (_, Kind::DELETE) => {
            let there = returned != initial && returned != Value::Null;
            match recorded {
                Value::Null => !deletes_return_value(history) || !there,
                Value::Bool(it) => *it == there || *recorded == returned,
                _ => same(recorded) == same(&returned),
            }
        }
        (Spec::Queue | Spec::Stack, Kind::ENQUEUE | Kind::PUSH) => true,
        (Spec::Set | Spec::List, Kind::READ) if *recorded == Value::Null => returned == Value::from_iter([]),
        (Spec::Counter, Kind::READ) if *recorded == Value::Null => {
            returned == if initial == Value::Null { Value::Int(0) } else { initial.clone() }
        }
        (Spec::Bank(_), Kind::READ) if *recorded == Value::Null => balance(&initial, key_value) == returned,
        (Spec::Bank(_), Kind::READ) if history.key[row] == NULL => match (recorded, &returned) {
            (Value::List(recorded), Value::List(all)) => {
                !recorded.is_empty() && recorded.iter().all(|pair| all.contains(pair))
            }
            _ => false,
        },
        (_, Kind::READ | Kind::SWAP) => same(recorded) == same(&returned),
        (_, Kind::CONTAINS | Kind::DEQUEUE | Kind::POP | Kind::PEEK) => *recorded == returned,
        (_, Kind::DEPOSIT | Kind::WITHDRAW) if matches!(recorded, Value::Int(_)) => {
            returned == Value::Bool(true) && (recorded == argument || balance(&next, key_value) == *recorded)
        }
        (_, Kind::CAS | Kind::TRANSFER | Kind::DEPOSIT | Kind::WITHDRAW) => {
            (*recorded != Value::Bool(false)) == (returned == Value::Bool(true))
        }
        _ => *recorded == Value::Null || *recorded == returned,
    };
    let mut after = state.clone();
    after.insert(key, if is_cell { same(&next) } else { next });
    agrees.then_some(after)
}

/// Returns the balance of `account` in a list of pairs.
fn balance(pairs: &Value, account: &Value) -> Value {
    let Value::List(pairs) = pairs else { return Value::Null };
    let found = pairs.iter().find_map(|pair| match pair {
        Value::List(pair) if pair[0] == *account => Some(pair[1].clone()),
        _ => None,
    });
    found.unwrap_or_default()
}

/// Returns `true` if some successful delete returned a value.
fn deletes_return_value(history: &History) -> bool {
    (0..history.len()).any(|row| {
        let recorded = history.names.values.value(history.result[row]);
        history.kind[row] == Kind::DELETE
            && history.status[row] == Outcome::Ok
            && !matches!(recorded, Value::Null | Value::Bool(_))
    })
}

/// Returns `true` if some legal order of the completed operations, and of any subset of the indeterminate
/// ones, respects `before`. Tries all orders.
pub(crate) fn exists_order(history: &History, spec: &Spec, before: &dyn Fn(usize, usize) -> bool) -> bool {
    let counts = |row: &usize| history.status[*row] != Outcome::Fail || is_refusal(history, spec, *row);
    let rows: Vec<usize> = (0..history.len()).filter(counts).collect();
    extend(history, spec, before, &rows, &State::new())
}

/// Returns `true` if an operation was refused because of the state, such as a failed compare-and-set.
fn is_refusal(history: &History, spec: &Spec, row: usize) -> bool {
    let refused = *history.names.values.value(history.result[row]) == Value::Bool(false);
    let refusable = match spec {
        Spec::Mutex => [Kind::ACQUIRE, Kind::RELEASE].contains(&history.kind[row]),
        Spec::CasRegister | Spec::Kv => history.kind[row] == Kind::CAS,
        Spec::Bank(_) => [Kind::TRANSFER, Kind::DEPOSIT, Kind::WITHDRAW].contains(&history.kind[row]),
        _ => false,
    };
    refused && refusable
}

fn extend(
    history: &History,
    spec: &Spec,
    before: &dyn Fn(usize, usize) -> bool,
    rest: &[usize],
    state: &State,
) -> bool {
    if rest.iter().all(|row| history.status[*row] == Outcome::Info) {
        return true;
    }
    rest.iter().any(|row| {
        if rest.iter().any(|other| before(*other, *row)) {
            return false;
        }
        let others: Vec<usize> = rest.iter().copied().filter(|other| other != row).collect();
        apply(history, spec, state, *row).is_some_and(|next| extend(history, spec, before, &others, &next))
    })
}

/// Returns `true` if `order` is a complete, legal order that respects `before`.
pub(crate) fn is_order(
    history: &History,
    spec: &Spec,
    before: &dyn Fn(usize, usize) -> bool,
    order: &[u32],
) -> bool {
    let times = |row: usize| order.iter().filter(|it| **it as usize == row).count();
    let complete = (0..history.len()).all(|row| match history.status[row] {
        Outcome::Ok => times(row) == 1,
        Outcome::Fail => times(row) == usize::from(is_refusal(history, spec, row)),
        Outcome::Info => times(row) <= 1,
    });
    let ordered = order
        .iter()
        .enumerate()
        .all(|(index, row)| order[index..].iter().all(|later| !before(*later as usize, *row as usize)));
    let mut state = Some(State::new());
    for row in order {
        state = state.and_then(|it| apply(history, spec, &it, *row as usize));
    }
    complete && ordered && state.is_some()
}

/// Returns the specifications to test, each with a mix of operation kinds.
pub(crate) fn catalogue() -> Vec<(Spec, &'static [Kind])> {
    let accounts = vec![("a".into(), 2), ("b".into(), 1)];
    let bank = |allow_negative| Spec::Bank(Bank { initial: accounts.clone(), allow_negative });
    let banking: &[Kind] = &[Kind::TRANSFER, Kind::DEPOSIT, Kind::WITHDRAW, Kind::READ];
    vec![
        (Spec::Register, &[Kind::READ, Kind::WRITE]),
        (Spec::CasRegister, &[Kind::READ, Kind::WRITE, Kind::CAS]),
        (
            Spec::Kv,
            &[Kind::READ, Kind::WRITE, Kind::CAS, Kind::DELETE, Kind::SWAP, Kind::APPEND, Kind::INCREMENT],
        ),
        (Spec::Kv, &[Kind::READ, Kind::APPEND]),
        (Spec::Kv, &[Kind::READ, Kind::SWAP, Kind::CAS]),
        (Spec::Kv, SCANNED),
        (Spec::Kv, &[Kind::SCAN, Kind::READ, Kind::WRITE, Kind::DELETE]),
        (Spec::Set, &[Kind::ADD, Kind::REMOVE, Kind::CONTAINS]),
        (Spec::Set, &[Kind::ADD, Kind::REMOVE, Kind::CONTAINS, Kind::READ]),
        (Spec::Set, &[Kind::ADD, Kind::READ]),
        (Spec::Counter, &[Kind::ADD, Kind::INCREMENT, Kind::DECREMENT, Kind::READ]),
        (Spec::Queue, &[Kind::ENQUEUE, Kind::DEQUEUE]),
        (Spec::Queue, &[Kind::ENQUEUE, Kind::DEQUEUE, Kind::DEQUEUE]),
        (Spec::Queue, &[Kind::ENQUEUE, Kind::DEQUEUE, Kind::PEEK]),
        (Spec::Queue, &[Kind::ENQUEUE, Kind::ENQUEUE, Kind::DEQUEUE, Kind::PEEK]),
        (Spec::Stack, &[Kind::PUSH, Kind::POP]),
        (Spec::Stack, &[Kind::PUSH, Kind::POP, Kind::PEEK]),
        (Spec::Mutex, &[Kind::ACQUIRE, Kind::RELEASE]),
        (Spec::Mutex, &[Kind::ACQUIRE, Kind::RELEASE, Kind::HOLDER]),
        (Spec::List, &[Kind::APPEND, Kind::READ]),
        (bank(false), banking),
        (bank(true), banking),
        (Spec::Bank(Bank::default()), banking),
    ]
}

/// The kinds of operations on a key-value store, with extra weight on scans.
pub(crate) const SCANNED: &[Kind] = &[
    Kind::SCAN,
    Kind::READ,
    Kind::WRITE,
    Kind::CAS,
    Kind::DELETE,
    Kind::SWAP,
    Kind::APPEND,
    Kind::INCREMENT,
    Kind::SCAN,
];

struct Pending {
    process: u32,
    name: usize,
    kind: Kind,
    key: Value,
    argument: Value,
    invoked: i64,
    /// Set once the operation has executed: `Some` with its result, or `None` if it failed.
    ended: Option<Option<Value>>,
}

/// Returns a random initial state for the objects of a history.
fn random_initial(rng: &mut Rng, spec: &Spec, kinds: &[Kind]) -> Value {
    let some = rng.percent(25);
    match spec {
        Spec::Register | Spec::CasRegister | Spec::Counter if some => Value::Int(rng.below(3) as i64),
        Spec::Register | Spec::CasRegister | Spec::Counter if rng.percent(50) => Value::Int(0),
        Spec::Kv if some && !kinds.contains(&Kind::SCAN) => {
            if rng.percent(50) {
                Value::Int(1)
            } else {
                "ab".into()
            }
        }
        Spec::Set if some => (1..2 + rng.below(3) as i64).map(Value::Int).collect(),
        Spec::List | Spec::Queue | Spec::Stack if some => {
            let items = 1 + rng.below(3) as i64;
            (0..items).map(|it| Value::Int(it + [0, 1, 7][rng.below(3) as usize % 2 + 1])).collect()
        }
        Spec::Bank(bank) if bank.initial.is_empty() => {
            accounts(&Bank { initial: vec![("a".into(), 2), ("b".into(), 1)], ..bank.clone() })
        }
        _ => Value::Null,
    }
}

/// Generates a history of the given kinds of operations. The objects are atomic if `shape.bad_reads` is 0.
///
/// Events may have equal times. In some small histories the processes have skewed clocks, so that only the
/// order within each session is reliable.
pub(crate) fn random(rng: &mut Rng, spec: &Spec, kinds: &[Kind], shape: Shape) -> History {
    let mut builder = Builder::default();
    let initial = random_initial(rng, spec, kinds);
    if initial != Value::Null {
        builder.initial(initial.clone());
    }
    let max_skew = if shape.operations <= 12 && rng.percent(35) { 12 } else { 0 };
    let skew: Vec<i64> = (0..shape.processes).map(|_| rng.below(max_skew) as i64).collect();
    let deletes = rng.below(3);
    let mut objects: BTreeMap<Value, Value> = BTreeMap::new();
    let mut open: Vec<Option<Pending>> = (0..shape.processes).map(|_| None).collect();
    let mut names: Vec<usize> = (0..open.len()).collect();
    let (mut clock, mut invoked, mut next_name) = (0, 0, open.len());
    while invoked < shape.operations || open.iter().any(Option::is_some) {
        clock += i64::from(rng.percent(80));
        let lane = rng.below(shape.processes) as usize;
        match &mut open[lane] {
            None if invoked < shape.operations => {
                invoked += 1;
                let kind = kinds[rng.below(kinds.len() as u64) as usize];
                let (key, argument) = random_request(rng, spec, kind, shape, invoked as i64);
                let process = builder.process(&format!("p{}", names[lane]));
                open[lane] =
                    Some(Pending { process, name: lane, kind, key, argument, invoked: clock, ended: None });
            }
            None => {}
            Some(op) if op.kind == Kind::SCAN && op.ended.is_none() => {
                op.ended = Some(Some(scan(objects.iter(), &op.key, &op.argument)));
            }
            Some(op) if op.ended.is_none() => {
                let one = matches!(spec, Spec::Bank(_) | Spec::Mutex);
                let index = if one { Value::Null } else { op.key.clone() };
                let first = match spec {
                    Spec::Bank(bank) if !bank.initial.is_empty() => accounts(bank),
                    _ => initial.clone(),
                };
                let held = objects.entry(index).or_insert(first);
                let done = execute(spec, held, op.name, op.kind, &op.key, &op.argument);
                let done = done.filter(|_| !rng.percent(shape.unknown / 2));
                if let Some((next, _)) = &done {
                    *held = next.clone();
                }
                op.ended = Some(done.map(|(_, recorded)| match (op.kind, recorded) {
                    (Kind::DELETE, _) if deletes == 0 => Value::Null,
                    (Kind::DELETE, old) if deletes == 1 => Value::Bool(old != Value::Null && old != initial),
                    (Kind::DEPOSIT | Kind::WITHDRAW, Value::Bool(true)) if rng.percent(30) => {
                        balance(held, &op.key)
                    }
                    (_, recorded) => recorded,
                }));
            }
            Some(_) => {
                let mut op = open[lane].take().expect("the operation is pending");
                let lane = op.name;
                op.invoked += skew[lane];
                complete(&mut builder, rng, shape, op, clock + skew[lane], invoked as u64);
                if builder.ends_in_info() {
                    names[lane] = next_name;
                    next_name += 1;
                }
            }
        }
    }
    builder.finish().expect("well formed")
}

fn accounts(bank: &Bank) -> Value {
    bank.initial.iter().map(|it| [it.0.clone(), it.1.into()].into_iter().collect::<Value>()).collect()
}

/// Returns a random key and argument for an operation.
fn random_request(rng: &mut Rng, spec: &Spec, kind: Kind, shape: Shape, count: i64) -> (Value, Value) {
    let some = |rng: &mut Rng| {
        if shape.values == 0 { Value::Int(count) } else { Value::Int(1 + rng.below(shape.values) as i64) }
    };
    let account = |rng: &mut Rng| Value::from(if rng.percent(50) { "a" } else { "b" });
    let key = match (spec, kind) {
        (Spec::Bank(_), Kind::READ) if rng.percent(60) => Value::Null,
        (Spec::Bank(_), Kind::TRANSFER) => Value::Null,
        (Spec::Bank(_), _) => account(rng),
        _ if shape.keys > 1 => Value::from(&*format!("k{}", rng.below(shape.keys))),
        _ => Value::Null,
    };
    let argument = match kind {
        Kind::TRANSFER => [account(rng), account(rng), some(rng)].into_iter().collect(),
        Kind::CAS => {
            let old = if rng.percent(20) { Value::Null } else { Value::Int(rng.below(count as u64) as i64) };
            [old, some(rng)].into_iter().collect()
        }
        Kind::SCAN if rng.percent(40) => Value::Null,
        Kind::SCAN => Value::Int(rng.below(3) as i64),
        Kind::APPEND if *spec == Spec::Kv && rng.percent(50) => "ab".into(),
        Kind::ACQUIRE | Kind::RELEASE if shape.values > 0 => {
            Value::from(&*format!("o{}", rng.below(1 + shape.values)))
        }
        Kind::READ | Kind::DELETE | Kind::DEQUEUE | Kind::POP | Kind::PEEK => Value::Null,
        Kind::ACQUIRE | Kind::RELEASE | Kind::HOLDER => Value::Null,
        Kind::INCREMENT | Kind::DECREMENT if rng.percent(50) => Value::Null,
        Kind::ENQUEUE | Kind::PUSH if rng.percent(3) => Value::Null,
        _ => some(rng),
    };
    (key, argument)
}

fn complete(builder: &mut Builder, rng: &mut Rng, shape: Shape, op: Pending, clock: i64, range: u64) {
    let ended = op.ended.expect("it took effect or failed");
    let failed = ended.is_none();
    let unknown = failed || rng.percent(shape.unknown / 2);
    let mut result = ended.unwrap_or_default();
    if rng.percent(shape.bad_reads) {
        result = match result {
            Value::List(pairs) if op.kind == Kind::SCAN => corrupt_scan(rng, &pairs, range),
            Value::Bool(it) => Value::Bool(!it),
            Value::List(items) if !items.is_empty() && rng.percent(80) => {
                items[1..].iter().cloned().collect()
            }
            other
                if matches!(op.kind, Kind::ADD | Kind::APPEND | Kind::WRITE | Kind::ENQUEUE | Kind::PUSH) =>
            {
                other
            }
            Value::List(_) => Value::from_iter([]),
            _ if rng.percent(20) => Value::Null,
            _ => Value::Int(rng.below(range + 1) as i64),
        };
    }
    let has_result = matches!(
        op.kind,
        Kind::SCAN
            | Kind::READ
            | Kind::CONTAINS
            | Kind::DEQUEUE
            | Kind::POP
            | Kind::SWAP
            | Kind::PEEK
            | Kind::HOLDER
            | Kind::DELETE
    );
    let optional = !has_result;
    // An operation that failed or is indeterminate sometimes keeps its result.
    if unknown && rng.percent(90)
        || (optional && result != Value::Bool(false) && rng.percent(50))
        || is_silent(op.kind)
    {
        result = Value::Null;
    }
    let status = match unknown {
        true if failed && rng.percent(50) => Outcome::Fail,
        true => Outcome::Info,
        false
            if [Kind::ACQUIRE, Kind::RELEASE, Kind::CAS, Kind::TRANSFER, Kind::DEPOSIT, Kind::WITHDRAW]
                .contains(&op.kind)
                && result == Value::Bool(false)
                && rng.percent(50) =>
        {
            Outcome::Fail
        }
        false => Outcome::Ok,
    };
    let (key, argument) = (builder.value(op.key), builder.value(op.argument));
    let result = builder.value(result);
    let completed = (status != Outcome::Info).then_some(clock);
    builder.push(op.process, op.kind, key, argument, result, status, op.invoked, completed);
}

/// Corrupts the result of a scan by dropping, changing or inventing one pair.
fn corrupt_scan(rng: &mut Rng, pairs: &[Value], range: u64) -> Value {
    let index = rng.below(pairs.len() as u64) as usize;
    let mut pairs = pairs.to_vec();
    match pairs.get_mut(index) {
        Some(Value::List(pair)) if rng.percent(70) => {
            let value = Value::Int(1 + rng.below(range) as i64);
            pairs[index] = [pair[0].clone(), value].into_iter().collect();
        }
        Some(_) => drop(pairs.remove(index)),
        None => pairs.push(["k0".into(), 1.into()].into_iter().collect()),
    }
    pairs.into_iter().collect()
}

/// Returns `true` if operations of this kind never have a result.
fn is_silent(kind: Kind) -> bool {
    matches!(kind, Kind::WRITE)
}

/// Asserts that verdicts agree with the brute-force checker. Returns `true` if an order exists.
pub(crate) fn agree(
    history: &History,
    spec: &Spec,
    before: &dyn Fn(usize, usize) -> bool,
    verdicts: &[Verdict],
    seed: u64,
) -> bool {
    let words = || (0..history.len()).map(|row| history.describe(row)).collect::<Vec<_>>().join("\n");
    let want = exists_order(history, spec, before);
    for verdict in verdicts {
        assert_eq!(verdict.ok, Some(want), "seed {seed}, {spec:?}\n{}\n{verdict:?}\n{history:?}", words());
        match (&verdict.witness, &verdict.flaw) {
            (Some(Witness::Order(order)), None) => {
                let fine = is_order(history, spec, before, order);
                assert!(fine, "seed {seed}, {spec:?}: {order:?}\n{}\n{history:?}", words());
            }
            (None, Some(flaw)) => {
                assert!(!flaw.culprits.is_empty() && !flaw.reason.is_empty() && !flaw.anomaly.is_empty());
                assert!(flaw.culprits.iter().all(|row| (*row as usize) < history.len()));
            }
            _ => panic!("neither a witness nor a flaw, or both: {verdict:?}"),
        }
    }
    want
}
