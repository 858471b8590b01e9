// Converts RocksDB's statuses and types to kvd's, and adapts kvd's interfaces to RocksDB's.
// Internal to the engine.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/listener.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table_properties.h>
#include <rocksdb/write_batch.h>

#include <cstring>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "server/storage/engine/engine.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/rocks/sst/unflushed_deletes.h"

namespace kvd::storage {

inline rocksdb::Slice S(std::string_view s) { return {s.data(), s.size()}; }
inline std::string_view V(const rocksdb::Slice& s) { return {s.data(), s.size()}; }

inline absl::Status Convert(const rocksdb::Status& status) {
  if (status.ok()) return absl::OkStatus();
  std::string text = absl::StrCat("storage: ", status.ToString());
  if (status.IsCorruption()) return absl::DataLossError(text);
  if (status.IsNoSpace()) return absl::ResourceExhaustedError(text);
  return absl::InternalError(text);
}

// For reads only: a sector that can't be read and a file that is gone are damage, as wrong bytes
// are. A failed write says nothing about the data that is stored.
inline absl::Status ConvertRead(const rocksdb::Status& status) {
  bool unreadable =
      status.IsPathNotFound() ||
      (status.IsIOError() && status.ToString().find(std::strerror(EIO)) != std::string::npos);
  if (!unreadable) return Convert(status);
  return absl::DataLossError(absl::StrCat("storage: ", status.ToString()));
}

// For opening a database: it is damaged if a part of it is missing.
inline absl::Status ConvertOpen(const rocksdb::Status& status) {
  if (!status.IsNotFound()) return ConvertRead(status);
  return absl::DataLossError(absl::StrCat("storage: ", status.ToString()));
}

// All versions of a key share their filter entry.
class MvccPrefix : public rocksdb::SliceTransform {
 public:
  const char* Name() const override { return "kvd.MvccPrefix"; }
  rocksdb::Slice Transform(const rocksdb::Slice& key) const override { return S(PrefixOf(V(key))); }
  bool InDomain(const rocksdb::Slice& key) const override { return IsVersionKey(V(key)); }
};

inline absl::StatusOr<std::optional<std::string>> GetWith(rocksdb::DB* db,
                                                          const rocksdb::ReadOptions& options,
                                                          std::string_view key) {
  std::string value;
  rocksdb::Status status = db->Get(options, S(key), &value);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return ConvertRead(status);
  return std::optional(std::move(value));
}

class RocksBatch : public WriteBatch {
 public:
  void Reserve(size_t bytes) override { batch = rocksdb::WriteBatch(bytes); }
  void Put(std::string_view key, std::string_view value) override { batch.Put(S(key), S(value)); }
  void Delete(std::string_view key) override {
    batch.Delete(S(key));
    NoteDeleted(key, key);
  }
  void DeleteRange(std::string_view begin, std::string_view end) override {
    batch.DeleteRange(S(begin), S(end));
    NoteDeleted(begin, end);
  }
  rocksdb::WriteBatch batch;
  std::optional<DeletedSpan> deleted_versions;

 private:
  void NoteDeleted(std::string_view first, std::string_view last) {
    if (!MayHoldVersions(first, last)) return;
    if (deleted_versions) return deleted_versions->Add(first, last);
    deleted_versions = {std::string(first), std::string(last)};
  }
};

// Creates a collector of table properties for each new SST file, and has the collector's name.
template <class Collector>
class CollectorFactory : public rocksdb::TablePropertiesCollectorFactory {
 public:
  const char* Name() const override { return Collector().Name(); }
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context /*context*/) override {
    return new Collector();
  }
};

// Other errors of flushes and compactions come back from the next write.
class FullDiskListener : public rocksdb::EventListener {
 public:
  explicit FullDiskListener(std::function<void(const std::string&)> told)
      : told_(std::move(told)) {}
  void OnBackgroundError(rocksdb::BackgroundErrorReason, rocksdb::Status* status) override {
    if (status->IsNoSpace()) told_(absl::StrCat("storage: ", status->ToString()));
  }

 private:
  const std::function<void(const std::string&)> told_;
};

}  // namespace kvd::storage
