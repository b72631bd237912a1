//! Merges the linearizations of independent partitions.
use crate::consistency::history::History;

/// Returns the rows of all partitions in one order that respects real time.
///
/// Each partition is a linearization, as (point, row). A linearization point is twice the position of an
/// event for the moment just before that event, and one more for the moment just after it. Each event belongs
/// to one partition, so only operations of the same partition share points. Takes O(n) for whole histories,
/// and O(n log n) for sub-histories.
pub fn merge(history: &History, parts: Vec<Vec<(u32, u32)>>) -> Vec<u32> {
    let count: usize = parts.iter().map(Vec::len).sum();
    let mut parts = parts.into_iter();
    if parts.len() == 1 {
        return parts.next().unwrap_or_default().into_iter().map(|(_, row)| row).collect();
    }
    let points = 4 * history.len() + 2;
    let all = || parts.as_slice().iter().flatten();
    if all().any(|(point, _)| *point as usize >= points) {
        let mut all: Vec<(u32, u32)> = parts.flatten().collect();
        all.sort_by_key(|(point, _)| *point);
        return all.into_iter().map(|(_, row)| row).collect();
    }
    // Counting sort, one window at a time, to keep the randomly accessed memory small.
    let window = WINDOW.max(points * parts.len() / (4 * count + 1));
    let mut rest: Vec<&[(u32, u32)]> = parts.as_slice().iter().map(Vec::as_slice).collect();
    let mut positions = vec![0u32; window + 1];
    let mut order = vec![0; count];
    let mut done = 0;
    for start in (0..points).step_by(window) {
        positions.fill(0);
        let inside =
            |part: &[(u32, u32)]| part.iter().take_while(|it| (it.0 as usize) < start + window).count();
        let counts: Vec<usize> = rest.iter().map(|part| inside(part)).collect();
        for (part, count) in rest.iter().zip(&counts) {
            part[..*count].iter().for_each(|(point, _)| positions[*point as usize - start + 1] += 1);
        }
        for index in 0..window {
            positions[index + 1] += positions[index];
        }
        for (part, count) in rest.iter_mut().zip(counts) {
            for (point, row) in &part[..count] {
                let position = &mut positions[*point as usize - start];
                order[done + *position as usize] = *row;
                *position += 1;
            }
            *part = &part[count..];
        }
        done += positions[window.saturating_sub(1)] as usize;
    }
    order
}

/// Minimum number of points in one window of the counting sort.
const WINDOW: usize = 1 << 15;

#[cfg(test)]
mod tests {
    use distlab_sim::Outcome;

    use super::*;
    use crate::consistency::history::{Builder, Kind, NULL};

    #[test]
    fn merge_keeps_the_order_across_windows() {
        let mut builder = Builder::default();
        let process = builder.process("a");
        let length = 3 * WINDOW as i64 / 4;
        for at in 0..length {
            builder.push(process, Kind::READ, NULL, NULL, NULL, Outcome::Ok, at, Some(at));
        }
        let history = builder.finish().unwrap();
        let point = |row: u32| 2 * history.invoked[row as usize] + 1;
        let part =
            |rest| (0..length as u32).filter(|row| row % 3 == rest).map(|row| (point(row), row)).collect();
        let whole: Vec<u32> = (0..length as u32).collect();
        assert_eq!(merge(&history, (0..3).map(part).collect()), whole);
    }
}
