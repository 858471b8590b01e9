#include "proto/archive/frame_reader.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/archive/segment_writer.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd::backup {
namespace {

constexpr size_t kFramesAhead = 3;

absl::Status CorruptFrame(const std::string& path, uint64_t offset) {
  return absl::DataLossError(
      absl::StrCat(path, " is corrupt or truncated in the frame at byte ", offset));
}

// Whether an object of the segment can have keys of `range`.
bool MayHaveKeys(const internal::v1::BackupSegment& segment, int object, const KeyRange& range) {
  if (!range.Overlaps({segment.keys().start(), segment.keys().end()})) return false;
  const auto& firsts = segment.first_keys();
  if (firsts.size() != segment.bytes_size()) return true;
  // The versions of a key can continue in the next object.
  return range.Overlaps(
      {firsts[object], object + 1 < firsts.size() ? PrefixEnd(firsts[object + 1]) : ""});
}

// The stored keys that a reader of `range` needs.
std::vector<KeyRange> StoredRanges(const Link& link, const KeyRange& range) {
  std::vector<KeyRange> ranges;
  for (const KeyRange& wanted : link.wanted.empty() ? std::vector{range} : link.wanted) {
    const KeyRange both = wanted.Intersection(range);
    if (both.Empty()) continue;
    for (KeyRange& stored : link.remap ? link.remap->SourcesOf(both) : std::vector{both})
      ranges.push_back(std::move(stored));
  }
  return ranges;
}

}  // namespace

FrameReader::FrameReader(const Link& link, const KeyRange& range, std::optional<int> only_segment)
    : link_(link), range_(range) {
  const std::vector<KeyRange> stored = StoredRanges(link, range);
  const Manifest& manifest = link.manifest;
  if (link.chain == 0)
    AddObject(link.folder + "DATA", {manifest.data_key()}, manifest.bytes(), manifest.crc32c());
  for (int index = only_segment.value_or(0);
       index < manifest.segments_size() && index == only_segment.value_or(index); ++index) {
    const Segment& segment = manifest.segments(index);
    if (segment.bytes_size() != segment.crc32c_size())
      failed_ = absl::DataLossError(link.path + " is malformed");
    for (int i = 0; i < segment.bytes_size() && failed_.ok(); ++i) {
      auto has = [&segment, i](const KeyRange& keys) { return MayHaveKeys(segment, i, keys); };
      if (std::ranges::none_of(stored, has)) continue;
      AddObject(DataFolder(link.chain) + ObjectName(segment, i),
                {segment.data_key(), static_cast<uint64_t>(i)}, segment.bytes(i),
                segment.crc32c(i));
    }
  }
}

// An empty object has one chunk, so that its absence is noticed.
void FrameReader::AddObject(const std::string& name, FramePlace place, uint64_t bytes,
                            uint32_t crc32c) {
  if (!IsArchiveName(name)) failed_ = absl::DataLossError(link_.path + " is malformed");
  unrequested_.push_back({name, place, bytes, crc32c});
}

std::launch FrameReader::Launch() const {
  return link_.archive.reads_ahead > 0 ? std::launch::async : std::launch::deferred;
}

absl::Status FrameReader::SplitNextChunk() {
  ObjectStore* objects = link_.archive.objects.get();
  while (!unrequested_.empty() && fetching_.size() <= link_.archive.reads_ahead) {
    Chunk& next = unrequested_.front();
    auto fetch = [objects, next] {
      return objects->Get(next.name, next.place.offset, std::max<uint64_t>(next.bytes(), 1));
    };
    fetching_.emplace_back(next, std::async(Launch(), std::move(fetch)));
    if (next.last()) {
      unrequested_.pop_front();
    } else {
      next.place.offset += kReadBytesMax;
    }
  }
  const Chunk chunk = std::move(fetching_.front().first);
  absl::StatusOr<std::string> fetched = fetching_.front().second.get();
  fetching_.pop_front();
  std::string path = objects->PathOf(chunk.name);
  if (absl::IsNotFound(fetched.status())) return absl::DataLossError(path + " is missing");
  if (!fetched.ok()) return fetched.status();
  bool truncated = fetched->size() < chunk.bytes();
  if (!truncated) fetched->resize(chunk.bytes());
  crc32c_ = Crc32c(*fetched, chunk.place.offset == 0 ? 0 : crc32c_);
  FramePlace place = chunk.place;
  place.offset -= rest_.size();
  auto bytes =
      std::make_shared<std::string>(rest_.empty() ? *std::move(fetched) : rest_ + *fetched);
  std::string_view left = *bytes;
  while (left.size() >= kFrameHeadBytes) {
    uint64_t size = kFrameHeadBytes + Reader(left).Fixed32();
    if (size > kFrameBytesMax) return CorruptFrame(path, place.offset);
    if (size > left.size()) break;
    waiting_.emplace_back([bytes, frame = left.substr(0, size), place, path]() -> Unpacked {
      std::unique_ptr<UnpackedFrame> unpacked = UnpackFrame(frame, place);
      if (unpacked == nullptr) return CorruptFrame(path, place.offset);
      return unpacked;
    });
    left.remove_prefix(size);
    place.offset += size;
  }
  rest_ = left;
  if (truncated || (chunk.last() && !rest_.empty())) return CorruptFrame(path, place.offset);
  if (chunk.last() && crc32c_ != chunk.object_crc32c)
    return absl::DataLossError(path + " does not match the checksum in its manifest");
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<UnpackedFrame>> FrameReader::Next() {
  while (unpacking_.size() < (link_.archive.reads_ahead > 0 ? kFramesAhead : 1)) {
    if (!waiting_.empty()) {
      unpacking_.push_back(std::async(Launch(), std::move(waiting_.front())));
      waiting_.pop_front();
    } else if (failed_.ok() && (!fetching_.empty() || !unrequested_.empty())) {
      failed_ = SplitNextChunk();
    } else {
      break;
    }
  }
  if (unpacking_.empty()) return failed_.ok() ? Unpacked(nullptr) : Unpacked(failed_);
  Unpacked next = unpacking_.front().get();
  unpacking_.pop_front();
  if (link_.remap && next.ok()) link_.remap->Apply(range_, (*next)->rows);
  return next;
}

absl::Status ReadFrames(const Link& link, const std::function<absl::Status(Rows&)>& take) {
  if (!link.damage.ok()) return link.damage;
  for (FrameReader reader(link, KeyRange());;) {
    auto frame = reader.Next();
    if (!frame.ok() || *frame == nullptr) return frame.status();
    absl::Status taken = take(*(*frame)->rows);
    if (!taken.ok()) return taken;
  }
}

absl::Status ReadRows(const Link& link, const std::function<absl::Status(Row&)>& take) {
  return ReadFrames(link, [&take](Rows& frame) {
    for (Row& row : *frame.mutable_rows()) {
      absl::Status taken = take(row);
      if (!taken.ok()) return taken;
    }
    return absl::OkStatus();
  });
}

absl::Status VerifyRows(const Link& link) {
  return ReadFrames(link, [](Rows&) { return absl::OkStatus(); });
}

}  // namespace kvd::backup
