// The kvd client: a strongly consistent key-value store, from C++.
//
//   auto client = kvd::Client::Connect({.addresses = {"127.0.0.1:7480"}});
//   client->Put("key", "value");
//   auto got = client->Get("key");
//
// Writes are executed exactly once, however often they are sent: a call either tells what happened
// or, when its deadline passes first, that the outcome is unknown. Keys are 1 B to 4 KiB of any
// bytes, values up to 8 MiB. Values are checksummed here and checked on every hop and read.
//
// A Client is thread-safe; calls from many threads share connections and messages. Callbacks run on
// the client's own thread and must not block: the same client's blocking methods fail there. So do
// all methods in a process that was forked from the one that connected. An option that a call can't
// follow is INVALID_ARGUMENT, and nothing is sent.
//
// A deadline is counted from when a call is sent. Calls beyond those that a store takes at a time
// wait in the client, in order, as long as the store answers earlier ones.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvd/lease.h"
#include "kvd/transaction.h"
#include "kvd/watch.h"

namespace kvd {

struct ClientOptions {
  // host:port of at least one store; the others are found. With the stores of a primary and of its
  // standby, the client uses the primary, and follows a promotion.
  std::vector<std::string> addresses = {"127.0.0.1:7480"};
  // For calls that name none. milliseconds::max(): no limit.
  std::chrono::milliseconds deadline = std::chrono::seconds(10);
  // Refuse any other cluster; 0: the primary among the addresses.
  uint64_t cluster_id = 0;
};

// How a client trusts stores, and proves its identity to them.
struct Credentials {
  // From the variables KVD_TLS_DIR, KVD_USER and KVD_PASSWORD_FILE, each of which may be unset.
  // INVALID_ARGUMENT if the file can't be read.
  static absl::StatusOr<Credentials> FromEnvironment();

  // A directory with ca.crt, and with tls.crt and tls.key if the client has a certificate. New
  // connections use the files as they are then. Empty: no TLS.
  std::string tls_dir;
  // In place of a certificate; both need TLS.
  std::string user;
  std::string password;
};

enum class Consistency {
  kLinearizable,  // sees every write acknowledged before the call
  kSnapshot,      // sees the state at a timestamp
  kBoundedStale,  // any replica may answer that is fresh enough
};

struct ReadOptions {
  Consistency consistency = Consistency::kLinearizable;
  uint64_t timestamp = 0;                             // kSnapshot; 0: now
  std::chrono::milliseconds staleness_max{10'000};    // kBoundedStale
  std::optional<std::chrono::milliseconds> deadline;  // of a scan: for each of its pages
};

// A key's value, with the version that conditions compare with.
struct Value {
  std::string bytes;
  uint64_t version = 0;     // timestamp of the write
  uint64_t expires_at = 0;  // timestamp; 0: never
};

// A write is applied only if all its conditions hold.
struct Condition {
  static Condition ValueEquals(std::string key, std::string value);
  static Condition VersionEquals(std::string key, uint64_t version);
  static Condition Absent(std::string key);
  static Condition Present(std::string key);
  // No key of [start, end) was written or deleted after this timestamp. An empty end: to the last
  // key.
  static Condition Unchanged(std::string start, std::string end, uint64_t since);

  enum class Test { kValueEquals, kVersionEquals, kAbsent, kPresent, kUnchanged };
  std::string key;
  Test test = Test::kAbsent;
  std::string value;  // kUnchanged: the end of the range
  uint64_t version = 0;
};

struct WriteOptions {
  std::vector<Condition> conditions;
  // For Put, PutOrdered, and an Increment that creates its key. At most 10 years; 0 or max(): none.
  std::chrono::milliseconds ttl{0};
  // Batch only. False: each group applies its part by itself, in no order, which is faster if there
  // are several; after an error some parts may be applied. Without conditions.
  bool atomic = true;
  std::optional<std::chrono::milliseconds> deadline;
};

struct WriteResult {
  bool applied = true;            // false: a condition did not hold
  uint64_t version = 0;           // of what was written; 0 if nothing was
  bool existed = false;           // Delete and changes of a TTL: the key existed
  int64_t counter = 0;            // Increment: the new value
  uint64_t length = 0;            // Append: the new length in bytes
  uint32_t failed_condition = 0;  // position of the condition that did not hold
  uint64_t current_version = 0;   // of that condition's key; 0: missing
};

struct Operation {
  static Operation Put(std::string key, std::string value);
  static Operation Append(std::string key, std::string suffix);
  static Operation Delete(std::string key);
  static Operation Increment(std::string key, int64_t delta);
  // The TTL applies only if the increment creates the key.
  static Operation IncrementWithTtl(std::string key, int64_t delta, std::chrono::milliseconds ttl);
  // See the methods of Client with the same names.
  static Operation SetTtl(std::string key, std::chrono::milliseconds ttl);
  static Operation ExtendTtl(std::string key, std::chrono::milliseconds extension);
  static Operation RemoveTtl(std::string key);
  static Operation PutOrdered(std::string prefix, std::string value,
                              std::chrono::milliseconds ttl = {});

