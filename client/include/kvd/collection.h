// JSON records with secondary indexes, which every write maintains in the record's transaction.
//
//   kvd::Collection users(client.get(), "users");
//   users.CreateIndex("email", {.fields = {"contact.email"}, .unique = true});
//   users.Put("ann", R"({"contact": {"email": "ann@example.com"}})");
//   auto page = users.Find("email", {.values = {"ann@example.com"}});
//
// Records, index entries and the definition are keys under `name/`. The stores maintain them, so
// programs in any language can share a collection while its indexes change. That needs at least one
// store of release 0.5.0.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvd/client.h"
#include "kvd/tuple.h"

namespace kvd {

struct IndexOptions {
  // 1 to 8 paths of members, such as "contact.email". A missing member counts as null. Values sort
  // as null, strings, numbers, false, true; arrays and objects cannot be indexed.
  std::vector<std::string> fields;
  // No two records have the same values, unless one of these is null.
  bool unique = false;

  bool operator==(const IndexOptions&) const = default;
};

struct IndexInfo {
  enum class State { kBuilding, kReady, kDropping };
  IndexOptions options;
  State state = State::kBuilding;
};
using IndexMap = std::map<std::string, IndexInfo, std::less<>>;

struct CollectionInfo {
  IndexMap indexes;
  // A write has bypassed the indexes, so queries may miss records until Collection::Repair.
  bool needs_repair = false;
};

// Each value is nullptr, a string of UTF-8, a finite number or a boolean.
struct IndexQuery {
  tuple::Tuple values;  // of the index's first fields
  // Bounds of the next field: [start, end). A single bound selects only values of its own type.
  std::optional<tuple::Element> start;
  std::optional<tuple::Element> end;
};

struct PageOptions {
  uint64_t limit = 100;  // 1 to 1,000
  bool reverse = false;
  std::string page_token;  // from the previous page of the same query
};

struct RecordPage {
  struct Record {
    std::string id;
    std::string json;
  };
  std::vector<Record> records;
  std::string next_page_token;  // empty unless the page is full
};

struct CheckedRecordPage : RecordPage {
  bool needs_repair = false;  // see CollectionInfo
};

struct CollectionReport {
  uint64_t records = 0;
  uint64_t missing = 0;  // index entries that a record lacks
  uint64_t stale = 0;    // index entries that no record produces
  uint64_t invalid = 0;  // records that cannot be indexed; a repair does not change them
  std::vector<std::string> findings;  // descriptions of the first 20 of each kind
};

// Thread-safe. Must not outlive the client. A method that ends in "In" is part of the caller's
// transaction, and adds no write to it if it fails.
class Collection {
 public:
  // Sends no request. The name has 1 to 512 bytes, and no segment r, i or b after a slash;
  // otherwise all methods return INVALID_ARGUMENT.
  Collection(Client* client, std::string_view name);

  const std::string& name() const { return name_; }

  // An ID has 1 to 512 bytes of UTF-8. Nothing if the record is missing.
  absl::StatusOr<std::optional<std::string>> Get(std::string_view id) const;
  absl::StatusOr<std::optional<std::string>> GetIn(Transaction& transaction,
                                                   std::string_view id) const;
  // Inserts or replaces a JSON object of at most 256 KiB. ALREADY_EXISTS if that would violate a
  // unique index.
  absl::Status Put(std::string_view id, std::string_view json) const;
  absl::Status PutIn(Transaction& transaction, std::string_view id, std::string_view json) const;
  // As Put, which removes a TTL. The record and its index entries expire after `ttl`, at most 10
  // years; 0 or max(): never.
  absl::Status PutWithTtl(std::string_view id, std::string_view json,
                          std::chrono::milliseconds ttl) const;
  absl::Status PutWithTtlIn(Transaction& transaction, std::string_view id, std::string_view json,
                            std::chrono::milliseconds ttl) const;
  // Changes a record by a JSON merge patch (RFC 7396), and returns the new record. A missing record
  // stays missing, and nothing is returned. The record keeps its TTL if `ttl` is 0. For that,
  // PatchIn needs the transaction that Client::Transact provides, not a program's own class.
  absl::StatusOr<std::optional<std::string>> Patch(std::string_view id, std::string_view patch,
                                                   std::chrono::milliseconds ttl = {}) const;
  absl::StatusOr<std::optional<std::string>> PatchIn(Transaction& transaction, std::string_view id,
                                                     std::string_view patch,
                                                     std::chrono::milliseconds ttl = {}) const;
  // Returns whether the record existed.
  absl::StatusOr<bool> Delete(std::string_view id) const;
  absl::StatusOr<bool> DeleteIn(Transaction& transaction, std::string_view id) const;
  // Deletes all records in bounded steps, and keeps the indexes. Returns the number of records,
  // which misses those of a step whose response was lost. After an error, some may be deleted.
  absl::StatusOr<uint64_t> Clear() const;

  // Records in the order of their IDs.
  absl::StatusOr<RecordPage> Scan(const PageOptions& page = {}) const;
  absl::StatusOr<RecordPage> ScanIn(Transaction& transaction, const PageOptions& page = {}) const;
  // Records in the order of an index. NOT_FOUND if there is no such index; FAILED_PRECONDITION if
  // it is not ready, has other fields than this client's CreateIndex has declared, or has a stale
  // entry. If the collection needs a repair, the first call prints a warning on standard error.
  absl::StatusOr<RecordPage> Find(std::string_view index, const IndexQuery& query,
                                  const PageOptions& page = {}) const;
  absl::StatusOr<RecordPage> FindIn(Transaction& transaction, std::string_view index,
                                    const IndexQuery& query, const PageOptions& page = {}) const;
  // The same, but the page has that warning, and nothing is printed.
  absl::StatusOr<CheckedRecordPage> FindChecked(std::string_view index, const IndexQuery& query,
                                                const PageOptions& page = {}) const;
  absl::StatusOr<CheckedRecordPage> FindCheckedIn(Transaction& transaction, std::string_view index,
                                                  const IndexQuery& query,
                                                  const PageOptions& page = {}) const;

  // NOT_FOUND if the collection has never been written.
  absl::StatusOr<IndexMap> Indexes() const;
  absl::StatusOr<CollectionInfo> Describe() const;
  // Builds the index while others write, and returns when it is ready. The build continues if the
  // program exits. If a record cannot be indexed, it drops the index and returns the error of Put.
  // FAILED_PRECONDITION if the index exists with other options. The client remembers the index: if
  // the collection's definition is deleted, its next write defines the index again, or fails.
  absl::Status CreateIndex(std::string_view index, const IndexOptions& options) const;
  // Returns whether the index existed.
  absl::StatusOr<bool> DropIndex(std::string_view index) const;
  // Compares the indexes with the records, while others write. NOT_FOUND as for Indexes.
  absl::StatusOr<CollectionReport> Verify() const;
  // As Verify, and also deletes the stale entries and writes the missing ones.
  absl::StatusOr<CollectionReport> Repair() const;

 private:
  Client* client_;
  std::string name_;
};

}  // namespace kvd
