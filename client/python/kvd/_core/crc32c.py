"""CRC-32C, which the standard library lacks. A loop over bytes would dominate the cost of a
request, so longer inputs are processed as big integers."""

POLYNOMIAL = 0x82F63B78
SHORT_BYTES = 48
FOLDED_BYTES = 512


def _table_entry(value: int) -> int:
    for _ in range(8):
        value = value >> 1 ^ (POLYNOMIAL if value & 1 else 0)
    return value


TABLE = [_table_entry(byte) for byte in range(256)]


def _parity_masks() -> list[int]:
    """A CRC is linear: each of its bits is the parity of the message under one mask."""
    effects = [TABLE[1 << bit] for bit in range(8)]
    while len(effects) < 8 * FOLDED_BYTES:
        effects.append(effects[-8] >> 8 ^ TABLE[effects[-8] & 255])
    matrix = "".join(f"{effect:032b}" for effect in reversed(effects))
    return [int(matrix[bit::32], 2) for bit in range(32)]


MASKS = _parity_masks()


def _fold(message: int) -> int:
    """Shortens a message without changing its CRC. The polynomial divides
    x^209 + x^144 + x^54 + x^39 + x^14 + 1, and thus its powers of two, which shift whole bytes."""
    while (bits := message.bit_length()) > 8 * FOLDED_BYTES:
        scale = 1 << (bits // 240).bit_length() - 1
        high = message >> 209 * scale
        message = (high ^ high << 14 * scale ^ high << 39 * scale ^ high << 54 * scale
                   ^ high << 144 * scale ^ message & (1 << 209 * scale) - 1)
    return message


def crc32c(data: bytes) -> int:
    if len(data) < SHORT_BYTES:
        crc = 0xFFFFFFFF
        for byte in data:
            crc = crc >> 8 ^ TABLE[crc & 255 ^ byte]
    else:
        message = _fold(int.from_bytes(data, "big") ^ 0xFFFFFFFF << 8 * (len(data) - 4))
        crc = 0
        for mask in MASKS:
            crc += crc + ((message & mask).bit_count() & 1)
    return crc ^ 0xFFFFFFFF
