//! CRC-16/XMODEM: the hash slots of Redis Cluster, and the checksum of an NKey.

pub(crate) fn crc16(bytes: &[u8]) -> u16 {
    bytes.iter().fold(0, |crc, byte| {
        (0..8).fold(crc ^ (u16::from(*byte) << 8), |crc: u16, _| (crc << 1) ^ ((crc >> 15) * 0x1021))
    })
}
