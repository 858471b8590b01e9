// The client's side of the protocol of one bulk change (kvd/v1/bulk.proto).
#pragma once

#include <atomic>
#include <memory>

#include "client/lib/bulk/bulk_connection.h"
#include "client/lib/bulk/row_sorter.h"
#include "client/lib/connection/process_mark.h"
#include "kvd/bulk.h"
#include "kvd/v1/bulk.grpc.pb.h"
#include "proto/foundation/runtime/periodic_thread.h"

namespace kvd::client {

// The payload that marks the error of IsBulkStale.
inline constexpr char kBulkStaleUrl[] = "kvd/bulk-stale";

// Used by one thread, except for Cancel. Its own thread keeps an open change alive.
class BulkChange {
 public:
  // Passes all rows to `visit`, once for each round. `opened` is the round's timestamp.
  using BlockSource =
      std::function<absl::Status(uint64_t opened, const RowSorter::BlockVisitor& visit)>;

  // `options` outlives it.
  BulkChange(std::shared_ptr<BulkConnection> connection, const BulkOptions* options)
      : connection_(std::move(connection)), options_(*options) {}
  ~BulkChange() { Close(); }
  BulkChange(const BulkChange&) = delete;
  BulkChange& operator=(const BulkChange&) = delete;

  // Opens the change. The sizes are 0 if they are unknown.
  absl::Status Begin(uint64_t rows, uint64_t bytes);
  // Stages and commits. `rows` is for progress reports. Requires: Begin has succeeded.
  absl::StatusOr<BulkResult> Commit(const BlockSource& source, uint64_t rows);
  // Cancels the change in the cluster if it is open.
  void Close();

  void Cancel() { cancelled_ = true; }
  // CANCELLED after Cancel, or if the options' flag is set.
  absl::Status CheckCancelled() const;
  uint64_t opened() const { return state_.opened(); }

 private:
  using Stub = v1::Bulk::Stub;
  using Response = absl::StatusOr<v1::ChangeResponse>;
  template <class Request>
  using Method = grpc::Status (Stub::*)(grpc::ClientContext*, const Request&, v1::ChangeResponse*);

  // Repeats the call after transient errors, until the retry timeout or a cancellation.
  template <class Request>
  Response Call(Method<Request> method, const Request& request);
  // Stores the response. An error if the change is cancelled, or no longer in this round.
  absl::Status Accept(Response response);
  absl::Status Stage(const BlockSource& source);
  absl::Status Publish();
  // After an error in Publish: OK if the change has committed nevertheless.
  absl::Status Resolve(const absl::Status& error);
  Response SendCancel();
  // Returns false once it has cancelled the change instead.
  bool KeepAlive(uint64_t id);
  void Report() const;

  const ProcessMark process_;
  const std::shared_ptr<BulkConnection> connection_;
  const BulkOptions& options_;
  std::atomic<bool> cancelled_ = false;
  v1::ChangeResponse state_;  // the latest response
  BulkProgress progress_;
  bool cancel_sent_ = false;
  std::unique_ptr<PeriodicThread> keeper_;
};

}  // namespace kvd::client
