// The client behind the public header: it checks calls and hands them to its session's thread.
#pragma once

#include <atomic>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>

#include "client/lib/kv/known_collections.h"
#include "client/lib/kv/lease_keeping.h"
#include "client/lib/kv/locked_reads.h"
#include "client/lib/kv/session_thread.h"
#include "kvd/client.h"

namespace kvd::client {

struct KeyLifetime;
class TransactionKeys;
class WatchThread;

class ClientImpl : public Client {
 public:
  // `choice` is null for a single address.
  ClientImpl(const ClientOptions& options, const Security& security, SharedChoice choice = nullptr);
  ~ClientImpl() override;

  absl::StatusOr<std::optional<Value>> Get(std::string_view key,
                                           const ReadOptions& options) override;
  absl::StatusOr<std::vector<std::optional<Value>>> MultiGet(const std::vector<std::string>& keys,
                                                             const ReadOptions& options) override;
  absl::StatusOr<WriteResult> Put(std::string_view key, std::string_view value,
                                  const WriteOptions& options) override;
  absl::StatusOr<WriteResult> Append(std::string_view key, std::string_view suffix,
                                     const WriteOptions& options) override;
  absl::StatusOr<WriteResult> Delete(std::string_view key, const WriteOptions& options) override;
  absl::StatusOr<WriteResult> Increment(std::string_view key, int64_t delta,
                                        const WriteOptions& options) override;
  absl::StatusOr<BatchResult> Batch(const std::vector<Operation>& operations,
                                    const WriteOptions& options,
                                    const std::vector<Operation>& otherwise) override;
  absl::StatusOr<DeleteRangeResult> DeleteRange(std::string_view start,
                                                std::string_view end) override;
  std::unique_ptr<Scanner> Scan(const ScanOptions& options) override;
  // Later scans at this timestamp read the keys that a standby has discarded. For kvctl.
  void ScanDiscardedAt(uint64_t timestamp) { discarded_at_ = timestamp; }

  void AsyncGet(std::string_view key, const ReadOptions& options, GetCallback done) override;
  void AsyncMultiGet(const std::vector<std::string>& keys, const ReadOptions& options,
                     MultiGetCallback done) override;
  void AsyncPut(std::string_view key, std::string_view value, const WriteOptions& options,
                WriteCallback done) override;
  void AsyncAppend(std::string_view key, std::string_view suffix, const WriteOptions& options,
                   WriteCallback done) override;
  void AsyncDelete(std::string_view key, const WriteOptions& options, WriteCallback done) override;
  void AsyncIncrement(std::string_view key, int64_t delta, const WriteOptions& options,
                      WriteCallback done) override;
  void AsyncBatch(const std::vector<Operation>& operations, const WriteOptions& options,
                  const std::vector<Operation>& otherwise, BatchCallback done) override;

  absl::StatusOr<OrderedPutResult> PutOrdered(std::string_view prefix, std::string_view value,
                                              const WriteOptions& options) override;
  absl::StatusOr<OrderedBatchResult> BatchOrdered(const std::vector<Operation>& operations,
                                                  const WriteOptions& options,
                                                  const std::vector<Operation>& otherwise) override;

  // ttl.cc
  absl::StatusOr<std::optional<std::chrono::milliseconds>> Ttl(std::string_view key,
                                                               const ReadOptions& options) override;
  absl::StatusOr<WriteResult> SetTtl(std::string_view key, std::chrono::milliseconds ttl,
                                     const WriteOptions& options) override;
  absl::StatusOr<WriteResult> ExtendTtl(std::string_view key, std::chrono::milliseconds extension,
                                        const WriteOptions& options) override;
  absl::StatusOr<WriteResult> RemoveTtl(std::string_view key, const WriteOptions& options) override;

  // transact.cc
  absl::Status Transact(const std::function<absl::Status(Transaction&)>& body,
                        const TransactOptions& options) override;
  std::unique_ptr<Watcher> Watch(const WatchOptions& options, Watcher::Seen seen) override;

  // leases.cc
  absl::StatusOr<std::unique_ptr<Lease>> Grant(const LeaseOptions& options) override;
  absl::StatusOr<WriteResult> PutWithLease(std::string_view key, std::string_view value,
                                           uint64_t lease, const WriteOptions& options) override;
  // An existing key keeps its TTL and its lease. For kvctl.
  absl::StatusOr<WriteResult> PutKeepingLifetime(const std::string& key, const std::string& value,
                                                 const WriteOptions& options);
  absl::StatusOr<std::vector<LeaseInfo>> Leases(uint64_t id) override;
  absl::Status Revoke(uint64_t lease) override;
  // A lease without keys, for one lock or the items of one Take. With `pooled`, it may be an idle
  // lease of this client, which the store may have ended meanwhile.
  absl::StatusOr<std::unique_ptr<KeptLease>> LeaseForHold(std::chrono::milliseconds ttl,
                                                          bool pooled);
  // Sends the request of a destructor. The client's own destructor waits a while for `done`.
  void ReleaseLater(RequestItem item, Session::Callback done);
  // Waits a while for the earlier calls of ReleaseLater for this lock or queue, so that the next
  // request does not overtake them.
  void AwaitReleases(std::string_view name);

