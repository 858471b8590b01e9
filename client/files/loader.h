// Stores the records of files under a prefix. Used by one thread.
#pragma once

#include <map>
#include <set>

#include "client/backup/bulk_writer.h"
#include "client/files/layout.h"
#include "client/files/record_file.h"
#include "client/files/seen_keys.h"

namespace kvd::files {

struct LoadOptions {
  std::string prefix;
  std::vector<std::string> key;  // columns; none: the file's name and the record's number
  bool replace = false;          // deletes what an earlier file of the same name has left
  uint64_t bad_records = 100;    // the load ends at one more
  std::function<void(const std::string&)> note;  // a line for the user
  std::function<void(uint64_t records, uint64_t bytes)> progress;
};

class Loader {
 public:
  // `client` outlives it.
  Loader(Client* client, LoadOptions options)
      : client_(client), options_(std::move(options)), writer_(client) {}

  // `path` is for messages, `name` for keys.
  absl::Status Load(const std::string& path, const std::string& name, RecordFile* file);
  // Waits until all is stored.
  absl::Status Flush();

  uint64_t records() const { return records_; }
  uint64_t bytes() const { return bytes_; }
  uint64_t refused() const { return refused_; }
  uint64_t repeated_keys() const { return seen_.repeats(); }

 private:
  absl::Status Prepare(const std::string& name, const Shape& shape);
  absl::Status AgreeOnLayout(const Shape& shape);
  // Sets the record's fault if it has no key.
  std::string KeyOf(const std::string& name, const Shape& shape, FileRecord* record) const;
  absl::Status Put(std::string key, std::string value);

  Client* const client_;
  const LoadOptions options_;
  backup::BulkWriter writer_;
  std::optional<bool> had_keys_;  // the prefix, before the first file
  std::optional<Layout> layout_;
  SeenKeys seen_;
  std::set<const char*> doubts_;              // that the user was told of
  std::map<std::string, std::string> later_;  // values of keys that may still be under way
  size_t later_bytes_ = 0;
  uint64_t records_ = 0, bytes_ = 0, refused_ = 0;
};

}  // namespace kvd::files