  enum class Type {
    kPut,
    kAppend,
    kDelete,
    kIncrement,
    kIncrementWithTtl,
    kSetTtl,
    kExtendTtl,
    kRemoveTtl,
    kPutOrdered,
  };
  Type type = Type::kPut;
  std::string key;
  std::string value;  // kIncrementWithTtl: the TTL in milliseconds, in decimal
  int64_t delta = 0;  // kSetTtl, kExtendTtl, kPutOrdered: milliseconds
};

struct BatchResult {
  bool conditions_held = true;  // which branch ran
  uint64_t version = 0;
  std::vector<WriteResult> items;
};

struct OrderedPutResult : WriteResult {
  std::string key;  // empty if a condition did not hold
};

struct OrderedBatchResult : BatchResult {
  // The keys that the ordered puts have created, in the order of these operations.
  std::vector<std::string> keys;
};

struct DeleteRangeResult {
  uint64_t deleted = 0;
};

struct TransactOptions {
  // For all attempts together.
  std::optional<std::chrono::milliseconds> deadline;
};

// A range whose non-empty end equals its start has no rows. An end below the start is an error.
struct ScanOptions {
  // A copy whose range has only those of its keys that start with `prefix`.
  [[nodiscard]] ScanOptions WithPrefix(std::string_view prefix) const;

  std::string start;   // inclusive; empty: from the first key
  std::string end;     // exclusive; empty: to the last key
  uint64_t limit = 0;  // rows; 0: all
  bool reverse = false;
  bool keys_only = false;
  bool count_only = false;  // see Scanner::count
  ReadOptions read;
};

struct RowPage {
  std::vector<std::pair<std::string, Value>> rows;
  std::string next_page_token;  // URL-safe; empty unless the page is full
  uint64_t timestamp = 0;       // of the read
};

// An open scan: for (...; scanner->Next();) use key() and value(). One thread at a time.
class Scanner {
 public:
  virtual ~Scanner() = default;
  // Goes to the next row; false at the end or after an error: see status().
  virtual bool Next() = 0;
  virtual const std::string& key() const = 0;
  virtual const Value& value() const = 0;
  // OK if the scan was whole. Valid once Next has returned false.
  virtual absl::Status status() const = 0;
  // Rows seen so far; with count_only, all of them.
  virtual uint64_t count() const = 0;
  // The timestamp that the scan reads at.
  virtual uint64_t timestamp() const = 0;
};

class Client {
 public:
  // Does not wait for a connection: the first call does. INVALID_ARGUMENT for a malformed address.
  // FAILED_PRECONDITION in a process that was forked while this library, or gRPC, was in use.
  static absl::StatusOr<std::unique_ptr<Client>> Connect(const ClientOptions& options);
  // The same with these credentials, in place of Credentials::FromEnvironment().
  static absl::StatusOr<std::unique_ptr<Client>> ConnectAs(const Credentials& credentials,
                                                           const ClientOptions& options);
  // Calls under way end with an error, each with its callback; what a callback asks for then is
  // dropped. A callback may destroy its own client.
  virtual ~Client() = default;

