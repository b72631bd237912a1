//! Prints durations and times.
use crate::runtime::word::Word;

/// Formats a duration as Go does: `1h2m3.5s`, `351ms`, `0s`.
pub fn duration(nanos: i64) -> String {
    let (sign, size) = (if nanos < 0 { "-" } else { "" }, nanos.unsigned_abs());
    let shortest = |whole: u64, part: u64, digits: usize| {
        let part = format!("{part:0digits$}");
        let part = part.trim_end_matches('0');
        if part.is_empty() { whole.to_string() } else { format!("{whole}.{part}") }
    };
    match size {
        0 => "0s".to_owned(),
        1..1_000 => format!("{sign}{size}ns"),
        1_000..1_000_000 => format!("{sign}{}µs", shortest(size / 1_000, size % 1_000, 3)),
        1_000_000..1_000_000_000 => format!("{sign}{}ms", shortest(size / 1_000_000, size % 1_000_000, 6)),
        _ => {
            let (seconds, rest) = (size / 1_000_000_000, size % 1_000_000_000);
            let (hours, minutes) = (seconds / 3_600, seconds / 60 % 60);
            let hours = if hours > 0 {
                format!("{hours}h{minutes}m")
            } else if minutes > 0 {
                format!("{minutes}m")
            } else {
                String::new()
            };
            format!("{sign}{hours}{}s", shortest(seconds % 60, rest, 9))
        }
    }
}

/// The Unix time at which programs start: 10 November 2009, 23:00 UTC, as in the Go playground.
const START_SECONDS: i64 = 1_257_894_000;

pub(super) fn format_time(nanos: Word) -> String {
    let (seconds, nanos) = (START_SECONDS + nanos.div_euclid(1_000_000_000), nanos.rem_euclid(1_000_000_000));
    let (days, second) = (seconds.div_euclid(86_400), seconds.rem_euclid(86_400));
    // Days since 1 March of year 0, in eras of 400 years (Hinnant, "chrono-compatible low-level date algorithms").
    let days = days + 719_468;
    let (era, day) = (days.div_euclid(146_097), days.rem_euclid(146_097));
    let year = (day - day / 1_460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let month = (5 * day + 2) / 153;
    let (day, month) = (day - (153 * month + 2) / 5 + 1, if month < 10 { month + 3 } else { month - 9 });
    let year = year + 400 * era + i64::from(month <= 2);
    let part = format!("{nanos:09}");
    let part = part.trim_end_matches('0');
    let dot = if part.is_empty() { "" } else { "." };
    let (hour, minute, second) = (second / 3_600, second / 60 % 60, second % 60);
    format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}{dot}{part} +0000 UTC")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_formatted_as_in_go() {
        let ns = [
            0,
            999,
            1_500,
            351_000_000,
            1_000_000_000,
            1_351_000_000,
            62_000_000_000,
            3_723_500_000_000,
            -1_500,
        ];
        let texts = ["0s", "999ns", "1.5µs", "351ms", "1s", "1.351s", "1m2s", "1h2m3.5s", "-1.5µs"];
        assert_eq!(ns.map(duration), texts);
        assert_eq!(duration(3_600_000_000_000), "1h0m0s");
    }

    #[test]
    fn times_are_formatted_with_a_date() {
        assert_eq!(format_time(0), "2009-11-10 23:00:00 +0000 UTC");
        assert_eq!(format_time(3_600_500_000_000), "2009-11-11 00:00:00.5 +0000 UTC");
        assert_eq!(format_time(112 * 86_400_000_000_000), "2010-03-02 23:00:00 +0000 UTC");
    }
}
