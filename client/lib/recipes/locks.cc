// Locks, semaphores and elections.
#include "client/lib/kv/recipe_call.h"
#include "client/lib/recipes/place.h"
#include "proto/types/error.h"

namespace kvd {
namespace {

absl::StatusOr<std::unique_ptr<Held>> Acquire(Client* client, std::string_view name,
                                              v1::AcquireRequest::Mode mode, uint64_t permits,
                                              const HoldOptions& options) {
  v1::AcquireRequest request;
  request.set_name(std::string(name));
  request.set_mode(mode);
  request.set_permits(permits);
  return recipes::Place::Acquire(client, std::move(request), options);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Held>> AcquireLock(Client* client, std::string_view name,
                                                  const HoldOptions& options) {
  return AcquirePermit(client, name, 1, options);
}

absl::StatusOr<std::unique_ptr<Held>> AcquireSharedLock(Client* client, std::string_view name,
                                                        const HoldOptions& options) {
  return Acquire(client, name, v1::AcquireRequest::SHARED, 0, options);
}

absl::StatusOr<std::unique_ptr<Held>> AcquirePermit(Client* client, std::string_view name,
                                                    uint64_t permits, const HoldOptions& options) {
  if (permits == 0) return LimitError("permits", 1, 0, "");
  return Acquire(client, name, v1::AcquireRequest::EXCLUSIVE, permits, options);
}

absl::StatusOr<std::unique_ptr<Held>> Lead(Client* client, std::string_view name,
                                           const HoldOptions& options) {
  return AcquireLock(client, name, options);
}

absl::StatusOr<Leader> AwaitLeader(Client* client, std::string_view name, uint64_t other_than,
                                   std::chrono::milliseconds wait) {
  v1::GetLeaderRequest request;
  request.set_name(std::string(name));
  request.set_other_than(other_than);
  for (client::RecipeWait waiting(wait); !waiting.over();) {
    *request.mutable_wait() = waiting.Next();
    auto leader = client::CallRecipe<kv::GetLeader>(client, request);
    if (!leader.ok()) return leader.status();
    if (leader->number() != other_than) return Leader{leader->number(), leader->owner()};
  }
  return absl::DeadlineExceededError("the leader has not changed");
}

}  // namespace kvd
