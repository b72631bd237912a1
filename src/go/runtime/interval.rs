//! Interval arithmetic: bounds on the result of an operator, given bounds on its operands.
use super::instr::{Binary, Unary};
use super::interpret::{binary, unary};
use super::word::Word;

/// The least and the greatest possible value: both signed integers, or both the bits of finite floats.
pub(super) type Interval = (Word, Word);

/// Returns the only value of an interval.
pub(super) fn single(interval: Option<Interval>) -> Option<Word> {
    interval.filter(|it| it.0 == it.1).map(|it| it.0)
}

fn float(word: Word) -> f64 {
    f64::from_bits(word as u64)
}

fn float_hull(words: [Word; 4]) -> Option<Interval> {
    let mut values = words.map(float);
    values.sort_by(f64::total_cmp);
    values.iter().all(|it| it.is_finite()).then(|| (values[0].to_bits() as Word, values[3].to_bits() as Word))
}

/// Returns bounds on `a op b`, or `None` if none are known. The operation must not be able to panic.
pub(super) fn of_binary(op: Binary, a: Option<Interval>, b: Option<Interval>) -> Option<Interval> {
    use Binary::*;
    let natural = |it: Option<Interval>| it.is_some_and(|it| it.0 >= 0);
    match (op, single(a), single(b)) {
        (_, Some(a), Some(b)) => binary(op, a, b).map(|it| (it, it)),
        (Remainder | RemainderUnsigned, _, Some(by @ 1..)) => Some(match a {
            Some((low @ 0.., high)) if low / by == high / by => (low % by, high % by),
            _ if natural(a) || op == RemainderUnsigned => (0, by - 1),
            _ => (1 - by, by - 1),
        }),
        (And, _, Some(mask @ 0..)) | (And, Some(mask @ 0..), _) => Some((0, mask)),
        (Equal | Differ | FloatEqual | FloatDiffer, ..) => {
            let less = if matches!(op, Equal | Differ) { Less } else { FloatLess };
            let apart = [(a, b), (b, a)].iter().any(|it| of_binary(less, it.0, it.1) == Some((1, 1)));
            let result = matches!(op, Differ | FloatDiffer).into();
            Some(if apart { (result, result) } else { (0, 1) })
        }
        (LessUnsigned | LessOrEqualUnsigned, ..) if !natural(a) || !natural(b) => Some((0, 1)),
        (Less | LessOrEqual | LessUnsigned | LessOrEqualUnsigned | FloatLess | FloatLessOrEqual, ..) => {
            let Some((a, b)) = a.zip(b) else { return Some((0, 1)) };
            binary(op, a.1, b.0).zip(binary(op, a.0, b.1))
        }
        (DivideUnsigned | ShiftRightUnsigned, ..) if !natural(a) || !natural(b) => None,
        _ => of_monotonic(op, a?, b?),
    }
}

/// Handles the operators that have their extreme values at the corners.
fn of_monotonic(op: Binary, a: Interval, b: Interval) -> Option<Interval> {
    use Binary::*;
    let corners = [(a.0, b.0), (a.0, b.1), (a.1, b.0), (a.1, b.1)];
    let exact = |(a, b): (Word, Word)| match op {
        Subtract => a.checked_sub(b),
        Multiply => a.checked_mul(b),
        Divide | DivideUnsigned => a.checked_div(b),
        ShiftLeft if (0..63).contains(&b) => a.checked_mul(1 << b),
        ShiftRight | ShiftRightUnsigned => binary(op, a, b),
        _ => None,
    };
    match op {
        FloatDivide if float(b.0) <= 0.0 && float(b.1) >= 0.0 => None,
        FloatAdd | FloatSubtract | FloatMultiply | FloatDivide => {
            float_hull(corners.map(|(a, b)| binary(op, a, b).unwrap_or_default()))
        }
        _ => corners.into_iter().try_fold((Word::MAX, Word::MIN), |(low, high), corner| {
            exact(corner).map(|it| (low.min(it), high.max(it)))
        }),
    }
}

/// Returns bounds on `a + b`.
pub(super) fn of_sum(a: Option<Interval>, b: Option<Interval>) -> Option<Interval> {
    match (single(a), single(b)) {
        (Some(a), Some(b)) => Some((a.wrapping_add(b), a.wrapping_add(b))),
        _ => a?.0.checked_add(b?.0).zip(a?.1.checked_add(b?.1)),
    }
}

/// Returns `true` if `op` is a conversion that changes no value of the interval.
pub(super) fn preserves(op: Unary, (low, high): Interval) -> bool {
    use Unary::*;
    let keeps = unary(op, low) == low && unary(op, high) == high;
    keeps
        && (matches!(op, Int8 | Int16 | Int32 | Uint8 | Uint16 | Uint32 | ShiftCount)
            || op == Bound && low >= 0)
}

/// Returns bounds on `op a`, or `None` if none are known.
pub(super) fn of_unary(op: Unary, a: Option<Interval>) -> Option<Interval> {
    use Unary::*;
    let (low, high) = a?;
    let (first, last) = (unary(op, low), unary(op, high));
    match op {
        _ if low == high || preserves(op, (low, high)) => Some((first, last)),
        Not => Some((0, 1)),
        Negate | Invert if low > Word::MIN => Some((last, first)),
        FloatNegate | ToFloat | Float32 => float_hull([first, first, last, last]),
        UnsignedToFloat if low >= 0 => Some((first, last)),
        ToInt if first > Word::MIN && last > Word::MIN => Some((first, last)),
        ToUnsigned if first >= 0 && last >= 0 => Some((first, last)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_hold_for_all_small_intervals() {
        use Binary::*;
        let intervals = || (-4..5).flat_map(|low| (low..5).map(move |high| (low, high)));
        let always = [Subtract, Multiply, And, Xor, Equal, Differ, Less, LessOrEqual, LessUnsigned];
        let partial = [Divide, Remainder, DivideUnsigned, RemainderUnsigned, ShiftLeft, ShiftRightUnsigned];
        for (a, b) in intervals().flat_map(|a| intervals().map(move |b| (a, b))) {
            for op in always.iter().chain(partial.iter().filter(|_| b.0 > 0)) {
                let Some((low, high)) = of_binary(*op, Some(a), Some(b)) else { continue };
                for (x, y) in (a.0..=a.1).flat_map(|x| (b.0..=b.1).map(move |y| (x, y))) {
                    assert!((low..=high).contains(&binary(*op, x, y).unwrap()), "{op:?} {a:?} {b:?}");
                }
            }
        }
    }
}