  // NOT_FOUND is not an error here: a missing key is an empty optional.
  virtual absl::StatusOr<std::optional<Value>> Get(std::string_view key,
                                                   const ReadOptions& options = {}) = 0;
  // All as of one timestamp, whichever groups have the keys.
  virtual absl::StatusOr<std::vector<std::optional<Value>>> MultiGet(
      const std::vector<std::string>& keys, const ReadOptions& options = {}) = 0;
  virtual absl::StatusOr<WriteResult> Put(std::string_view key, std::string_view value,
                                          const WriteOptions& options = {}) = 0;
  virtual absl::StatusOr<WriteResult> Append(std::string_view key, std::string_view suffix,
                                             const WriteOptions& options = {}) = 0;
  virtual absl::StatusOr<WriteResult> Delete(std::string_view key,
                                             const WriteOptions& options = {}) = 0;
  virtual absl::StatusOr<WriteResult> Increment(std::string_view key, int64_t delta,
                                                const WriteOptions& options = {}) = 0;
  // Applies `operations` atomically if all of options.conditions hold, else `otherwise`.
  virtual absl::StatusOr<BatchResult> Batch(const std::vector<Operation>& operations,
                                            const WriteOptions& options = {},
                                            const std::vector<Operation>& otherwise = {}) = 0;
  // Deletes [start, end) in bounded steps, each atomic, several groups' at the same time. After an
  // error some may be done. What is written meanwhile may be deleted or not.
  virtual absl::StatusOr<DeleteRangeResult> DeleteRange(std::string_view start,
                                                        std::string_view end) = 0;
  virtual std::unique_ptr<Scanner> Scan(const ScanOptions& options) = 0;

  // The same without waiting.
  using GetCallback = std::function<void(absl::StatusOr<std::optional<Value>>)>;
  using MultiGetCallback = std::function<void(absl::StatusOr<std::vector<std::optional<Value>>>)>;
  using BatchCallback = std::function<void(absl::StatusOr<BatchResult>)>;
  using WriteCallback = std::function<void(absl::StatusOr<WriteResult>)>;
  virtual void AsyncGet(std::string_view key, const ReadOptions& options, GetCallback done) = 0;
  virtual void AsyncMultiGet(const std::vector<std::string>& keys, const ReadOptions& options,
                             MultiGetCallback done) = 0;
  virtual void AsyncPut(std::string_view key, std::string_view value, const WriteOptions& options,
                        WriteCallback done) = 0;
  virtual void AsyncAppend(std::string_view key, std::string_view suffix,
                           const WriteOptions& options, WriteCallback done) = 0;
  virtual void AsyncDelete(std::string_view key, const WriteOptions& options,
                           WriteCallback done) = 0;
  virtual void AsyncIncrement(std::string_view key, int64_t delta, const WriteOptions& options,
                              WriteCallback done) = 0;
  virtual void AsyncBatch(const std::vector<Operation>& operations, const WriteOptions& options,
                          const std::vector<Operation>& otherwise, BatchCallback done) = 0;

  // Reads and writes any keys at one instant, as if no other client were there:
  //
  //   client->Transact([](kvd::Transaction& t) -> absl::Status {
  //     auto stock = t.Get("stock/hammer");
  //     if (!stock.ok()) return stock.status();
  //     if (stock->value_or("0") == "0") return absl::NotFoundError("sold out");
  //     absl::Status taken = t.Increment("stock/hammer", -1);
  //     t.Put("order/17", "hammer");
  //     return taken;
  //   });
  //
  // `body` is called again when another client has changed what it read, so it should do nothing
  // but read and write through the transaction. If it returns an error nothing is written, and
  // Transact returns that. A transaction reads at most 25,000 keys, and 10,000 rows in 128
  // ranges, and writes at most 25,000 keys, 16 MiB in all. DEADLINE_EXCEEDED if every attempt met a
  // change; after an error for which IsOutcomeUnknown holds, the writes may have been applied. A
  // class derived from Client need not have it: then it is UNIMPLEMENTED.
  virtual absl::Status Transact(const std::function<absl::Status(Transaction&)>& /*body*/,
                                const TransactOptions& /*options*/ = {}) {
    return absl::UnimplementedError("this client has no transactions");
  }

  // Tells what changes in a range, in order, from now on or from an earlier instant on:
  //
  //   auto watcher = client->Watch({.start = "jobs/", .end = "jobs0"});
  //   while (true) {
  //     auto next = watcher->Next();
  //     if (!next.ok()) return next.status();
  //     for (const kvd::Change& change : next->changes) Use(change);
  //   }
  //
  // A watch from now on covers everything that this client writes after the call. For that, the
  // call waits for a store, at most ClientOptions::deadline.
  //
  // With `seen`, threads of the client call that with one response at a time instead, until the
  // watcher is destroyed; an error is the last one. A callback may block. A class derived from
  // Client need not have it: null.
  virtual std::unique_ptr<Watcher> Watch(const WatchOptions& /*options*/,
                                         Watcher::Seen /*seen*/ = nullptr) {
    return nullptr;
  }

