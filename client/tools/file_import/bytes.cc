#include "client/tools/file_import/bytes.h"

#include <iconv.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::files {
namespace {

absl::Status Convert(iconv_t converter, const std::string& encoding, Bytes* in, std::string* out) {
  constexpr size_t kSequenceBytesMax = 16;
  // Input may yield no output, as an escape sequence does; an empty result would end the stream.
  for (size_t before = out->size(); out->size() == before;) {
    std::string_view next = in->Peek(kSequenceBytesMax);
    size_t left = next.size(), room = 4 * (next.size() + kSequenceBytesMax);
    out->resize(before + room);
    char* from = const_cast<char*>(next.data());
    char* to = out->data() + before;
    // Null input flushes a last letter that the converter holds back for a combining mark.
    iconv(converter, next.empty() ? nullptr : &from, &left, &to, &room);
    out->resize(out->size() - room);
    in->Skip(next.size() - left);
    if (out->size() > before || left < next.size()) continue;
    if (next.empty() || !in->status().ok()) return in->status();
    return absl::InvalidArgumentError(absl::StrCat(
        "the bytes ", Printable(next, 4), " are not valid ", encoding, ": see --encoding"));
  }
  return absl::OkStatus();
}

}  // namespace

std::string_view Bytes::Peek(size_t wanted) {
  while (buffer_.size() - taken_ < wanted && !ended_) {
    buffer_.erase(0, std::exchange(taken_, 0));
    size_t before = buffer_.size();
    status_ = read_(&buffer_);
    ended_ = !status_.ok() || buffer_.size() == before;
  }
  return std::string_view(buffer_).substr(taken_);
}

std::string GuessEncoding(std::string_view head) {
  if (head.starts_with(std::string_view("\xff\xfe\0\0", 4))) return "UTF-32LE";
  if (head.starts_with(std::string_view("\0\0\xfe\xff", 4))) return "UTF-32BE";
  if (head.starts_with("\xff\xfe")) return "UTF-16LE";
  if (head.starts_with("\xfe\xff")) return "UTF-16BE";
  if (head.starts_with("\xef\xbb\xbf")) return "UTF-8";
  std::array<size_t, 2> zeros{};  // at even and at odd positions
  size_t controls = 0, valid = 0, invalid = 0;
  for (size_t at = 0; at < head.size();) {
    if (head[at] == '\0') ++zeros[at % 2];
    if (static_cast<unsigned char>(head[at]) < '\a') ++controls;
    size_t size = Utf8CharacterBytes(head.substr(at));
    if (size != 1) ++(size == 0 ? invalid : valid);
    at += std::max<size_t>(size, 1);
  }
  if (zeros[1] > head.size() / 8 && zeros[0] <= zeros[1] / 16) return "UTF-16LE";
  if (zeros[0] > head.size() / 8 && zeros[1] <= zeros[0] / 16) return "UTF-16BE";
  if (controls > head.size() / 100) return "";
  if (invalid <= valid) return "UTF-8";
  // Windows-1252 has Latin-1's letters, and leaves five bytes undefined.
  return head.find_first_of("\x81\x8d\x8f\x90\x9d") == head.npos ? "Windows-1252" : "Latin-1";
}

std::string NonAsciiSample(std::string_view text) {
  constexpr size_t kWordsMax = 8, kWordBytesMax = 60;
  auto ends_word = [](char c) { return absl::ascii_isascii(c) && !absl::ascii_isalnum(c); };
  std::string sample;
  size_t words = 0;
  for (size_t at = 0, begin = 0; at < text.size() && words < kWordsMax;) {
    std::string_view letter =
        text.substr(at, std::max<size_t>(Utf8CharacterBytes(text.substr(at)), 1));
    at += letter.size();
    if (ends_word(letter[0])) begin = at;
    if (letter.size() == 1 || sample.find(letter) != sample.npos) continue;
    if (at - begin > kWordBytesMax) begin = at - letter.size();
    while (at < text.size() && at - begin < kWordBytesMax && !ends_word(text[at]))
      at += std::max<size_t>(Utf8CharacterBytes(text.substr(at)), 1);
    sample.append(words++ == 0 ? "" : " ").append(text.substr(begin, at - begin));
    begin = at;
  }
  // Latin-1 has control characters, U+0080 to U+009F, which a terminal would execute.
  for (size_t at = 0; (at = sample.find('\xc2', at)) != sample.npos; ++at) {
    if (static_cast<unsigned char>(sample[at + 1]) < 0xa0) sample.replace(at, 2, "?");
  }
  return sample;
}

Bytes Decode(Bytes text, const std::string& encoding) {
  if (!absl::EqualsIgnoreCase(encoding, "UTF-8")) {
    iconv_t opened = iconv_open(
        "UTF-8", absl::EqualsIgnoreCase(encoding, "Latin-1") ? "LATIN1" : encoding.c_str());
    std::shared_ptr<void> converter;
    if (reinterpret_cast<intptr_t>(opened) != -1) converter.reset(opened, iconv_close);
    text = Bytes([converter, encoding, in = std::move(text)](std::string* out) mutable {
      if (converter != nullptr) return Convert(converter.get(), encoding, &in, out);
      return absl::InvalidArgumentError("--encoding " + encoding +
                                        " is not a known encoding: see iconv --list");
    });
  }
  if (text.Peek(3).starts_with("\xef\xbb\xbf")) text.Skip(3);
  return text;
}

}  // namespace kvd::files
