//! Double-ended iterators over sorted maps and sets.
use super::runs::{IntoItems, Items, ItemsMut};

/// Iterates over a range of a chunked list: the end of one chunk (run), some whole chunks, and the start of
/// another. Equivalent to `flatten`, but compiles to less code.
#[derive(Clone, Debug)]
pub(super) struct Flat<I, R> {
    front: I,
    middle: R,
    back: I,
}

impl<I, R> Flat<I, R> {
    pub fn new(front: I, middle: R, back: I) -> Self {
        Self { front, middle, back }
    }
}

impl<I, R> Flat<I, R>
where
    I: DoubleEndedIterator + ExactSizeIterator,
    R: DoubleEndedIterator<Item: IntoIterator<IntoIter = I>> + ExactSizeIterator,
{
    fn next(&mut self) -> Option<I::Item> {
        if self.front.len() == 0 {
            let Some(run) = self.middle.next() else { return self.back.next() };
            self.front = run.into_iter();
        }
        self.front.next()
    }

    fn next_back(&mut self) -> Option<I::Item> {
        if self.back.len() == 0 {
            let Some(run) = self.middle.next_back() else { return self.front.next_back() };
            self.back = run.into_iter();
        }
        self.back.next_back()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let known = self.front.len() + self.back.len();
        (known, (self.middle.len() == 0).then_some(known))
    }
}

macro_rules! iterator {
    ($(#[$meta:meta])* $Name:ident[$($generics:tt)*]($inner:ty) -> $Item:ty, $project:expr) => {
        $(#[$meta])*
        pub struct $Name<$($generics)*>(pub(super) $inner);

        impl<$($generics)*> Iterator for $Name<$($generics)*> {
            type Item = $Item;
            fn next(&mut self) -> Option<$Item> {
                self.0.next().map($project)
            }
            fn size_hint(&self) -> (usize, Option<usize>) {
                self.0.size_hint()
            }
            fn last(mut self) -> Option<$Item> {
                self.next_back()
            }
        }

        impl<$($generics)*> DoubleEndedIterator for $Name<$($generics)*> {
            fn next_back(&mut self) -> Option<$Item> {
                self.0.next_back().map($project)
            }
        }
    };
}

iterator! {
    /// An iterator over the entries of a map.
    Iter['a, K, V](Items<'a, (K, V)>) -> (&'a K, &'a V), |it| (&it.0, &it.1)
}
iterator! {
    /// An iterator over the keys of a map or the items of a set.
    Keys['a, K, V](Items<'a, (K, V)>) -> &'a K, |it| &it.0
}
iterator! {
    /// An iterator over the entries of a map, with mutable references to the values.
    IterMut['a, K, V](ItemsMut<'a, (K, V)>) -> (&'a K, &'a mut V), |it| (&it.0, &mut it.1)
}
iterator! {
    /// An owning iterator over the entries of a map.
    IntoIter[K, V](IntoItems<(K, V)>) -> (K, V), |it| it
}

impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<K, V> Clone for Keys<'_, K, V> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}
