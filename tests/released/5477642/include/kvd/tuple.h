// Tuple keys, in the encoding of FoundationDB's tuple layer. Packed tuples sort element by element,
// and a tuple is a prefix of the tuples that extend it. All functions are thread-safe.
//
//   auto key = kvd::tuple::Pack({"orders", "ann", 17});
//   auto orders = kvd::tuple::RangeOf({"orders", "ann"});
//   auto scanner = client->Scan({.start = orders->start, .end = orders->end});
#pragma once

#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"

namespace kvd::tuple {

// The deepest nesting that Pack and Unpack accept.
inline constexpr int kDepthMax = 100;

struct Element;
using Tuple = std::vector<Element>;

// Arbitrary bytes. An std::string is text, and must be valid UTF-8.
struct Bytes {
  std::string bytes;
  bool operator==(const Bytes&) const = default;
};

struct Nested {
  Tuple elements;
  bool operator==(const Nested& other) const;
};

// An integer of up to 255 bytes. Unpack returns it only for values that do not fit int64_t.
struct BigInteger {
  bool negative = false;
  std::string magnitude;  // big-endian
  bool operator==(const BigInteger&) const = default;
};

using Uuid = std::array<uint8_t, 16>;
using Versionstamp = std::array<uint8_t, 12>;

// The types are listed in their sort order; the two types of integers sort together.
using Variant = std::variant<std::nullptr_t, Bytes, std::string, Nested, int64_t, BigInteger, float,
                             double, bool, Uuid, Versionstamp>;

// Read it with std::get or std::get_if.
struct Element : Variant {
  using Variant::Variant;
  template <std::same_as<std::string_view> Text>
  Element(Text text) : Variant(std::string(text)) {}
  template <std::unsigned_integral Unsigned>
  requires(sizeof(Unsigned) == sizeof(uint64_t)) Element(Unsigned number)
      : Variant(OfUnsigned(number)) {}

 private:
  static Variant OfUnsigned(uint64_t number);
};

// INVALID_ARGUMENT for text that is not UTF-8, an integer that is too long, or too deep a nesting.
absl::StatusOr<std::string> Pack(const Tuple& tuple);
// INVALID_ARGUMENT, with the offset, if the bytes are not a packed tuple.
absl::StatusOr<Tuple> Unpack(std::string_view key);

// The keys [start, end) of all tuples that extend a tuple by at least one element.
struct Range {
  std::string start;
  std::string end;
};
absl::StatusOr<Range> RangeOf(const Tuple& prefix);

// One line for people, such as ("orders", 17, b"\x00", null).
std::string ToText(const Tuple& tuple);

}  // namespace kvd::tuple
