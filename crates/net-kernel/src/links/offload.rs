//! Turns checksum offload off. Combined with VXLAN and NAT, some kernels and network cards compute wrong checksums, and
//! connections hang for a minute (kubernetes/kubernetes#88986, flannel-io/flannel#2152).

use crate::netlink::{Messages, NetlinkError, open_family};

const SET_FEATURES: [u8; 4] = [12, 1, 0, 0];
const DEVICE: u16 = 1;
const DEVICE_INDEX: u16 = 1;
const WANTED: u16 = 3;
const BITS: u16 = 3;
const BIT: u16 = 1;
const BIT_NAME: u16 = 2;

/// Turns off `tx-checksum-ip-generic` of a device.
pub(super) fn turn_off(device: u32) -> Result<(), NetlinkError> {
    let (mut socket, family) = open_family("ethtool")?;
    socket.execute(Messages::one(family, 0, &SET_FEATURES, |attributes| {
        attributes.nest(DEVICE, |device_of| device_of.number(DEVICE_INDEX, device));
        attributes.nest(WANTED, |wanted| {
            // A bit that is named without a value is turned off.
            wanted.nest(BITS, |bits| {
                bits.nest(BIT, |bit| bit.text(BIT_NAME, "tx-checksum-ip-generic"));
            });
        });
    }))
}
