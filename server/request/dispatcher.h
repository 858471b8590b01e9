// Validates each request, and passes it to the part that executes it on the local replica of its
// key, or forwards it to the group's leader. The parts are in dispatch/. The entry point for unary
// calls, pipelines and the simulator. Lives on one loop.
#pragma once

#include <memory>
#include <utility>

#include "server/request/dispatch/leader_services.h"
#include "server/request/dispatch/read_path.h"
#include "server/request/dispatch/recipe_path.h"
#include "server/request/dispatch/write_path.h"
#include "server/request/protocol/history_view.h"
#include "server/request/protocol/translate.h"
#include "server/request/watch/watch_retries.h"

namespace kvd::service {

class Dispatcher {
 public:
  // Requests that went on to another store.
  uint64_t forwarded() const { return forwarding_.forwarded(); }
  const DispatcherOptions& options() const { return context_.options; }
  // All given outlive the dispatcher, which lives on `loop`. `forwarder` may be null: then nothing
  // is forwarded.
  Dispatcher(Loop* loop, Router* router, Forwarder* forwarder, Identity identity,
             const DispatcherOptions& options = {});
  // Requests that are held are refused.
  ~Dispatcher();

  // For groups on other loops of this store. Without it there are none.
  void set_loop_switch(LoopSwitch* loops) { forwarding_.set_loop_switch(loops); }
  // Gives turns to large reads that have waited. Without it, they continue immediately.
  void set_requests(std::shared_ptr<admission::RequestQueue> requests) {
    waiting_.set_requests(std::move(requests));
  }

  // Answers a get for a group on this loop, if that needs nobody else: the group may answer now,
  // and all that it takes is in memory. Whether it did.
  bool Answer(GroupId group, const RequestItem& item, ResponseItem* out);

  // Calls back exactly once, perhaps at once.
  void Execute(RequestItem item, ItemCallback done);
  // A hint that these keys are about to be read. Only the group of the first one benefits.
  void Prefetch(absl::Span<const std::string_view> keys);

  // The same for a request of this store's to etcd's keyspace, which no client may send.
  void ExecuteEtcd(RequestItem item, ItemCallback done);
  // Reads that wait for a revision up to this one go on: DataGroup::on_revision.
  void OnRevision(GroupId group, int64_t revision) { waiting_.OnRevision(group, revision); }

  // The shards of a group here have changed, or an output is published: what was held may go on.
  void OnShardsChanged();
  // Resumes the requests that wait for the group's leader: DataGroup::on_leader_known.
  void OnLeaderKnown(GroupId group) { waiting_.OnLeaderKnown(group); }

  // Looks after the group's parts of writes over several groups: DataGroup::on_transactions.
  void TendTransactions(GroupId group) { writes_.TendTransactions(group); }
  // Tells those who watch keys of the group, and who looks after leases: DataGroup::on_changes.
  void OnChanges(GroupId group);
  // See RecipeService::MarkCollections.
  void MarkCollections(const std::vector<std::string>& prefixes, uint64_t marked_at,
                       std::function<void(const absl::Status&)> done) {
    recipes_.service()->MarkCollections(prefixes, marked_at, std::move(done));
  }
  // Serves DataGroup::on_due_records.
  void ExpireRecords(std::vector<shard::DueRecord> records, std::function<void(bool)> done) {
    recipes_.service()->ExpireRecords(std::move(records), std::move(done));
  }
  // The cluster has at least this version.
  void RaiseClusterVersion(uint32_t version) { recipes_.service()->RaiseClusterVersion(version); }

  // Valid until the loop's next task.
  const HistoryView& history() const { return *history_; }
  void set_history(std::shared_ptr<const HistoryView> history) { history_ = std::move(history); }
  // As the controller has last told it. Valid until the loop's next task.
  const v1::ClusterRole& role() const { return role_; }
  void set_role(const v1::ClusterRole& role) { role_ = role; }
  // Records that a resume token was issued.
  void NoteWatched() { watched_ = true; }
  // Whether any was issued since the last call.
  bool TakeWatched() { return std::exchange(watched_, false); }
  watch::WatchRetries& watch_retries() { return watch_retries_; }

  const Identity& identity() const { return context_.identity; }
  Router* router() const { return context_.router; }
  // Adds the leases by owner, if this loop keeps them.
  void ListHoldings(std::vector<Holding>* out) const { leader_services_.ListHoldings(out); }
  uint64_t held() const { return waiting_.held(); }
  const served::Census& census() const { return recipes_.service()->census(); }
  const RefusalStreaks& refusals() const { return routing_.refusals(); }

 private:
  absl::Status Check(const RequestItem& item) const;
  served::Context RecipeContext();
  // `trusted`: the request may name the store's own keys, and is not intercepted.
  void Begin(RequestItem item, ItemCallback done, bool trusted);
  void Dispatch(const RequestPtr& request);
  void DeleteNothing(const RequestItem& item, const ItemCallback& done) const;
  // Responds with this store's copy of the map.
  void Locate(const RequestItem& item, const ItemCallback& done);

  DispatchContext context_;
  std::shared_ptr<const HistoryView> history_ = std::make_shared<HistoryView>();
  v1::ClusterRole role_;
  bool watched_ = false;
  watch::WatchRetries watch_retries_{context_.loop};
  RequestRouting routing_{&context_};
  RequestWaiting waiting_{&context_, &routing_};
  RequestForwarding forwarding_;
  ReadPath reads_{&context_, &routing_, &waiting_, &forwarding_};
  WritePath writes_{&context_, &routing_, &waiting_};
  LeaderServices leader_services_{&context_, &routing_, &waiting_};
  RecipePath recipes_{&routing_, &waiting_, RecipeContext()};
};

}  // namespace kvd::service
