// gzip, zstd and xz, each by its own library. A file may hold several streams, of any of the three.
#include <lzma.h>
#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <memory>
#include <span>

#include "absl/strings/str_cat.h"
#include "client/tools/file_import/bytes.h"

namespace kvd::files {
namespace {

struct Unpacked {
  size_t in_left, room_left;
  bool whole;  // a stream has ended, and its checksum is right
  bool damaged;
};
// Reads one stream. `in` is empty at the end of the file.
using UnpackStep = std::function<Unpacked(std::string_view in, std::span<char> room)>;

// zlib and liblzma name these fields alike.
template <class Stream>
void Point(Stream* stream, std::string_view in, std::span<char> room) {
  stream->next_in = reinterpret_cast<uint8_t*>(const_cast<char*>(in.data()));
  stream->avail_in = static_cast<uint32_t>(in.size());
  stream->next_out = reinterpret_cast<uint8_t*>(room.data());
  stream->avail_out = static_cast<uint32_t>(room.size());
}

template <class Stream, auto End>
struct Ending : Stream {
  ~Ending() { End(this); }
};

UnpackStep Gzip() {
  auto stream = std::make_shared<Ending<z_stream, inflateEnd>>();
  inflateInit2(stream.get(), 16 + MAX_WBITS);
  return [stream](std::string_view in, std::span<char> room) {
    Point(stream.get(), in, room);
    int code = inflate(stream.get(), Z_NO_FLUSH);
    return Unpacked{stream->avail_in, stream->avail_out, code == Z_STREAM_END, code < 0};
  };
}

UnpackStep Xz() {
  auto stream = std::make_shared<Ending<lzma_stream, lzma_end>>();
  lzma_ret begun = lzma_stream_decoder(stream.get(), /*memlimit=*/UINT64_MAX, /*flags=*/0);
  return [stream, begun](std::string_view in, std::span<char> room) {
    Point(stream.get(), in, room);
    lzma_ret code =
        begun != LZMA_OK ? begun : lzma_code(stream.get(), in.empty() ? LZMA_FINISH : LZMA_RUN);
    return Unpacked{stream->avail_in, stream->avail_out, code == LZMA_STREAM_END,
                    code > LZMA_STREAM_END};
  };
}

UnpackStep Zstd() {
  std::shared_ptr<ZSTD_DCtx> stream(ZSTD_createDCtx(), ZSTD_freeDCtx);
  // The default refuses the windows of zstd --long=28 and above.
  ZSTD_DCtx_setParameter(stream.get(), ZSTD_d_windowLogMax,
                         ZSTD_dParam_getBounds(ZSTD_d_windowLogMax).upperBound);
  return [stream](std::string_view in, std::span<char> room) {
    ZSTD_inBuffer from{in.data(), in.size(), 0};
    ZSTD_outBuffer to{room.data(), room.size(), 0};
    size_t code = ZSTD_decompressStream(stream.get(), &to, &from);
    return Unpacked{from.size - from.pos, to.size - to.pos, code == 0, ZSTD_isError(code) != 0};
  };
}

// The ReadBytes of a compressed file.
class Unpacker {
 public:
  explicit Unpacker(Bytes packed) : packed_(std::move(packed)) {}

  absl::Status operator()(std::string* out) {
    constexpr size_t kOutputBytes = size_t{64} << 10;
    for (size_t before = out->size(); out->size() == before;) {
      if (step_ == nullptr) {
        absl::Status begun = BeginStream();
        if (step_ == nullptr) return begun;
      }
      std::string_view in = packed_.Peek(1);
      if (in.empty() && !packed_.status().ok()) return packed_.status();
      out->resize(before + kOutputBytes);
      Unpacked did = step_(in, {out->data() + before, kOutputBytes});
      out->resize(before + kOutputBytes - did.room_left);
      packed_.Skip(in.size() - did.in_left);
      if (did.damaged || (in.empty() && !did.whole && out->size() == before))
        return absl::InvalidArgumentError("the " + name_ + " data is corrupt or truncated");
      if (did.whole) step_ = nullptr;
    }
    return absl::OkStatus();
  }

 private:
  // Leaves `step_` null at the end of the file and after an error.
  absl::Status BeginStream() {
    // gzip and xz permit zero bytes after a stream, as on tapes and block devices.
    for (std::string_view in; name_ != "zstd" && (in = packed_.Peek(1)).starts_with('\0');)
      packed_.Skip(std::min(in.find_first_not_of('\0'), in.size()));
    std::string_view head = packed_.Peek(8);
    std::string name = CompressionOf(head);
    if (name.empty() && (head.empty() || !packed_.status().ok())) return packed_.status();
    if (name.empty()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "the ", name_,
          " data is corrupt or truncated: other bytes follow its last complete stream"));
    }
    name_ = name;
    step_ = name == "gzip" ? Gzip() : name == "xz" ? Xz() : Zstd();
    return absl::OkStatus();
  }

  Bytes packed_;
  std::string name_;  // of the latest stream's format
  UnpackStep step_;   // null between streams
};

}  // namespace

std::string CompressionOf(std::string_view head) {
  if (head.starts_with("\x1f\x8b\x08")) return "gzip";
  if (head.size() < 4) return "";
  // Frames of zstd 0.5 and later, and the sixteen kinds of skippable frames.
  if (head.substr(1, 3) == "\xb5\x2f\xfd" && head[0] >= 0x25 && head[0] <= 0x28) return "zstd";
  if (head.substr(1, 3) == "*M\x18" && (head[0] & 0xf0) == 0x50) return "zstd";
  return head.starts_with("\3757zXZ") ? "xz" : "";
}

Bytes Unpack(Bytes packed) { return Bytes(Unpacker(std::move(packed))); }

}  // namespace kvd::files