  // Begins a lease, and keeps it alive until the object that it returns is destroyed:
  //
  //   auto lease = client->Grant({.ttl = std::chrono::seconds(5)});
  //   client->PutWithLease("workers/17", "10.0.0.7:8080", (*lease)->id());
  //
  // kvd/recipes.h has locks, elections and queues that are made of leases. A class derived from
  // Client need not have these four: then they are UNIMPLEMENTED.
  virtual absl::StatusOr<std::unique_ptr<Lease>> Grant(const LeaseOptions& /*options*/) {
    return absl::UnimplementedError("this client has no leases");
  }
  // As Put. The key is deleted when the lease ends, unless it was put again without the lease.
  // NOT_FOUND if the lease has ended. The key may have 4,023 B.
  virtual absl::StatusOr<WriteResult> PutWithLease(std::string_view /*key*/,
                                                   std::string_view /*value*/, uint64_t /*lease*/,
                                                   const WriteOptions& /*options*/ = {}) {
    return absl::UnimplementedError("this client has no leases");
  }
  // All leases, or the one with this id, and its keys.
  virtual absl::StatusOr<std::vector<LeaseInfo>> Leases(uint64_t /*id*/ = 0) {
    return absl::UnimplementedError("this client has no leases");
  }
  // Ends a lease of any client's, and deletes its keys.
  virtual absl::Status Revoke(uint64_t /*lease*/) {
    return absl::UnimplementedError("this client has no leases");
  }

  // The key's remaining TTL, read without its value: nothing if the key is missing, and
  // milliseconds::max() if it has no TTL. A derived class need not have this method or the
  // following virtual ones: then they are UNIMPLEMENTED.
  virtual absl::StatusOr<std::optional<std::chrono::milliseconds>> Ttl(
      std::string_view /*key*/, const ReadOptions& /*options*/ = {}) {
    return absl::UnimplementedError("this client has no TTL operations");
  }
  // These three give an existing key a new version with the same value and lease, and do nothing to
  // a missing key: see WriteResult::existed. A TTL is 1 ms to 10 years.
  virtual absl::StatusOr<WriteResult> SetTtl(std::string_view /*key*/,
                                             std::chrono::milliseconds /*ttl*/,
                                             const WriteOptions& /*options*/ = {}) {
    return absl::UnimplementedError("this client has no TTL operations");
  }
  // Adds to the remaining TTL. A key without a TTL stays without one.
  virtual absl::StatusOr<WriteResult> ExtendTtl(std::string_view /*key*/,
                                                std::chrono::milliseconds /*extension*/,
                                                const WriteOptions& /*options*/ = {}) {
    return absl::UnimplementedError("this client has no TTL operations");
  }
  virtual absl::StatusOr<WriteResult> RemoveTtl(std::string_view /*key*/,
                                                const WriteOptions& /*options*/ = {}) {
    return absl::UnimplementedError("this client has no TTL operations");
  }

  // Creates a unique key: the prefix, of 1 to 4,064 B, and 32 hexadecimal digits. The keys of a
  // prefix sort in commit order.
  virtual absl::StatusOr<OrderedPutResult> PutOrdered(std::string_view /*prefix*/,
                                                      std::string_view /*value*/,
                                                      const WriteOptions& /*options*/ = {}) {
    return absl::UnimplementedError("this client has no ordered keys");
  }
  // As Batch, and also returns the keys of Operation::PutOrdered.
  virtual absl::StatusOr<OrderedBatchResult> BatchOrdered(
      const std::vector<Operation>& /*operations*/, const WriteOptions& /*options*/ = {},
      const std::vector<Operation>& /*otherwise*/ = {}) {
    return absl::UnimplementedError("this client has no ordered keys");
  }

  // Reads at most `options.limit` rows, which must be at least 1. `page_token` is empty, or comes
  // from the previous page of the same range and direction. Each page is a read of its own.
  absl::StatusOr<RowPage> ScanPage(const ScanOptions& options, std::string_view page_token = {});
};

// Whether a failed write may have been applied all the same (or may be yet).
bool IsOutcomeUnknown(const absl::Status& status);

}  // namespace kvd
