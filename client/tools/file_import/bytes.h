// Streams of bytes, and the layers that unpack and decode them. Each is used by one thread.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace kvd::files {

// Appends at least one byte, or none at the end of the stream.
using ReadBytes = std::function<absl::Status(std::string* out)>;

// A stream whose next bytes can be looked at.
class Bytes {
 public:
  explicit Bytes(ReadBytes read) : read_(std::move(read)) {}

  // At least `wanted` bytes, or all that come before the end or an error. Valid until the next
  // Peek.
  std::string_view Peek(size_t wanted);
  void Skip(size_t bytes) { taken_ += bytes; }
  const absl::Status& status() const { return status_; }

 private:
  ReadBytes read_;
  std::string buffer_;
  size_t taken_ = 0;
  bool ended_ = false;
  absl::Status status_;
};

// gzip, zstd or xz, by the first bytes; empty: none of them.
std::string CompressionOf(std::string_view head);
// Requires: `packed` has one of these. Damage, or an early end, is INVALID_ARGUMENT.
Bytes Unpack(Bytes packed);

// iconv's name of the likeliest encoding; empty: the bytes are no text.
std::string GuessEncoding(std::string_view head);
// A few words of a UTF-8 text, each with another non-ASCII character; empty: it has none.
std::string NonAsciiSample(std::string_view text);
// As UTF-8, without a byte-order mark. UTF-8 passes unchecked.
Bytes Decode(Bytes text, const std::string& encoding);

}  // namespace kvd::files
