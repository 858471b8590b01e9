#include <algorithm>
#include <bit>

#include "absl/strings/str_cat.h"
#include "client/lib/tuple/type_codes.h"
#include "kvd/tuple.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::tuple {
namespace {

template <class Bits>
std::string BigEndian(Bits bits) {
  std::string bytes(sizeof bits, '\0');
  for (auto byte = bytes.rbegin(); byte != bytes.rend(); ++byte, bits >>= 8)
    *byte = static_cast<char>(bits);
  return bytes;
}

// A visitor of elements.
class Packer {
 public:
  absl::StatusOr<std::string> Run(const Tuple& tuple) {
    AddAll(tuple);
    if (!status_.ok()) return status_;
    return std::move(key_);
  }

  void operator()(std::nullptr_t) {
    Add(kNull);
    if (depth_ > 0) Add(kEscape);
  }
  void operator()(const Bytes& value) { AddString(kBytes, value.bytes); }
  void operator()(const std::string& text) {
    if (!IsUtf8(text))
      Fail(absl::StrCat("the text ", Printable(text), " is not valid UTF-8; use tuple::Bytes"));
    AddString(kText, text);
  }
  void operator()(const Nested& nested) {
    if (depth_ == kDepthMax)
      return Fail(absl::StrCat("the nesting exceeds ", kDepthMax, " levels"));
    Add(kNested);
    ++depth_;
    AddAll(nested.elements);
    --depth_;
    Add(kNull);
  }
  void operator()(int64_t number) {
    auto bits = static_cast<uint64_t>(number);
    AddInteger(number < 0, BigEndian(number < 0 ? 0 - bits : bits));
  }
  void operator()(const BigInteger& number) { AddInteger(number.negative, number.magnitude); }
  void operator()(float number) { AddFloat(kFloat, std::bit_cast<uint32_t>(number)); }
  void operator()(double number) { AddFloat(kDouble, std::bit_cast<uint64_t>(number)); }
  void operator()(bool value) { Add(value ? kTrue : kFalse); }
  void operator()(const Uuid& uuid) {
    Add(kUuid);
    key_.append(uuid.begin(), uuid.end());
  }
  void operator()(const Versionstamp& stamp) {
    Add(kVersionstamp);
    key_.append(stamp.begin(), stamp.end());
  }

 private:
  void Add(int byte) { key_.push_back(static_cast<char>(byte)); }
  void Fail(const std::string& reason) {
    status_.Update(absl::InvalidArgumentError("cannot pack the tuple: " + reason));
  }

  void AddAll(const Tuple& tuple) {
    for (const Variant& element : tuple) std::visit(*this, element);
  }

  void AddString(TypeCode code, std::string_view bytes) {
    Add(code);
    for (char byte : bytes) {
      key_.push_back(byte);
      if (byte == '\0') Add(kEscape);
    }
    Add(kNull);
  }

  void AddInteger(bool negative, std::string_view magnitude) {
    magnitude.remove_prefix(std::min(magnitude.find_first_not_of('\0'), magnitude.size()));
    if (magnitude.size() > UINT8_MAX)
      return Fail(
          absl::StrCat("an integer has ", magnitude.size(), " bytes, the limit is ", UINT8_MAX));
    auto length = static_cast<int>(magnitude.size());
    int mask = negative ? 0xff : 0;
    if (magnitude.size() <= sizeof(uint64_t)) {
      Add(kZero + (negative ? -length : length));
    } else {
      Add(negative ? kLongNegative : kLongPositive);
      Add(length ^ mask);
    }
    for (char byte : magnitude) Add(byte ^ mask);
  }

  template <class Bits>
  void AddFloat(TypeCode code, Bits bits) {
    constexpr Bits kSign = ~(~Bits{0} >> 1);
    Add(code);
    key_ += BigEndian<Bits>((bits & kSign) != 0 ? ~bits : bits ^ kSign);
  }

  std::string key_;
  int depth_ = 0;
  absl::Status status_;
};

}  // namespace

bool Nested::operator==(const Nested& other) const { return elements == other.elements; }

Variant Element::OfUnsigned(uint64_t number) {
  if (number <= INT64_MAX) return static_cast<int64_t>(number);
  return BigInteger{false, BigEndian(number)};
}

absl::StatusOr<std::string> Pack(const Tuple& tuple) { return Packer().Run(tuple); }

absl::StatusOr<Range> RangeOf(const Tuple& prefix) {
  auto key = Pack(prefix);
  if (!key.ok()) return key.status();
  return Range{*key + '\0', *key + '\xff'};
}

}  // namespace kvd::tuple
