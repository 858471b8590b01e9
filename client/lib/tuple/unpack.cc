#include <bit>

#include "absl/strings/str_cat.h"
#include "client/lib/tuple/type_codes.h"
#include "kvd/tuple.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::tuple {
namespace {

// After an error, all further bytes read as kNull, which terminates every loop.
class Unpacker {
 public:
  explicit Unpacker(std::string_view key) : key_(key) {}

  absl::StatusOr<Tuple> Run() {
    Tuple tuple;
    while (offset_ < key_.size()) ReadElement(ReadByte(), /*depth=*/0, &tuple.emplace_back());
    if (!status_.ok()) return status_;
    return tuple;
  }

 private:
  void Fail(const std::string& reason) {
    if (!status_.ok()) return;
    status_ = absl::InvalidArgumentError(absl::StrCat(
        Printable(key_), " is not a valid tuple: ", reason, " before offset ", offset_));
    offset_ = key_.size();
  }

  uint8_t ReadByte() {
    if (offset_ < key_.size()) return static_cast<uint8_t>(key_[offset_++]);
    Fail("incomplete element");
    return kNull;
  }

  // Consumes the escape, if `byte` is an escaped kNull.
  bool IsTerminator(uint8_t byte) {
    if (byte != kNull) return false;
    if (offset_ == key_.size() || static_cast<uint8_t>(key_[offset_]) != kEscape) return true;
    ++offset_;
    return false;
  }

  void ReadElement(uint8_t code, int depth, Variant* element) {
    if (code >= kLongNegative && code <= kLongPositive) return ReadInteger(code, element);
    switch (code) {
      case kNull: *element = nullptr; break;
      case kBytes: *element = Bytes{ReadString()}; break;
      case kText:
        if (!IsUtf8(element->emplace<std::string>(ReadString()))) Fail("invalid UTF-8");
        break;
      case kNested: *element = ReadNested(depth + 1); break;
      case kFloat: *element = std::bit_cast<float>(ReadFloat<uint32_t>()); break;
      case kDouble: *element = std::bit_cast<double>(ReadFloat<uint64_t>()); break;
      case kFalse:
      case kTrue: *element = code == kTrue; break;
      case kUuid: *element = ReadArray<Uuid>(); break;
      case kVersionstamp: *element = ReadArray<Versionstamp>(); break;
      default: Fail(absl::StrCat("unknown type code 0x", absl::Hex(code, absl::kZeroPad2)));
    }
  }

  std::string ReadString() {
    std::string bytes;
    for (uint8_t byte = ReadByte(); !IsTerminator(byte); byte = ReadByte())
      bytes.push_back(static_cast<char>(byte));
    return bytes;
  }

  Nested ReadNested(int depth) {
    if (depth > kDepthMax) Fail(absl::StrCat("more than ", kDepthMax, " levels of nesting"));
    Nested nested;
    for (uint8_t code = ReadByte(); !IsTerminator(code); code = ReadByte())
      ReadElement(code, depth, &nested.elements.emplace_back());
    return nested;
  }

  // Accepts encodings that are longer than necessary, as some of FoundationDB's bindings write
  // them.
  void ReadInteger(uint8_t code, Variant* element) {
    BigInteger number{code < kZero, ""};
    int mask = number.negative ? 0xff : 0;
    int length =
        code == kLongNegative || code == kLongPositive ? ReadByte() ^ mask : std::abs(code - kZero);
    uint64_t low = 0;
    for (int i = 0; i < length; ++i) {
      auto byte = static_cast<uint8_t>(ReadByte() ^ mask);
      low = low << 8 | byte;
      if (byte != 0 || !number.magnitude.empty())
        number.magnitude.push_back(static_cast<char>(byte));
    }
    if (number.magnitude.size() > sizeof low ||
        low > uint64_t{INT64_MAX} + (number.negative ? 1 : 0)) {
      *element = std::move(number);
    } else {
      *element = static_cast<int64_t>(number.negative ? 0 - low : low);
    }
  }

  template <class Bits>
  Bits ReadFloat() {
    constexpr Bits kSign = ~(~Bits{0} >> 1);
    Bits bits = 0;
    for (size_t i = 0; i < sizeof bits; ++i) bits = bits << 8 | ReadByte();
    return (bits & kSign) != 0 ? bits ^ kSign : ~bits;
  }

  template <class Array>
  Array ReadArray() {
    Array bytes;
    for (uint8_t& byte : bytes) byte = ReadByte();
    return bytes;
  }

  const std::string_view key_;
  size_t offset_ = 0;
  absl::Status status_;
};

}  // namespace

absl::StatusOr<Tuple> Unpack(std::string_view key) { return Unpacker(key).Run(); }

}  // namespace kvd::tuple
