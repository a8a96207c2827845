//! Parses the attributes of netlink messages.

/// An attribute: its kind and its value.
pub(crate) type Attribute<'a> = (u16, &'a [u8]);

/// Attributes, one after the other.
pub(crate) fn attributes(bytes: &[u8]) -> impl Iterator<Item = Attribute<'_>> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        let [length, kind] =
            [rest.get(..2)?, rest.get(2..4)?].map(|two| u16::from_ne_bytes([two[0], two[1]]));
        let value = rest.get(4..usize::from(length))?;
        rest = rest
            .get(usize::from(length).next_multiple_of(4)..)
            .unwrap_or_default();
        // The highest two bits are flags for the value's encoding.
        Some((kind & 0x3fff, value))
    })
}

/// The value of an attribute.
pub(crate) fn find(bytes: &[u8], kind: u16) -> Option<&[u8]> {
    attributes(bytes).find_map(|(found, value)| (found == kind).then_some(value))
}

/// A number in the machine's own order of bytes.
pub(crate) fn u32_of(value: &[u8]) -> Option<u32> {
    value.first_chunk().copied().map(u32::from_ne_bytes)
}

/// A text up to its null byte.
pub(crate) fn text(value: &[u8]) -> String {
    let end = value.iter().position(|byte| *byte == 0).unwrap_or(value.len());
    String::from_utf8_lossy(&value[..end]).into_owned()
}
