//! The part of D-Bus' wire format that an inhibitor needs: method calls with strings, and the headers of replies and signals.

/// The bytes from which a message's length is known.
const FIXED_BYTES: usize = 16;

const METHOD_CALL: u8 = 1;
const SIGNAL: u8 = 4;

const PATH: u8 = 1;
const INTERFACE: u8 = 2;
const MEMBER: u8 = 3;
const ERROR_NAME: u8 = 4;
const REPLY_SERIAL: u8 = 5;
const DESTINATION: u8 = 6;
const SIGNATURE: u8 = 8;

/// The recipient of a method call.
pub(super) struct Peer {
    pub(super) name: &'static str,
    pub(super) path: &'static str,
    pub(super) interface: &'static str,
}

/// A received message.
#[derive(Debug, Default)]
pub(super) struct Message {
    /// True for a signal that has passed a match rule. Any user can send one that names its destination.
    pub(super) is_broadcast: bool,
    pub(super) reply_to: Option<u32>,
    pub(super) error: Option<String>,
    /// The first four bytes of the body, such as a boolean.
    pub(super) first_word: Option<u32>,
}

/// Encodes a method call.
pub(super) fn method_call(serial: u32, peer: &Peer, member: &str, args: &[&str]) -> Vec<u8> {
    let mut body = Vec::new();
    for arg in args {
        put_string(&mut body, arg);
    }
    let mut fields = Vec::new();
    for (code, kind, value) in [
        (PATH, b'o', peer.path),
        (INTERFACE, b's', peer.interface),
        (MEMBER, b's', member),
        (DESTINATION, b's', peer.name),
    ] {
        fields.extend([code, 1, kind, 0]);
        put_string(&mut fields, value);
        pad(&mut fields, 8);
    }
    fields.extend([SIGNATURE, 1, b'g', 0, args.len() as u8]);
    fields.extend(args.iter().map(|_| b's').chain([0]));
    let mut message = vec![b'l', METHOD_CALL, 0, 1];
    for number in [body.len() as u32, serial, fields.len() as u32] {
        message.extend(number.to_le_bytes());
    }
    message.extend(fields);
    pad(&mut message, 8);
    message.extend(body);
    message
}

/// The length of the message that begins with these bytes; `None` if they are too few to tell.
pub(super) fn length(bytes: &[u8]) -> Option<usize> {
    Some(header_end(bytes)?.next_multiple_of(8) + word(bytes, 4)? as usize)
}

/// Decodes a whole message; `None` if its header has a field of an unknown type.
pub(super) fn decode(bytes: &[u8]) -> Option<Message> {
    let end = header_end(bytes)?;
    let mut message = Message {
        is_broadcast: bytes[1] == SIGNAL,
        first_word: word(bytes, end.next_multiple_of(8)),
        ..Message::default()
    };
    let mut field = FIXED_BYTES;
    while field < end {
        let value = field + 4;
        let value_end = match bytes.get(field + 2)? {
            b'u' => value + 4,
            b's' | b'o' => value + 4 + word(bytes, value)? as usize + 1,
            b'g' => value + 1 + usize::from(*bytes.get(value)?) + 1,
            _ => return None,
        };
        match bytes[field] {
            DESTINATION => message.is_broadcast = false,
            REPLY_SERIAL => message.reply_to = word(bytes, value),
            ERROR_NAME => {
                let name = bytes.get(value + 4..value_end - 1)?;
                message.error = Some(String::from_utf8_lossy(name).into_owned());
            }
            _ => {}
        }
        field = value_end.next_multiple_of(8);
    }
    Some(message)
}

fn header_end(bytes: &[u8]) -> Option<usize> {
    Some(FIXED_BYTES + word(bytes, 12)? as usize)
}

/// A number in the byte order that the message states.
fn word(message: &[u8], offset: usize) -> Option<u32> {
    let bytes = *message.get(offset..)?.first_chunk::<4>()?;
    Some(match message[0] {
        b'B' => u32::from_be_bytes(bytes),
        _ => u32::from_le_bytes(bytes),
    })
}

fn put_string(out: &mut Vec<u8>, text: &str) {
    pad(out, 4);
    out.extend((text.len() as u32).to_le_bytes());
    out.extend(text.bytes().chain([0]));
}

fn pad(out: &mut Vec<u8>, alignment: usize) {
    out.resize(out.len().next_multiple_of(alignment), 0);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Recorded from dbus-daemon, for `dbus-send --type=signal /a a.b.P boolean:true`.
    const BROADCAST: &[u8] = b"l\x04\x01\x01\x04\0\0\0\x02\0\0\0E\0\0\0\x01\x01o\0\x02\0\0\0/a\0\0\0\0\0\0\x02\x01s\0\x03\0\0\0a.b\0\0\0\0\0\x03\x01s\0\x01\0\0\0P\0\0\0\0\0\0\0\x08\x01g\0\x01b\0\0\x07\x01s\0\x04\0\0\0:1.1\0\0\0\0\x01\0\0\0";

    /// The same with `--dest`.
    const ADDRESSED: &[u8] = b"l\x04\x01\x01\x04\0\0\0\x02\0\0\0U\0\0\0\x01\x01o\0\x02\0\0\0/a\0\0\0\0\0\0\x02\x01s\0\x03\0\0\0a.b\0\0\0\0\0\x03\x01s\0\x01\0\0\0P\0\0\0\0\0\0\0\x06\x01s\0\x04\0\0\0:1.0\0\0\0\0\x08\x01g\0\x01b\0\0\x07\x01s\0\x04\0\0\0:1.2\0\0\0\0\x01\0\0\0";

    #[test]
    fn only_a_signal_without_a_destination_is_a_broadcast() {
        for (bytes, is_broadcast) in [(BROADCAST, true), (ADDRESSED, false)] {
            assert_eq!(length(&bytes[..FIXED_BYTES]), Some(bytes.len()));
            let message = decode(bytes).unwrap();
            assert_eq!(
                (message.is_broadcast, message.first_word),
                (is_broadcast, Some(1))
            );
        }
    }

    #[test]
    fn a_truncated_message_has_no_argument() {
        for end in 0..BROADCAST.len() {
            assert_eq!(
                decode(&BROADCAST[..end]).and_then(|message| message.first_word),
                None
            );
        }
    }
}
