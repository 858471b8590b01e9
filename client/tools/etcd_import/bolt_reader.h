// Reads the top-level buckets of a bbolt file, the database of etcd. No size or page number in the
// file is trusted. Numbers are little-endian, their sizes in bytes:
//
//   page    = id:8 flags:2 count:2 overflow:4 (meta | branch* | leaf*) keys-and-values
//   meta    = magic:4 version:4 page_size:4 flags:4 bucket freelist:8 pages:8 txid:8 fnv1a:8
//   branch  = position:4 key_size:4 child_page:8
//   leaf    = flags:4 position:4 key_size:4 value_size:4
//   bucket  = root_page:8 sequence:8, and if root_page is 0, a leaf page
//
// Pages 0 and 1 are meta pages; the valid one with the higher txid counts. Its bucket has the names
// of the others as keys. A page continues in `overflow` further pages. A position counts from its
// element; the value follows the key.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "client/tools/etcd_import/input_file.h"

namespace kvd::etcd_import {

class BoltReader {
 public:
  using Visit = std::function<absl::Status(std::string_view key, std::string_view value)>;

  // `file` outlives the reader. INVALID_ARGUMENT: it is no bbolt file. DATA_LOSS: it is damaged.
  static absl::StatusOr<BoltReader> Open(const InputFile* file);

  // Visits a bucket's pairs in the order of their keys, until `visit` fails. NOT_FOUND: there is no
  // such bucket. DATA_LOSS: the file is damaged.
  absl::Status ForEach(std::string_view bucket, const Visit& visit) const;

 private:
  struct Walk;

  BoltReader(const InputFile* file, uint64_t page_bytes, uint64_t pages, uint64_t root)
      : file_(file), page_bytes_(page_bytes), pages_(pages), root_(root) {}
  absl::Status WalkPage(uint64_t id, int depth, Walk* walk) const;
  absl::Status WalkElements(std::string_view page, int depth, Walk* walk) const;

  const InputFile* file_;
  uint64_t page_bytes_;
  uint64_t pages_;
  uint64_t root_;
};

}  // namespace kvd::etcd_import
