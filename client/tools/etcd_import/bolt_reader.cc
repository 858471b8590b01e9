#include "client/tools/etcd_import/bolt_reader.h"

#include <optional>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"

namespace kvd::etcd_import {
namespace {

constexpr uint64_t kBoltMagic = 0xED0CDAED;
constexpr uint64_t kBoltVersion = 2;
constexpr uint64_t kBranchFlags = 1;
constexpr uint64_t kLeafFlags = 2;
constexpr size_t kPageHeaderBytes = 16;
constexpr size_t kElementBytes = 16;
constexpr size_t kBucketHeaderBytes = 16;
constexpr size_t kMetaBytes = 64;
constexpr uint64_t kPageBytesMin = 512;
constexpr uint64_t kPageBytesMax = 64 << 10;
// A page with its overflow. bbolt splits a leaf that has more than four values.
constexpr uint64_t kNodeBytesMax = 256 << 20;
constexpr int kTreeDepthMax = 32;

uint64_t LittleEndian(std::string_view text, size_t offset, size_t bytes) {
  KVD_CHECK(offset + bytes <= text.size());
  uint64_t number = 0;
  for (size_t i = bytes; i > 0; --i)
    number = number << 8 | static_cast<unsigned char>(text[offset + i - 1]);
  return number;
}

uint64_t Fnv1a(std::string_view text) {
  uint64_t hash = 0xcbf29ce484222325;
  for (char c : text) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
  return hash;
}

struct Meta {
  bool has_magic = false;
  bool valid = false;
  uint64_t page_bytes = 0, root = 0, pages = 0, txid = 0;
};

Meta ReadMeta(const InputFile& file, uint64_t offset) {
  absl::StatusOr<std::string> read = file.Read(offset + kPageHeaderBytes, kMetaBytes);
  if (!read.ok()) return {};
  std::string_view bytes = *read;
  Meta meta{.has_magic = LittleEndian(bytes, 0, 4) == kBoltMagic,
            .page_bytes = LittleEndian(bytes, 8, 4),
            .root = LittleEndian(bytes, 16, 8),
            .pages = LittleEndian(bytes, 40, 8),
            .txid = LittleEndian(bytes, 48, 8)};
  meta.valid = meta.has_magic && LittleEndian(bytes, 4, 4) == kBoltVersion &&
               LittleEndian(bytes, 56, 8) == Fnv1a(bytes.substr(0, 56)) &&
               meta.page_bytes >= kPageBytesMin && meta.page_bytes <= kPageBytesMax;
  return meta;
}

}  // namespace

struct BoltReader::Walk {
  const Visit& visit;
  uint64_t pages_left;  // a tree has each page once: this ends a walk through a cycle
  std::optional<std::string> last_key;
};

absl::StatusOr<BoltReader> BoltReader::Open(const InputFile* file) {
  Meta meta = ReadMeta(*file, 0);
  bool has_magic = meta.has_magic;
  // The first meta page may be torn, and with it the size that tells where the second is.
  for (uint64_t offset = kPageBytesMin; offset <= kPageBytesMax; offset *= 2) {
    if (meta.valid && meta.page_bytes != offset) continue;
    Meta second = ReadMeta(*file, offset);
    if (second.valid && second.page_bytes == offset && (!meta.valid || second.txid > meta.txid))
      meta = second;
  }
  if (!meta.valid && has_magic) return file->Damaged("neither of its meta pages is valid");
  if (!meta.valid)
    return absl::InvalidArgumentError(file->path() + " is not an etcd or kvd snapshot");
  if (meta.pages > file->size() / meta.page_bytes) {
    return file->Damaged(absl::StrCat("it has ", file->size(), " bytes, too few for its ",
                                      meta.pages, " pages of ", meta.page_bytes, " bytes"));
  }
  return BoltReader(file, meta.page_bytes, meta.pages, meta.root);
}

absl::Status BoltReader::ForEach(std::string_view bucket, const Visit& visit) const {
  std::optional<std::string> header;
  Visit find = [&](std::string_view name, std::string_view value) {
    if (name == bucket) header = value;
    return absl::OkStatus();
  };
  Walk names{find, pages_};
  if (absl::Status status = WalkPage(root_, 0, &names); !status.ok()) return status;
  if (!header) return absl::NotFoundError(absl::StrCat("it has no bucket ", std::string(bucket)));
  if (header->size() < kBucketHeaderBytes) return file_->Damaged("a bucket's header is truncated");
  Walk pairs{visit, pages_};
  uint64_t root = LittleEndian(*header, 0, 8);
  if (root != 0) return WalkPage(root, 0, &pairs);
  return WalkElements(std::string_view(*header).substr(kBucketHeaderBytes), 0, &pairs);
}

absl::Status BoltReader::WalkPage(uint64_t id, int depth, Walk* walk) const {
  auto damaged = [&](const char* why) { return file_->Damaged(absl::StrCat("page ", id, why)); };
  if (id >= pages_) return damaged(" is beyond the last page");
  absl::StatusOr<std::string> page = file_->Read(id * page_bytes_, page_bytes_);
  if (!page.ok()) return page.status();
  if (LittleEndian(*page, 0, 8) != id) return damaged(" has the number of another page");
  uint64_t pages = 1 + LittleEndian(*page, 12, 4);
  if (pages > pages_ - id || pages * page_bytes_ > kNodeBytesMax) return damaged(" is too long");
  if (pages > walk->pages_left || depth > kTreeDepthMax) return damaged(" is part of a cycle");
  walk->pages_left -= pages;
  if (pages > 1) page = file_->Read(id * page_bytes_, pages * page_bytes_);
  return page.ok() ? WalkElements(*page, depth, walk) : page.status();
}

absl::Status BoltReader::WalkElements(std::string_view page, int depth, Walk* walk) const {
  if (page.size() < kPageHeaderBytes) return file_->Damaged("a page is truncated");
  uint64_t flags = LittleEndian(page, 8, 2);
  size_t end = kPageHeaderBytes + LittleEndian(page, 10, 2) * kElementBytes;
  if (flags != kBranchFlags && flags != kLeafFlags)
    return file_->Damaged(absl::StrCat("a page of a bucket has the flags ", flags));
  if (end > page.size()) return file_->Damaged("a page has more elements than fit into it");
  for (size_t at = kPageHeaderBytes; at < end; at += kElementBytes) {
    if (flags == kBranchFlags) {
      absl::Status status = WalkPage(LittleEndian(page, at + 8, 8), depth + 1, walk);
      if (!status.ok()) return status;
      continue;
    }
    uint64_t position = at + LittleEndian(page, at + 4, 4);
    uint64_t key_bytes = LittleEndian(page, at + 8, 4);
    uint64_t value_bytes = LittleEndian(page, at + 12, 4);
    if (position + key_bytes + value_bytes > page.size())
      return file_->Damaged("a value lies outside of its page");
    std::string_view key = page.substr(position, key_bytes);
    if (walk->last_key && key <= *walk->last_key)
      return file_->Damaged("the keys of a bucket are out of order");
    walk->last_key = key;
    absl::Status status = walk->visit(key, page.substr(position + key_bytes, value_bytes));
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace kvd::etcd_import
