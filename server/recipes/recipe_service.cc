#include "server/recipes/recipe_service.h"

#include <algorithm>
#include <set>

#include "proto/foundation/encoding/bytes.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"
#include "server/recipes/collection/bypassed_collections.h"
#include "server/recipes/collection/collections.h"
#include "server/recipes/collection/direct_write.h"
#include "server/recipes/collection/record_expiry.h"
#include "server/recipes/collection/repair_mark.h"
#include "server/recipes/lock/counter.h"
#include "server/recipes/lock/lock.h"
#include "server/recipes/queue/consumers.h"
#include "server/recipes/queue/contents.h"
#include "server/request/protocol/translate.h"

namespace kvd::served {

struct RecipeService::Parts {
  struct OpenCall {
    CallPtr call;
    GroupId group;
  };

  explicit Parts(Context given) : context(std::move(given)) {
    context.execute = [this, execute = context.execute](RequestItem request, auto done) {
      NoteMarks(request.batch());
      execute(std::move(request), std::move(done));
    };
  }

  // Lets the census confirm the repair marks that this store writes or reads.
  void NoteMarks(const v1::BatchRequest& batch);
  void NoteMarks(const RequestItem& request, const ResponseItem& response);

  CallPtr Open(RequestItem request, GroupId group, Done done);
  void Dispatch(const CallPtr& call);
  void Withdraw(const CallPtr& call);

