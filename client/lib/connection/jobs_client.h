// The Jobs service at whichever store answers, in the protocol's own messages. Thread-safe.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "absl/status/statusor.h"
#include "client/lib/connection/cluster_survey.h"
#include "client/lib/connection/message_stream.h"
#include "client/lib/connection/store_finder.h"
#include "kvd/v1/jobs.grpc.pb.h"

namespace kvd::client {

inline bool IsOver(v1::JobStatus::State state) { return state >= v1::JobStatus::DONE; }

class JobsClient {
 public:
  using Time = AnyStore::Time;

  // Requires: there is an address. Other stores are found when something takes long. `cluster`: any
  // other one is refused; 0: whichever answers.
  JobsClient(const std::vector<std::string>& addresses, std::chrono::milliseconds deadline,
             uint64_t cluster = 0, const Security& security = nullptr)
      : stores_(addresses, deadline, security, NewChoice(addresses, cluster, security)),
        cluster_(cluster),
        finder_(&stores_, cluster) {}

  // See AnyStore.
  template <class Request, class Response>
  absl::StatusOr<Response> Call(grpc::Status (v1::Jobs::Stub::*method)(grpc::ClientContext*,
                                                                       const Request&, Response*),
                                const Request& request, CallOptions options = {}) {
    absl::Status status = cluster_ == 0 ? absl::OkStatus() : FindStores();
    if (!status.ok()) return status;
    // These run code of a user's, or ask all stores.
    bool runs_code =
        std::is_same_v<Request, v1::DryRunRequest> || std::is_same_v<Request, v1::SubmitJobRequest>;
    if (runs_code) options.takes = std::chrono::seconds(25);
    if (std::is_same_v<Request, v1::ExplainQueryRequest>) options.takes = std::chrono::seconds(25);
    if (std::is_same_v<Request, v1::FetchLogRequest>) options.takes = std::chrono::seconds(5);
    return stores_.Call(method, request, options);
  }
  // Returns the job's ID. Retries create no second job; `nonce` 0 selects a random one.
  absl::StatusOr<uint64_t> Submit(const v1::JobSpec& spec, uint64_t nonce = 0,
                                  const CallOptions& options = {});

  // Calls `seen` with the job at once and each time that something has changed, until it is over or
  // `seen` returns false; gives what it saw last. A store that goes away is replaced by another
  // one; an error only if none answers within a call's deadline. DEADLINE_EXCEEDED at `end`.
  absl::StatusOr<v1::JobStatus> Watch(uint64_t job, Time end,
                                      const std::function<bool(const v1::JobStatus&)>& seen);

 private:
  friend class ResultReader;

  // Makes all of the cluster's stores known, if that is some time ago.
  absl::Status FindStores() { return finder_.Find(); }

  AnyStore stores_;
  const uint64_t cluster_;
  StoreFinder finder_;
};

// The rows of a job's output, partition by partition, each row once: when a store goes away,
// another one goes on behind the last row. Used by one thread.
class ResultReader {
 public:
  // `partition`: only this one.
  ResultReader(JobsClient* client, uint64_t job, std::optional<uint32_t> partition);

  // Some rows of one partition; false: there are no more, or see status(). A partition without rows
  // comes too, as a page without any.
  bool Next(v1::FetchResultResponse* page);
  // Returns the next row, which is valid until the next call; null where Next returns false. A
  // reader is used with either Next or NextRow.
  v1::FetchResultResponse::Row* NextRow();
  // The partition of the row that NextRow has returned.
  uint32_t partition() const { return page_.partition(); }
  absl::Status status() const { return status_; }

 private:
  using Stream = MessageStream<v1::FetchResultResponse>;

  // Begins the partition, once more if need be, and reads its first page.
  bool Open(v1::FetchResultResponse* page);
  // The stream has ended: whether there is more to read.
  bool GoOn();
  // Leaves out what was given before the stream broke. False: nothing is left of the page.
  bool Take(v1::FetchResultResponse* page);

  JobsClient* const client_;
  const bool one_;
  v1::FetchResultRequest request_;
  std::unique_ptr<Stream> stream_;
  uint32_t partitions_ = 0;
  uint64_t given_ = 0;     // rows of the partition
  uint64_t read_ = 0;      // rows that this stream gave
  bool shown_ = false;     // a page of the partition was given
  bool finished_ = false;  // all was read, or nothing more can be
  // When the stream broke for the first time since a row was given.
  std::optional<AnyStore::Time> broken_;
  absl::Status status_;
  v1::FetchResultResponse page_;  // used by NextRow
  int next_row_ = 0;
};

}  // namespace kvd::client
