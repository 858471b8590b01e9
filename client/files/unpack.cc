// gzip, zstd and xz, each by its own library. A file may hold several streams.
#include <lzma.h>
#include <zlib.h>
#include <zstd.h>

#include <memory>
#include <span>

#include "client/files/bytes.h"

namespace kvd::files {
namespace {

struct Unpacked {
  size_t in_left, room_left;
  bool whole;  // a stream has ended, and its checksum is right
  bool damaged;
};
// `in` is empty at the end of the file.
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
    if (code == Z_STREAM_END) inflateReset(stream.get());
    return Unpacked{stream->avail_in, stream->avail_out, code == Z_STREAM_END, code < 0};
  };
}

UnpackStep Xz() {
  auto stream = std::make_shared<Ending<lzma_stream, lzma_end>>();
  lzma_ret begun = lzma_stream_decoder(stream.get(), /*memlimit=*/1 << 30, LZMA_CONCATENATED);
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
  return [stream](std::string_view in, std::span<char> room) {
    ZSTD_inBuffer from{in.data(), in.size(), 0};
    ZSTD_outBuffer to{room.data(), room.size(), 0};
    size_t code = ZSTD_decompressStream(stream.get(), &to, &from);
    return Unpacked{from.size - from.pos, to.size - to.pos, code == 0, ZSTD_isError(code) != 0};
  };
}

}  // namespace

std::string CompressionOf(std::string_view head) {
  if (head.starts_with("\x1f\x8b\x08")) return "gzip";
  // pzstd begins with a frame that is skipped.
  if (head.starts_with("\x28\xb5\x2f\xfd") || head.starts_with("P*M\x18")) return "zstd";
  return head.starts_with("\3757zXZ") ? "xz" : "";
}

Bytes Unpack(Bytes packed) {
  std::string name = CompressionOf(packed.Peek(8));
  UnpackStep step = name == "gzip" ? Gzip() : name == "xz" ? Xz() : Zstd();
  return Bytes([name, step, packed = std::move(packed), whole = false](std::string* out) mutable {
    constexpr size_t kRoom = 256 << 10;
    for (size_t before = out->size(); out->size() == before;) {
      std::string_view in = packed.Peek(1);
      if (in.empty() && (whole || !packed.status().ok())) return packed.status();
      out->resize(before + kRoom);
      Unpacked did = step(in, {out->data() + before, kRoom});
      out->resize(before + kRoom - did.room_left);
      packed.Skip(in.size() - did.in_left);
      whole = did.whole;
      if (did.damaged || (in.empty() && !whole && out->size() == before))
        return absl::InvalidArgumentError("the " + name + " data is damaged or cut off");
    }
    return absl::OkStatus();
  });
}

}  // namespace kvd::files