  Context context;
  Census census{&context};
  Runner runner{&context};
  ItemOperations items{&runner, std::bind_front(&Census::NoteQueue, &census)};
  Registry<Consumers> consumers{context.loop, [this](const std::string& name) {
                                  return std::make_shared<Consumers>(&runner, &items, name);
                                }};
  Registry<Lock> locks{context.loop, [this](const std::string& name) {
                         return std::make_shared<Lock>(&runner, name);
                       }};
  Collections collections{&runner};
  std::map<uint64_t, OpenCall> calls;
  uint64_t last_call = 0;
  std::set<std::pair<uint64_t, uint64_t>> waits;  // the IDs of each wait and its call
};

void RecipeService::Parts::NoteMarks(const v1::BatchRequest& batch) {
  for (const auto* branch : {&batch.operations(), &batch.otherwise()}) {
    for (const v1::BatchOperation& operation : *branch) {
      if (operation.put().value() == kRepairMarkValue)
        census.NoteDamaged(operation.key().substr(0, operation.key().rfind('/')));
    }
  }
}

void RecipeService::Parts::NoteMarks(const RequestItem& request, const ResponseItem& response) {
  if (!response.write_record().needs_repair() && !response.find_records().needs_repair() &&
      !response.get_collection().needs_repair())
    return;
  const std::string& name = RoutingKey(request);
  census.NoteDamaged(name.substr(0, name.size() - (name.ends_with('/') ? 1 : 0)));
}

CallPtr RecipeService::Parts::Open(RequestItem request, GroupId group, Done done) {
  const uint64_t id = ++last_call, wait = WaitOf(request).id();
  auto close = [this, id, wait, done = std::move(done)](Call* call, ResponseItem response) {
    const auto open = calls.extract(id);
    waits.erase({wait, id});
    NoteMarks(call->request(), response);
    done(std::move(response), call->token());
  };
  auto call = std::make_shared<Call>(context.loop, std::move(request), std::move(close));
  calls.emplace_hint(calls.end(), id, OpenCall{call, group});
  if (wait != 0) waits.emplace(wait, id);
  return call;
}

void RecipeService::Parts::Dispatch(const CallPtr& call) {
  const std::string& name = RoutingKey(call->request());
  switch (call->request().request_case()) {
    case RequestItem::kAcquire: return locks.Of(name)->Acquire(call);
    case RequestItem::kRelease: return locks.Of(name)->Release(call);
    case RequestItem::kGetLeader: return locks.Of(name)->GetLeader(call);
    case RequestItem::kPush: return items.Push(call);
    case RequestItem::kTake: return consumers.Of(name)->Take(call);
    case RequestItem::kFinish: return items.Finish(call);
    case RequestItem::kCancelItem: return items.Cancel(call);
    case RequestItem::kGetQueue: return GetQueue(&runner, call);
    case RequestItem::kWithdraw: return Withdraw(call);
    default: return collections.Execute(call);
  }
}

void RecipeService::Parts::Withdraw(const CallPtr& call) {
  const uint64_t id = call->request().withdraw().wait_id();
  for (auto wait = waits.lower_bound({id, 0}); wait != waits.end() && wait->first == id; ++wait)
    calls.at(wait->second).call->Withdraw();
  call->Respond();
}

RecipeService::RecipeService(Context context)
    : parts_(std::make_unique<Parts>(std::move(context))) {}

RecipeService::~RecipeService() {
  while (!parts_->calls.empty()) {
    const CallPtr call = parts_->calls.begin()->second.call;
    call->Respond(IsRead(call->request()) ? absl::UnavailableError("the store is stopping")
                                          : OutcomeUnknownError("the store is stopping"));
  }
}

const Census& RecipeService::census() const { return parts_->census; }

uint32_t RecipeService::cluster_version() const { return parts_->context.cluster_version; }

void RecipeService::RaiseClusterVersion(uint32_t version) {
  parts_->context.cluster_version = std::max(cluster_version(), version);
}

void RecipeService::Execute(RequestItem request, GroupId group, Done done) {
  const CallPtr call = parts_->Open(std::move(request), group, std::move(done));
  if (!call->request().has_acquire() && !call->request().has_push()) return parts_->Dispatch(call);
  const std::string keys = RoutingKey(call->request()) + '/';
  const std::string_view collection = collections::PrefixOfKey(keys);
  if (collection.empty() || !MarksBypasses(parts_->context)) return parts_->Dispatch(call);
  // The keys of this lock or queue would lie among the records or entries of a collection.
  MarkCollections({std::string(collection)}, 0, [this, call](const absl::Status& status) {
    status.ok() || IsOutOfSpace(status) ? parts_->Dispatch(call)
                                        : call->Respond(BusyError(FromAbsl(status.message()), 50));
  });
}

void RecipeService::EndWaits(GroupId group) {
  for (const auto& [id, open] : parts_->calls) {
    if (open.group == group && WaitOf(open.call->request()).continues()) open.call->EndWait();
  }
}

bool RecipeService::Concerns(const RequestItem& write) const {
  // A store that has just started may not know yet that counters expire.
  return (write.has_batch() &&
          RestartedCounter(write.batch(), parts_->context.loop->WallMillis()) != nullptr) ||
         (cluster_version() >= kServedRecipesClusterVersion && !BypassedCollections(write).empty());
}

void RecipeService::Intercept(RequestItem write, std::function<void(ResponseItem)> done) {
  auto respond = [id = write.id(), done = std::move(done)](ResponseItem response, uint64_t) {
    response.set_id(id);
    done(std::move(response));
  };
  const CallPtr call = parts_->Open(std::move(write), GroupId(), std::move(respond));
  if (RestartedCounter(call->request().batch(), parts_->context.loop->WallMillis()) == nullptr)
    return ExecuteDirectWrite(&parts_->runner, call);
  auto request = std::make_shared<RequestItem>();
  auto seed = [this, call, request](Transaction& t) {
    *request = call->request();
    const absl::StatusOr<bool> restarts = SeedCounter(parts_->context, t, request->batch());
    if (restarts.value_or(false)) PreventRestart(request->mutable_batch());
    return restarts.status();
  };
  parts_->runner.Run(call->header().owner(), seed, [this, call, request](const Outcome& outcome) {
    if (!outcome.status.ok()) return call->Respond(outcome.status);
    parts_->context.execute(std::move(*request),
                            [call](ResponseItem response) { call->Relay(std::move(response)); });
  });
}

void RecipeService::MarkCollections(const std::vector<std::string>& prefixes, uint64_t marked_at,
                                    std::function<void(const absl::Status&)> done) {
  auto candidates =
      std::make_shared<std::vector<collections::Keys>>(prefixes.begin(), prefixes.end());
  auto select = [candidates, marked_at](Transaction& t) {
    return marked_at == 0 ? absl::OkStatus() : KeepMarked(t, marked_at, candidates.get());
  };
  auto mark = [this, candidates, done = std::move(done)](const Outcome& selected) {
    // Without the history, any of them may have had the mark.
    if (!selected.status.ok() && !absl::IsOutOfRange(selected.status)) return done(selected.status);
    parts_->runner.Run(
        /*owner=*/0, [candidates](Transaction& t) { return MarkIndexed(t, *candidates); },
        [done](const Outcome& outcome) { done(outcome.status); });
  };
  parts_->runner.Run(/*owner=*/0, select, mark);
}

void RecipeService::ExpireRecords(std::vector<shard::DueRecord> records,
                                  std::function<void(bool)> done) {
  parts_->runner.Run(
      /*owner=*/0,
      [this, records = std::move(records)](Transaction& t) {
        return DeleteDueRecords(parts_->context, t, records);
      },
      [done = std::move(done)](const Outcome& outcome) { done(outcome.status.ok()); });
}

}  // namespace kvd::served
