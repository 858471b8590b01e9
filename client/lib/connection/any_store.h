// Blocking calls at whichever of some stores answers. Thread-safe.
#pragma once

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/lib/connection/liveness_check.h"
#include "client/lib/connection/process_mark.h"
#include "client/lib/connection/time_max.h"
#include "client/lib/session/cluster_choice.h"
#include "client/lib/session/store_rotation.h"
#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::client {

struct CallOptions {
  // Else it ends once it may have begun somewhere.
  bool repeatable = true;
  // So long a store may work for it: none is left earlier, and the deadline is not before.
  std::chrono::milliseconds takes{0};
  // If false, the call ends once each store has failed, unless one of them lacks a leader. Each
  // store then gets the time of `takes`, even beyond the deadline.
  bool awaits_stores = true;
  // Whether a failure after an attempt without a response is an unknown outcome. Call sets it for
  // the requests that change the cluster.
  bool changes = false;
  // Of the request. With a large one, the first store gets all the time, unless it freezes. Call
  // sets it.
  size_t bytes = 0;
  // The job or the bulk change that the request names; 0: none. Call sets it.
  uint64_t id = 0;
};

// Such an ID is valid only in the cluster that has issued it.
template <class Message>
uint64_t IssuedIdOf(const Message& message) {
  if constexpr (requires { message.job_id(); }) return message.job_id();
  if constexpr (requires { message.change_id(); }) return message.change_id();
  return 0;
}

class AnyStore {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // Requires: there is an address. With `choice`, the calls follow a fail-over.
  AnyStore(std::vector<std::string> addresses, std::chrono::milliseconds deadline,
           Security security, SharedChoice choice = nullptr)
      : deadline_(AtMostTimeMax(deadline)),
        security_(std::move(security)),
        choice_(std::move(choice)),
        stores_(std::move(addresses)) {}
  ~AnyStore();

  // One of a service's calls, at the first address that can be reached, from the one on that
  // answered last; again while none can, or what answers has no leader, until the deadline. Each
  // try has its share of what is left of it: an address that is silent leaves the others theirs.
  // `method` is the stub's.
  template <class Stub, class Request, class Response>
  absl::StatusOr<Response> Call(grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&,
                                                             Response*),
                                const Request& request, CallOptions options = {}) {
    options.changes |= ChangesCluster(request.GetTypeName());
    options.bytes = request.ByteSizeLong();
    options.id = IssuedIdOf(request);
    Response response;
    absl::Status status = Try(
        [&](const std::shared_ptr<grpc::Channel>& channel, Time until) {
          grpc::ClientContext context;
          context.set_deadline(until);
          if (!options.repeatable) return (Stub(channel).*method)(&context, request, &response);
          CallWatchdog watchdog(NewLivenessCheck(), &context);
          return watchdog.Finish((Stub(channel).*method)(&context, request, &response));
        },
        std::max(Deadline(), std::chrono::steady_clock::now() + options.takes), options);
    if (!status.ok()) return status;
    if (options.id == 0) NoteIssued(IssuedIdOf(response));
    return response;
  }

  // Whatever is to be done at a store, and over by `until`.
  using Attempt =
      std::function<grpc::Status(const std::shared_ptr<grpc::Channel>& channel, Time until)>;
  // As above. FAILED_PRECONDITION in a process that was forked since.
  absl::Status Try(const Attempt& attempt, Time end, const CallOptions& options = {});

  // For the store of the current attempt.
  LivenessCheck NewLivenessCheck() { return NewLivenessCheck(Next().first); }
  LivenessCheck NewLivenessCheck(std::string address);
  // The one that answered last did not go on: another one is tried first.
  void Skip();

  // From now on, as calls have it.
  Time Deadline() const { return std::chrono::steady_clock::now() + deadline_; }
  // To be tried behind the others; those that are known already are left out.
  void Add(const std::vector<std::string>& addresses);

 private:
  static bool ChangesCluster(std::string_view request_type);
  absl::Status TryInTurn(const Attempt& attempt, Time end, const CallOptions& options,
                         bool* maybe_applied);
  // Applies a change of the choice, and returns the choice.
  Binding FollowChoice();
  void NoteIssued(uint64_t id);
  // False if the ID may be that of a former cluster.
  bool IsCurrent(uint64_t id);
  // Waits until the channel is connected or has failed. Returns false if neither happens by
  // `until`, or if the store is frozen.
  bool AwaitConnection(const std::shared_ptr<grpc::Channel>& channel, Time until);
  // The channel that was used last, if it leads to this address, or else a new one.
  std::shared_ptr<grpc::Channel> ChannelTo(const std::string& address, ChannelUse use);
  // Where the next try goes, and how many there are.
  std::pair<std::string, size_t> Next();
  void Keep(const std::string& address, ChannelUse use,
            const std::shared_ptr<grpc::Channel>& channel);
  // The next try goes to another one.
  void Leave(const std::string& address);

  const ProcessMark process_;
  const std::chrono::milliseconds deadline_;
  const Security security_;
  const SharedChoice choice_;
  Mutex mutex_;
  uint64_t generation_ ABSL_GUARDED_BY(mutex_) = 0;  // of the choice
  ClusterId cluster_ ABSL_GUARDED_BY(mutex_);
  // Set by a move to another cluster: the lowest and the highest ID that was issued since.
  std::optional<std::pair<uint64_t, uint64_t>> issued_ ABSL_GUARDED_BY(mutex_);
  StoreRotation stores_ ABSL_GUARDED_BY(mutex_);
  // To the current store.
  std::map<ChannelUse, std::shared_ptr<grpc::Channel>> kept_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::client
