//! Names in messages: labels behind their length, or a pointer to an earlier name.

const LABEL_MAX: usize = 63;
/// With the lengths.
const NAME_MAX: usize = 255;
const POINTER: u8 = 0xc0;

/// Where a name ends.
pub(super) fn end(message: &[u8], at: usize) -> Option<usize> {
    let last = end_of_labels(message, at)?;
    let end = if message[last] == 0 { last + 1 } else { last + 2 };
    (end <= message.len()).then_some(end)
}

/// Where a name without a pointer ends.
pub(super) fn end_of_plain(message: &[u8], at: usize) -> Option<usize> {
    let end = end_of_labels(message, at).filter(|last| message[*last] == 0)? + 1;
    (end - at <= NAME_MAX).then_some(end)
}

/// The place of the byte behind the last label: the end of the name, or a pointer.
fn end_of_labels(message: &[u8], mut at: usize) -> Option<usize> {
    loop {
        match *message.get(at)? {
            0 | POINTER.. => return Some(at),
            length if usize::from(length) <= LABEL_MAX => at += 1 + usize::from(length),
            _ => return None,
        }
    }
}

/// A name as text, without a final dot. Bytes that no host name has become `?`.
pub(crate) fn read(message: &[u8], mut at: usize) -> Option<String> {
    let mut text = String::new();
    let mut earliest = at;
    loop {
        let length = *message.get(at)?;
        if length == 0 {
            return Some(text);
        }
        if length >= POINTER {
            let target = usize::from(super::number(message, at)? & 0x3fff);
            // Only to earlier names: no circle has an end.
            if target >= earliest {
                return None;
            }
            (at, earliest) = (target, target);
            continue;
        }
        let label = message.get(at + 1..at + 1 + usize::from(length))?;
        if label.len() > LABEL_MAX || text.len() + label.len() > NAME_MAX {
            return None;
        }
        if !text.is_empty() {
            text.push('.');
        }
        text.extend(label.iter().map(|byte| match byte {
            b'.' => '?',
            byte if byte.is_ascii_graphic() => char::from(*byte),
            _ => '?',
        }));
        at += 1 + label.len();
    }
}

/// Appends a name; `None` where it is too long for DNS.
pub(crate) fn write(out: &mut Vec<u8>, name: &str) -> Option<()> {
    if name.len() + 2 > NAME_MAX {
        return None;
    }
    for label in name.split('.').filter(|label| !label.is_empty()) {
        let length = u8::try_from(label.len())
            .ok()
            .filter(|_| label.len() <= LABEL_MAX)?;
        out.push(length);
        out.extend_from_slice(label.as_bytes());
    }
    out.push(0);
    Some(())
}