  // The client that executes the calls of `client`, which may be of a program's own class.
  // UNIMPLEMENTED if there is none, or that class changes the keys.
  static absl::StatusOr<ClientImpl*> Of(Client* client);
  // FAILED_PRECONDITION where a call must not block: see SessionThread.
  absl::Status CheckMayWait(std::string_view method) const { return thread_->CheckMayWait(method); }
  // Sends a request for a lock, queue or collection, and waits for the response.
  absl::StatusOr<ResponseItem> CallRecipe(std::string_view method, RequestItem item) {
    return Call({method, absl::OkStatus(), std::nullopt}, std::move(item));
  }
  KnownCollections& collections() { return collections_; }

 private:
  // Of all calls without an answer, about: beyond it a call ends with RESOURCE_EXHAUSTED. Within
  // 10 s only a cluster that takes in 100 MB a second would have answered them.
  static constexpr size_t kUnansweredBytesMax = size_t{1} << 30;

  // What a call has beside its request.
  struct Method {
    std::string_view name;
    absl::Status valid;  // whether its options are
    std::optional<std::chrono::milliseconds> deadline;
  };

  // How long a call that holds `bytes` may take; then Answered has to be told of them. An error if
  // it can't begin.
  absl::StatusOr<std::chrono::milliseconds> Begin(const Method& method, size_t bytes);
  void Answered(size_t bytes) { unanswered_bytes_ -= bytes; }
  // Gives `why` to a callback, where callbacks run: the caller may hold what they need.
  template <class Callback>
  void Refuse(const absl::Status& why, Callback done);
  void Submit(const Method& method, RequestItem item, Session::Callback done);
  // Submits and waits.
  absl::StatusOr<ResponseItem> Call(const Method& method, RequestItem item);
  void SubmitBatch(const std::vector<Operation>& operations, const WriteOptions& options,
                   const std::vector<Operation>& otherwise,
                   std::function<void(absl::StatusOr<OrderedBatchResult>)> done);
  absl::StatusOr<WriteResult> ChangeTtl(std::string_view method, const Operation& change,
                                        const WriteOptions& options);
  // Nothing if the key is missing.
  absl::StatusOr<std::optional<KeyLifetime>> ReadLifetime(std::string_view key,
                                                          const ReadOptions& options);

  // What one attempt tells the next one.
  struct Attempts {
    std::chrono::steady_clock::time_point began;
    std::chrono::steady_clock::time_point end;
    std::string changed;            // the key that was in the way; empty: a range
    bool in_turn = false;           // transactions that want the key take turns
    LockedReads locked;             // by the last commit, if it had no writes
    bool may_lock_prefixes = true;  // false: a commit with LockedReads::WidenToPrefixes has failed
    uint64_t first_snapshot = 0;
    uint64_t forced_moves = 0;  // of the client, before the attempt
    bool first_commit = true;
    v1::Reservation reservation;            // set once the transaction starves
    std::vector<std::string> ordered_keys;  // created by the commit
  };
  absl::Status TryToTransact(const std::function<absl::Status(Transaction&)>& body,
                             Attempts* attempts);
  // Writes what the transaction has written, if nothing of what it read has changed. Returns the
  // commit timestamp; 0 if no commit was needed.
  absl::StatusOr<uint64_t> Commit(const TransactionKeys& keys, bool read_at_one_instant,
                                  std::chrono::milliseconds deadline, Attempts* attempts);
  std::chrono::milliseconds RandomPause(std::chrono::milliseconds longest);

  void RevokeLater(uint64_t lease);
  // For a while: a program that ends gives back what it had.
  void AwaitRevoked();
  // Sends the request on `thread`, and waits.
  absl::StatusOr<v1::LeaseResponse> AskOfLeases(SessionThread* thread,
                                                const v1::LeaseRequest& request,
                                                std::chrono::milliseconds deadline);
  // Sets lease_thread_ and leases_, unless they are set.
  void StartLeaseKeeping();

  const ClientOptions options_;
  const Security security_;
  // Made at the first Grant.
  std::mutex leases_mutex_;
  // Keep-alives have their own thread and connections: on thread_ they would wait behind the
  // program's requests and callbacks.
  std::shared_ptr<SessionThread> lease_thread_;
  std::shared_ptr<LeaseKeeping> leases_;
  std::map<uint64_t, std::string> releases_;  // the names of ReleaseLater's pending requests
  uint64_t last_release_ = 0;
  std::condition_variable released_;
  KnownCollections collections_;
  std::once_flag watches_started_;
  std::shared_ptr<WatchThread> watches_;  // made by the first Watch
  std::atomic<size_t> unanswered_bytes_{0};
  std::atomic<uint64_t> discarded_at_{0};
  const std::shared_ptr<SessionThread> thread_;
};

}  // namespace kvd::client
