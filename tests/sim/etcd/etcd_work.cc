#include "tests/sim/etcd/etcd_work.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "server/group/etcd/keyspace_reader.h"

namespace kvd::sim {
namespace {

namespace pb = etcdserverpb;

template <class Response, class Take>
void CallEtcd(NodeStore& store, const KeyspaceSpec& spec, const std::string& method,
              const auto& request, Take take) {
  SimEtcd::Post(store, spec, [=](const std::shared_ptr<SimEtcd>& etcd) {
    etcd->Begin(method, request, std::make_shared<SimReply<Response>>(take));
  });
}

}  // namespace

EtcdWork::EtcdWork(World* world, uint64_t seed, const std::string& keyspace)
    : world_(world), random_(seed), spec_{keyspace}, watchers_(3) {
  history_.watches = {{"", true}, {"a", false}, {"b1", true}};
  Tick();
}

void EtcdWork::Tick() {
  if (stopped_) return;
  world_->scheduler().After(milliseconds(random_.Between(1, 40)), [this] { Tick(); });
  NodeStore& store = world_->AnyStoreThere(random_);
  if (!store.running()) return;
  if (!open()) return Prepare(store);
  Tend(random_.Below(watchers_.size()), store);
  if (world_->scheduler().now() < until_) Begin(store);
}

void EtcdWork::Prepare(NodeStore& store) {
  const shardctrler::State* state = world_->state();
  if (state == nullptr || !random_.Chance(0.2)) return;
  if (spec_.name != kDefaultKeyspace) return PrepareNamed(*state, store);
  if (!state->etcd_group()) {
    shardctrler::Command set;
    set.kind = shardctrler::CommandKind::kSet;
    set.name = kEtcdKeyspaceSetting;
    set.value = 1;
    if (!state->lacks_etcd_group()) world_->Control(set);
    return;
  }
  etcd::wire::EtcdCommand command;
  command.set_open(state->etcd_group().value());
  SimEtcd::Post(store, spec_, [this, command](const auto& etcd) {
    etcd->api.client().Write(command, [this](auto& answer) {
      if (answer.ok()) known_ = std::max(known_, answer->revision());
    });
  });
}

void EtcdWork::PrepareNamed(const shardctrler::State& state, NodeStore& store) {
  const shardctrler::KeyspaceRecord* record = state.FindKeyspace(spec_.name);
  if (record == nullptr || record->spec.deleted) {
    if (state.identity().version >= kKeyspacesClusterVersion)
      world_->Control({.kind = shardctrler::CommandKind::kKeyspace, .keyspace = {.spec = spec_}});
    return;
  }
  if (!record->group) return;
  spec_ = record->spec;
  SimEtcd::Post(store, spec_, [this](const auto& etcd) {
    etcd->api.client().Read({}, etcd::Freshness::kLinearizable, [this](auto& answer) {
      if (!answer.ok() || open()) return;
      known_ = history_.first_revision = answer->revision();
      for (Watcher& w : watchers_) w.next = known_ + 1;
    });
  });
}

std::string EtcdWork::AnyKey() {
  const char* letter = random_.Chance(0.5) ? "a" : "b";
  return absl::StrCat(letter, random_.Below(12));
}

void EtcdWork::Put(const std::string& key, int64_t lease, pb::RequestOp* op) {
  op->mutable_request_put()->set_key(key);
  op->mutable_request_put()->set_value(absl::StrCat("v", ++values_));
  op->mutable_request_put()->set_lease(lease);
}

void EtcdWork::Begin(NodeStore& store) {
  uint64_t pick = random_.Below(100);
  // Keys that end would keep the world from coming to rest.
  bool early = world_->scheduler().now() + std::chrono::seconds(6) < until_;
  if (pick < 25) return Range(store);
  if (pick < 30 && early) return PutWithLease(store);
  if (pick < 40 && early) return WriteAsKvd(store);
  if (pick < 43) return Compact(store);
  pb::TxnRequest txn;
  std::string key = AnyKey();
  if (pick < 50) {
    pb::DeleteRangeRequest* deletion = txn.add_success()->mutable_request_delete_range();
    deletion->set_key(key);
    deletion->set_range_end(PrefixEnd(key));
    deletion->set_prev_kv(true);
    return Transact(store, txn);
  }
  Put(key, 0, txn.add_success());
  if (pick >= 75) {
    pb::Compare* compare = txn.add_compare();
    compare->set_key(key);
    compare->set_target(pb::Compare::MOD);
    compare->set_mod_revision(changed_[key]);
    Put(key + "/beside", 0, txn.add_success());
    txn.add_failure()->mutable_request_range()->set_key(key);
  }
  Transact(store, txn);
}

void EtcdWork::Transact(NodeStore& store, const pb::TxnRequest& request) {
  CallEtcd<pb::TxnResponse>(store, spec_, "Txn", request,
                            [this, request, known = known_](const pb::TxnResponse& response) {
                              known_ = std::max(known_, response.header().revision());
                              history_.answered.push_back({request, response, known});
                            });
}

void EtcdWork::Range(NodeStore& store) {
  EtcdHistory::Answered read;
  pb::RangeRequest& range = *read.request.add_success()->mutable_request_range();
  range.set_key(AnyKey());
  if (random_.Chance(0.5)) range.set_range_end("z");
  if (random_.Chance(0.3))
    range.set_revision(std::max<int64_t>(known_ - static_cast<int64_t>(random_.Below(30)),
                                         history_.first_revision));
  range.set_serializable(random_.Chance(0.3));
  read.known = range.serializable() ? 0 : known_;
  CallEtcd<pb::RangeResponse>(store, spec_, "Range", range,
                              [this, read](const auto& response) mutable {
                                known_ = std::max(known_, response.header().revision());
                                read.response.set_succeeded(true);
                                *read.response.mutable_header() = response.header();
                                *read.response.add_responses()->mutable_response_range() = response;
                                history_.answered.push_back(read);
                              });
}

void EtcdWork::PutWithLease(NodeStore& store) {
  pb::LeaseGrantRequest grant;
  grant.set_id(static_cast<int64_t>(leases_.size()) + 1);
  grant.set_ttl(kLeaseTime.count());
  leases_[grant.id()] = world_->scheduler().now();
  CallEtcd<pb::LeaseGrantResponse>(
      store, spec_, "LeaseGrant", grant, [this, &store](const auto& lease) {
        pb::TxnRequest txn;
        // No client writes the first key again; the second may lose its lease.
        Put(absl::StrCat("lease", lease.id()), lease.id(), txn.add_success());
        Put(AnyKey(), lease.id(), txn.add_success());
        Transact(store, txn);
      });
}

// Over two groups, and with the etcd key last; or with a time to live.
void EtcdWork::WriteAsKvd(NodeStore& store) {
  RequestItem item;
  for (const std::string& key : {std::string("-beside"), EtcdPrefixOf(spec_.name) + AnyKey()}) {
    v1::BatchOperation* op = item.mutable_batch()->add_operations();
    op->set_key(key);
    op->mutable_put()->set_value(absl::StrCat("v", ++values_));
    if (IsInEtcdRegion(key) && random_.Chance(0.3)) op->mutable_put()->set_ttl_ms(300);
  }
  SimEtcd::Post(store, spec_, [this, item, &store](const auto&) {
    store.node().dispatcher().Execute(item, [this](const ResponseItem& out) {
      if (absl::IsFailedPrecondition(service::ErrorOf(out))) wrong_ = out.ShortDebugString();
    });
  });
}

// Leaves the history that the watches still need, with previous values.
void EtcdWork::Compact(NodeStore& store) {
  pb::CompactionRequest request;
  request.set_revision(known_);
  for (const Watcher& w : watchers_) request.set_revision(std::min(request.revision(), w.next - 1));
  CallEtcd<pb::CompactionResponse>(store, spec_, "Compact", request, [](const auto&) {});
}

void EtcdWork::Tend(size_t watch, NodeStore& store) {
  Watcher& w = watchers_[watch];
  if (w.reply == nullptr || w.reply->ended || random_.Chance(0.03)) return Watch(watch, store);
  NodeStore& there = world_->store(w.store.value());
  if (!there.running() || there.starts() != w.starts) return Watch(watch, store);
  bool stalls = random_.Chance(0.2), asks = random_.Chance(0.3);
  SimEtcd::Post(there, spec_, [&w, reply = w.reply, stalls, asks](const auto&) {
    std::shared_ptr<etcd::Call> call = w.call.lock();
    if (call == nullptr || w.reply != reply) return;
    reply->stalled = stalls;
    if (!stalls) call->OnDrained();
    pb::WatchRequest progress;
    progress.mutable_progress_request();
    if (asks) SimEtcd::Send(call.get(), progress);
  });
}

void EtcdWork::Watch(size_t watch, NodeStore& store) {
  Watcher& w = watchers_[watch];
  if (w.reply != nullptr) {
    w.reply->ended = true;
    NodeStore& there = world_->store(w.store.value());
    if (there.running() && there.starts() == w.starts) {
      SimEtcd::Post(there, spec_, [call = w.call](const auto&) {
        if (auto open = call.lock()) open->Cancel();
      });
    }
  }
  w.reply = std::make_shared<SimReply<pb::WatchResponse>>(
      [this, watch](const auto& response) { Take(watch, response); });
  w.call.reset();
  w.store = store.id();
  w.starts = store.starts();
  pb::WatchRequest request;
  pb::WatchCreateRequest* create = request.mutable_create_request();
  create->set_key(history_.watches[watch].prefix);
  create->set_range_end(create->key().empty() ? "z" : PrefixEnd(create->key()));
  create->set_prev_kv(history_.watches[watch].prev_kv);
  create->set_progress_notify(true);
  create->set_start_revision(w.next);
  SimEtcd::Post(store, spec_, [&w, request, reply = w.reply](const auto& etcd) {
    if (w.reply == reply) w.call = etcd->Begin("Watch", request, reply);
  });
}

// As etcd's client does, a watch resumes behind its last event or progress notification.
void EtcdWork::Take(size_t watch, const pb::WatchResponse& response) {
  Watcher& w = watchers_[watch];
  if (response.canceled()) wrong_ = response.ShortDebugString();
  if (response.created()) return;
  if (response.events().empty()) w.next = std::max(w.next, response.header().revision() + 1);
  for (const mvccpb::Event& event : response.events()) {
    history_.watches[watch].events.push_back(event);
    bool deleted = event.type() == mvccpb::Event::DELETE;
    changed_[event.kv().key()] = deleted ? 0 : event.kv().mod_revision();
    w.next = event.kv().mod_revision() + 1;
    if (!deleted || !event.kv().key().starts_with("lease")) continue;
    Duration lasted = world_->scheduler().now() - leases_.at(event.prev_kv().lease());
    shortest_lease_ = std::min(shortest_lease_, lasted);
  }
}

// The index must have the same keys, stamps and sizes as the keyspace.
std::string EtcdWork::CheckIndex() {
  const shard::DataGroup* group = nullptr;
  bool built = world_->Await([&] {
    if (world_->state() == nullptr) return false;
    GroupId id = world_->state()->shards().At(EtcdPrefixOf(spec_.name))->second.group;
    if (world_->Leader(id) == nullptr) return false;
    group = world_->Leader(id)->node().groups().Find(id)->group.get();
    return group->meta().etcd.index.Covers(group->meta().clock);
  });
  if (!built) return "the index is not built";
  const etcd::Keyspace& keyspace = group->meta().etcd;
  etcd::KeyspaceReader reader(&group->engine(), group->group(), &keyspace, nullptr,
                              group->meta().clock);
  std::map<std::string, std::pair<std::string, uint64_t>> keys, indexed;
  uint64_t bytes = 0;
  auto read = reader.Scan(KeyRange(), reader.now(), [&](const etcd::Row& row) {
    bool of_index = row.key.starts_with(etcd::kIndexPrefix);
    uint64_t size =
        of_index ? etcd::IndexedBytes(row.value) : etcd::ChargedBytes(row.key, row.value);
    (of_index ? indexed : keys)[std::string(WithoutEtcdPrefix(row.key))] = {row.stamp.Encode(),
                                                                            size};
    bytes += of_index ? 0 : size;
    return true;
  });
  if (!read.ok() || keys != indexed) return "the index differs from the keys";
  return bytes == keyspace.index.live_bytes ? "" : "the size differs from that of the keys";
}

std::string EtcdWork::Finish() {
  if (!world_->Await([this] { return open(); })) return "the keyspace is not opened";
  world_->Elapse(std::chrono::seconds(5));
  pb::TxnRequest last;
  last.add_success()->mutable_request_range()->set_key("lease");
  last.mutable_success(0)->mutable_request_range()->set_range_end("leasf");
  size_t before = history_.answered.size();
  Transact(*world_->Leader(), last);
  bool all = world_->Await([&] {
    return history_.answered.size() > before &&
           std::all_of(watchers_.begin(), watchers_.end(),
                       [this](const Watcher& w) { return w.next > known_; });
  });
  if (!wrong_.empty()) return wrong_;
  if (!all) return absl::StrCat("no last read, or a watch does not reach revision ", known_);
  if (history_.answered.back().response.responses(0).response_range().count() != 0)
    return "keys outlive their leases";
  return history_.Check() + CheckIndex();
}

}  // namespace kvd::sim
