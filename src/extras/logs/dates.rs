//! Converts dates in text to nanoseconds since 1970, rounded down to microseconds.

use chrono::format::{Fixed, Item, Numeric, Pad, Parsed, StrftimeItems, parse_and_remainder};
use chrono::{DateTime, NaiveDateTime, NaiveTime, Timelike};

use crate::Cells;
use crate::access::starts_like;

/// A local time, and the seconds by which its zone is ahead of UTC.
type Moment = (NaiveDateTime, Option<i32>);

const YEAR: Item = Item::Numeric(Numeric::Year, Pad::Zero);
const MONTH: Item = Item::Numeric(Numeric::Month, Pad::Zero);
const DAY: Item = Item::Numeric(Numeric::Day, Pad::Zero);

/// Returns the times of the cells before the first invalid one, and whether they have a time zone.
///
/// Either all have one, or none has. Without a `format` in the syntax of `strftime`, a date starts with
/// the year or has the name of its month.
pub fn parse(cells: &Cells, format: Option<&str>) -> (Vec<i64>, bool) {
    // An invalid format ends with an item that nothing matches.
    let items: Option<Vec<Item>> = format.map(|format| StrftimeItems::new(format).take(1_000).collect());
    let (mut times, mut has_zone, mut previous) = (Vec::with_capacity(cells.len()), None, "");
    for text in cells.texts() {
        let repeated = times.last().copied().filter(|_| text == previous);
        let time = repeated.or_else(|| {
            let text = text.trim();
            let (local, zone) = items.as_ref().map_or_else(|| usual(text), |items| formatted(text, items))?;
            let micros = local.and_utc().timestamp_micros() - i64::from(zone.unwrap_or(0)) * 1_000_000;
            micros.checked_mul(1_000).filter(|_| *has_zone.get_or_insert(zone.is_some()) == zone.is_some())
        });
        let Some(time) = time else { break };
        times.push(time);
        previous = text;
    }
    (times, has_zone == Some(true))
}

fn formatted(text: &str, items: &[Item]) -> Option<Moment> {
    let mut parsed = Parsed::new();
    parse_and_remainder(&mut parsed, text, items.iter()).ok().filter(|rest| rest.is_empty())?;
    Some((parsed.to_naive_datetime_with_offset(parsed.offset().unwrap_or(0)).ok()?, parsed.offset()))
}

fn usual(text: &str) -> Option<Moment> {
    if let Ok(time) = DateTime::parse_from_rfc3339(text) {
        return Some((time.naive_local(), Some(time.offset().local_minus_utc())));
    }
    let is_year_first = starts_like(text, "9999");
    let separators = ['-', '/', if is_year_first { '.' } else { ' ' }];
    let (mut rest, items) = if is_year_first {
        (text, [YEAR, MONTH, DAY])
    } else {
        let text = text.trim_start_matches('[').trim_end_matches(']');
        (
            &text[if starts_like(text, "aaa, ") { 5 } else { 0 }..],
            [DAY, Item::Fixed(Fixed::ShortMonthName), YEAR],
        )
    };
    let mut parsed = Parsed::new();
    for index in 0..items.len() {
        rest = if index == 0 { rest } else { rest.strip_prefix(separators)? };
        rest.bytes().next().filter(u8::is_ascii_alphanumeric)?; // chrono would skip spaces
        rest = parse_and_remainder(&mut parsed, rest, items[index..=index].iter()).ok()?;
    }
    let date = parsed.to_naive_date().ok()?;
    if rest.is_empty() {
        return Some((date.into(), None));
    }
    let (time, zone) = clock(rest.strip_prefix(|separator: char| !separator.is_ascii_digit())?)?;
    let zone = match zone.trim_start() {
        "" => None,
        "Z" | "UTC" | "GMT" => Some(0),
        zone => {
            let (offset, _) = clock(zone.strip_prefix(['+', '-'])?).filter(|(_, rest)| rest.is_empty())?;
            Some(offset.num_seconds_from_midnight() as i32 * if zone.starts_with('-') { -1 } else { 1 })
        }
    };
    Some((date.and_time(time), zone))
}

/// Reads hours with optional minutes, seconds and a fraction, and returns the rest of the text too.
///
/// chrono's formats have no optional parts, and accept a number that was cut off after its first digit.
fn clock(text: &str) -> Option<(NaiveTime, &str)> {
    let hour_digits = if starts_like(text, "99") { 2 } else { usize::from(starts_like(text, "9:")) };
    let (hours, mut rest) = text.split_at(hour_digits);
    let shape = if rest.starts_with(':') { ":99" } else { "99" };
    let mut sixtieths = || {
        let (part, after) =
            rest.split_at_checked(shape.len()).filter(|(part, _)| starts_like(part, shape))?;
        rest = after;
        part[part.len() - 2..].parse::<u32>().ok()
    };
    let (minutes, seconds, mut micros) = (sixtieths(), sixtieths(), 0);
    if seconds.is_some() && [".9", ",9", ":9"].iter().any(|shape| starts_like(rest, shape)) {
        let digits = rest[1..].bytes().take_while(u8::is_ascii_digit).count();
        micros = rest[1..=digits.min(6)].parse::<u32>().ok()? * 10_u32.pow(6 - digits.min(6) as u32);
        rest = &rest[1 + digits..];
    }
    let time = NaiveTime::from_hms_micro_opt(
        hours.parse().ok()?,
        minutes.unwrap_or(0),
        seconds.unwrap_or(0),
        micros,
    );
    Some((time?, rest))
}
