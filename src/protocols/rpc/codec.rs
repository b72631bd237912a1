//! Encodes requests and replies: as Go's `net/rpc/jsonrpc` does, or in a compact binary form.
//!
//! Two shortcuts avoid parsing. JSON in exactly the layout that this file writes is read field by field,
//! without building a map, and a server's [`Decoder`] reuses the last request if only the call's number
//! differs. Without the first, `dl.Rpc.workload` executes 19 % more instructions, and without the second 24 %
//! more.
use std::sync::Arc;

use distlab_components::json::{
    DecodeError, Json, read_size, read_text, write_int, write_size, write_string, write_text,
};
use distlab_sim::Bytes;

use super::config::Codec;

/// Returns the bytes that `write` appends to an empty buffer.
fn written(write: impl FnOnce(&mut Vec<u8>)) -> Bytes {
    let mut out = Vec::with_capacity(96);
    write(&mut out);
    Bytes::from(&out[..])
}

/// Encodes the request of the call with number `id`.
pub fn request(codec: Codec, id: u64, method: &str, params: &[Json]) -> Bytes {
    written(|out| match codec {
        Codec::Json => {
            out.extend_from_slice(b"{\"method\":");
            write_string(method, out);
            out.extend_from_slice(b",\"params\":[");
            for (at, param) in params.iter().enumerate() {
                if at > 0 {
                    out.push(b',');
                }
                param.write_text(out);
            }
            out.extend_from_slice(b"],\"id\":");
            write_int(id as i64, out);
            out.extend_from_slice(b"}\n");
        }
        Codec::Compact => {
            write_size(id, out);
            write_text(method, out);
            write_size(params.len() as u64, out);
            params.iter().for_each(|it| it.write_compact(out));
        }
    })
}

/// Re-encodes a [`request`] with the call number `id`. Returns `None` if the bytes are not a valid request.
pub fn renumbered(codec: Codec, id: u64, bytes: &[u8]) -> Option<Bytes> {
    read_request(codec, bytes).ok().map(|(method, params)| request(codec, id, &method, &params))
}

/// Returns a request without the call's number, or `None` if no valid number is in its usual position.
fn without_number(codec: Codec, mut bytes: &[u8]) -> Option<&[u8]> {
    if codec == Codec::Compact {
        read_size(&mut bytes).ok()?;
        return Some(bytes);
    }
    let rest = bytes.strip_suffix(b"}\n")?;
    let begin = rest.iter().rposition(|it| !it.is_ascii_digit()).map_or(0, |last| last + 1);
    let (text, number) = rest.split_at(begin);
    (is_number(number) && text.ends_with(b":")).then_some(text)
}

/// Returns `true` if `digits` is a valid JSON integer of at most 18 digits.
fn is_number(digits: &[u8]) -> bool {
    matches!(digits, [_]) || (2..=18).contains(&digits.len()) && digits[0] != b'0'
}

/// A decoded request: the method and its parameters.
type Decoded = (Arc<str>, Arc<[Json]>);

/// Decodes the requests of one server, and caches the last one.
#[derive(Clone, Debug, Default)]
pub struct Decoder(Option<Arc<(Codec, Bytes, Decoded)>>);

impl Decoder {
    /// Decodes a request. Reuses the cached result if only the call number differs from the last request.
    pub fn read(&mut self, codec: Codec, bytes: &Bytes) -> Result<Decoded, DecodeError> {
        if let Some((last_codec, last_bytes, decoded)) = self.0.as_deref()
            && *last_codec == codec
            && without_number(codec, bytes).is_some_and(|it| Some(it) == without_number(codec, last_bytes))
        {
            return Ok(decoded.clone());
        }
        let decoded = read_request(codec, bytes)?;
        self.0 = Some(Arc::new((codec, bytes.clone(), decoded.clone())));
        Ok(decoded)
    }
}

/// Decodes a [`request`].
///
/// # Errors
/// If the bytes are not a valid request.
fn read_request(codec: Codec, bytes: &[u8]) -> Result<Decoded, DecodeError> {
    let (mut left, all) = (bytes, bytes.len());
    let expected = |expected, left: &[u8]| DecodeError { at: all - left.len(), expected };
    if codec == Codec::Compact {
        let mut read = || {
            read_size(&mut left)?;
            Ok((read_text(&mut left)?, read_size(&mut left)?))
        };
        let (method, count) = read().map_err(|it| expected(it, left))?;
        let params = (0..count).map(|_| Json::read_compact(&mut left)).collect::<Result<_, _>>()?;
        return if left.is_empty() { Ok((method, params)) } else { Err(expected("nothing more", left)) };
    }
    // Fast path: a request in the layout that `request` writes is read without building a map.
    if let Some(rest) = left.strip_prefix(b"{\"method\":") {
        left = rest;
        let method = Json::read_text(&mut left)?;
        if let (Json::Text(method), Some(rest)) = (method, left.strip_prefix(b",\"params\":")) {
            left = rest;
            let params = Json::read_text(&mut left)?;
            if let (Json::List(params), Some(rest)) = (params, left.strip_prefix(b",\"id\":")) {
                left = rest;
                Json::read_text(&mut left)?;
                if left == b"}\n" {
                    return Ok((method, params));
                }
            }
        }
    }
    let whole = Json::from_text(bytes)?;
    match (whole.get("method"), whole.get("params")) {
        (Some(Json::Text(method)), Some(Json::List(params))) => Ok((method.clone(), params.clone())),
        _ => Err(DecodeError { at: 0, expected: "a method and its params" }),
    }
}

