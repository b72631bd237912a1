//! Comparison and hashing by a key, for types whose fields are not all part of their value.

/// Implements the listed traits for a type by forwarding them to a key, as `sort_by_key` does. `Eq` includes
/// `PartialEq`, and `Ord` includes `PartialOrd`.
///
/// ```text
/// impl_by_key!([Eq, Ord, Hash], Ring, |ring| &ring.plan);
/// ```
#[doc(hidden)]
#[macro_export]
macro_rules! impl_by_key {
    ([$($Trait:ident),+], $Type:ty, |$value:pat_param| $key:expr) => {
        $($crate::impl_by_key!(@$Trait $Type, $value, $key);)+
    };
    (@PartialEq $Type:ty, $value:pat, $key:expr) => {
        impl PartialEq for $Type {
            fn eq(&self, other: &Self) -> bool {
                PartialEq::eq(&{ let $value = self; $key }, &{ let $value = other; $key })
            }
        }
    };
    (@Eq $Type:ty, $value:pat, $key:expr) => {
        $crate::impl_by_key!(@PartialEq $Type, $value, $key);
        impl Eq for $Type {}
    };
    (@Ord $Type:ty, $value:pat, $key:expr) => {
        impl PartialOrd for $Type {
            fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
                Some(self.cmp(other))
            }
        }
        impl Ord for $Type {
            fn cmp(&self, other: &Self) -> std::cmp::Ordering {
                Ord::cmp(&{ let $value = self; $key }, &{ let $value = other; $key })
            }
        }
    };
    (@Hash $Type:ty, $value:pat, $key:expr) => {
        impl std::hash::Hash for $Type {
            fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
                let $value = self;
                std::hash::Hash::hash(&$key, state);
            }
        }
    };
}
