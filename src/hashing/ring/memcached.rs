//! The server labels that libmemcached hashes to position servers on its ring.
use std::borrow::Cow;

/// The default memcached port, which is omitted from labels.
const STANDARD_PORT: u16 = 11211;

/// Returns the label that libmemcached hashes for a server given as `host`, `host:port` or a socket path.
///
/// A name with several colons is an IPv6 address without a port. An address in brackets may have a port, and
/// keeps its brackets.
///
/// ```
/// use distlab_hashing::ring::memcached::label;
/// assert_eq!(label("10.0.0.1:11211"), "10.0.0.1");
/// assert_eq!(label("10.0.0.1:11212"), "10.0.0.1:11212");
/// assert_eq!(label("/run/memcached.sock"), "/run/memcached.sock:0");
/// ```
pub fn label(name: &str) -> Cow<'_, str> {
    if name.starts_with('/') {
        return format!("{name}:0").into();
    }
    let Some((host, port)) = name.rsplit_once(':') else { return name.into() };
    let is_host = !host.is_empty() && (!host.contains(':') || host.starts_with('[') && host.ends_with(']'));
    let digits = port.bytes().all(|it| it.is_ascii_digit());
    match port.parse::<u16>().ok().filter(|_| is_host && digits) {
        Some(0 | STANDARD_PORT) => host.into(),
        Some(port) => format!("{host}:{port}").into(),
        None => name.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_match_libmemcached() {
        for (name, expected) in [
            ("localhost", "localhost"),
            ("localhost:0", "localhost"),
            ("localhost:011211", "localhost"),
            ("localhost:00080", "localhost:80"),
            ("::1", "::1"),
            ("fe80::11211", "fe80::11211"),
            ("[::1]:11211", "[::1]"),
            ("[::1]:80", "[::1]:80"),
            ("cache:one", "cache:one"),
            ("cache:+80", "cache:+80"),
            ("cache:99999", "cache:99999"),
            (":11211", ":11211"),
            ("", ""),
        ] {
            assert_eq!(label(name), expected, "{name}");
        }
    }
}