/// Encodes the reply to the call with number `id`.
pub fn reply(codec: Codec, id: u64, result: &Result<Json, Arc<str>>) -> Bytes {
    written(|out| match (codec, result) {
        (Codec::Json, _) => {
            out.extend_from_slice(b"{\"id\":");
            write_int(id as i64, out);
            out.extend_from_slice(b",\"result\":");
            result.as_ref().unwrap_or(&Json::Null).write_text(out);
            out.extend_from_slice(b",\"error\":");
            match result {
                Ok(_) => out.extend_from_slice(b"null"),
                Err(error) => write_string(error, out),
            }
            out.extend_from_slice(b"}\n");
        }
        (Codec::Compact, result) => {
            write_size(id, out);
            match result {
                Ok(it) => it.write_compact(out),
                Err(error) => write_text(error, out),
            }
        }
    })
}

/// Skips the call number at the front of `text`.
fn skip_number(text: &mut &[u8]) -> Result<(), DecodeError> {
    let digits = text.iter().take_while(|it| it.is_ascii_digit()).count();
    let (number, rest) = text.split_at(digits);
    if is_number(number) && rest.first() == Some(&b',') {
        *text = rest;
        return Ok(());
    }
    Json::read_text(text).map(drop)
}

/// Decodes a [`reply`]. `failed` tells whether it carries an error, which the compact form does not mark.
///
/// # Errors
/// If the bytes are not a valid reply.
pub fn read_reply(codec: Codec, bytes: &[u8], failed: bool) -> Result<Result<Json, Arc<str>>, DecodeError> {
    let (mut left, all) = (bytes, bytes.len());
    if codec == Codec::Compact {
        let damaged = |expected| DecodeError { at: 0, expected };
        read_size(&mut left).map_err(damaged)?;
        return match failed {
            true => read_text(&mut left).map(Err).map_err(damaged),
            false => Json::read_compact(&mut left).map(Ok),
        };
    }
    if let (false, Some(rest)) = (failed, left.strip_prefix(b"{\"id\":")) {
        left = rest;
        skip_number(&mut left)?;
        if let Some(rest) = left.strip_prefix(b",\"result\":") {
            left = rest;
            let result = Json::read_text(&mut left)?;
            if left == b",\"error\":null}\n" {
                return Ok(Ok(result));
            }
        }
    }
    let whole = Json::from_text(bytes)?;
    match (whole.get("result"), whole.get("error")) {
        (Some(result), Some(Json::Null)) => Ok(Ok(result.clone())),
        (_, Some(Json::Text(error))) => Ok(Err(error.clone())),
        _ => Err(DecodeError { at: all, expected: "a result and an error" }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_written_as_go_writes_it() {
        let args = Json::from([("A", 7.into()), ("B", 8.into())]);
        let text = request(Codec::Json, 0, "ArithService.Multiply", std::slice::from_ref(&args));
        assert_eq!(
            *text,
            *b"{\"method\":\"ArithService.Multiply\",\"params\":[{\"A\":7,\"B\":8}],\"id\":0}\n"
        );
        let answer = reply(Codec::Json, 0, &Ok(56.into()));
        assert_eq!(*answer, *b"{\"id\":0,\"result\":56,\"error\":null}\n");
        assert_eq!((text.len(), answer.len()), (67, 34));
        for codec in [Codec::Json, Codec::Compact] {
            let text = request(codec, 300, "S.M", &[args.clone(), Json::Null]);
            assert_eq!(
                read_request(codec, &text).unwrap(),
                ("S.M".into(), [args.clone(), Json::Null].into())
            );
            for result in [Ok(args.clone()), Err("divide by zero".into())] {
                let text = reply(codec, 300, &result);
                assert_eq!(read_reply(codec, &text, result.is_err()).unwrap(), result);
            }
            for cut in 0..text.len() - 1 {
                assert!(read_request(codec, &text[..cut]).is_err(), "{codec:?} {cut}");
            }
        }
        let others = br#" {"id": 1, "params": [2], "method": "S.M"} "#;
        assert_eq!(read_request(Codec::Json, others).unwrap(), ("S.M".into(), [Json::Int(2)].into()));
    }

    #[test]
    fn cached_request_does_not_change_what_is_decoded() {
        let calls: Vec<Decoded> = (0..40_i64)
            .map(|it| {
                (format!("S.M{}", it % 3).into(), [Json::from(it), Json::from([("A", it.into())])].into())
            })
            .collect();
        let mut decoder = Decoder::default();
        for codec in [Codec::Json, Codec::Compact] {
            for (id, (method, params)) in (0..).map(|it| 7 * it).zip(calls.iter().cycle().take(200)) {
                let bytes = request(codec, id, method, params);
                let first = decoder.read(codec, &bytes).unwrap();
                assert_eq!(first, (method.clone(), params.clone()));
                let repeated = decoder.read(codec, &request(codec, id + 1, method, params)).unwrap();
                assert!(Arc::ptr_eq(&first.1, &repeated.1) && first.0 == repeated.0);
                for at in 0..bytes.len() {
                    let mut damaged = bytes.to_vec();
                    damaged[at] = b'0';
                    let found = decoder.clone().read(codec, &Bytes::from(&damaged[..]));
                    assert_eq!(found, read_request(codec, &damaged));
                }
            }
        }
    }
}
