// What clients and operators do to a simulated cluster that looks after itself.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {

using shardctrler::Command;
using shardctrler::CommandKind;
using shardctrler::OperationKind;
using shardctrler::StoreState;

void World::ScheduleOperation() {
  scheduler_.After(milliseconds(operation_random_.Between(50, crowded_ ? 200 : 800)), [this] {
    if (!working_) return;
    Operate();
    ScheduleOperation();
  });
}

// Several shards, in whichever groups: what clients ask for is not all in one.
void World::Spread() {
  auto carry_out = [this](Command command) {
    command.kind = CommandKind::kOpen;
    auto begun = ControlNow(command);
    if (begun.ok()) AwaitOperation(begun->operation);
  };
  for (char digit : {'1', '2', '3', '4'}) {
    const std::string key = BusyPrefix() + digit;
    if (!Await([this] { return state() != nullptr; })) return;
    Command split;
    split.operation.kind = OperationKind::kSplit;
    split.operation.shard = state()->shards().At(key)->second.id;
    split.operation.key = key;
    carry_out(split);
  }
  if (!Await([this] { return state() != nullptr; })) return;
  std::vector<ShardId> shards;
  for (const auto& [start, shard] : state()->shards().shards()) shards.push_back(shard.id);
  std::vector<GroupId> groups;
  for (const auto& [id, group] : state()->groups()) groups.push_back(id);
  for (ShardId shard : shards) {
    Command move;
    move.operation.kind = OperationKind::kMove;
    move.operation.shard = shard;
    move.operation.to = groups[operation_random_.Below(groups.size())];
    carry_out(move);
  }
}

// Something that an operator might want; what makes no sense is refused.
void World::Operate() {
  const shardctrler::State* known = state();
  if (known == nullptr || known->shards().empty()) return;
  Random& random = operation_random_;
  Command command;
  command.kind = CommandKind::kOpen;
  auto shard = std::next(known->shards().shards().begin(),
                         static_cast<ptrdiff_t>(random.Below(known->shards().size())));
  command.operation.shard = shard->second.id;
  auto pick = random.Below(100);
  if (crowded_ && pick < 75) pick = 30;
  if (pick < 30) {
    auto group = std::next(known->groups().begin(),
                           static_cast<ptrdiff_t>(random.Below(known->groups().size())));
    command.operation.kind = OperationKind::kMove;
    command.operation.to = group->first;
  } else if (pick < 60) {
    command.operation.kind = OperationKind::kSplit;
    command.operation.key = absl::StrCat(random.Chance(0.2) ? "n" : BusyPrefix(), random.Below(6),
                                         random.Chance(0.5) ? "" : std::to_string(random.Below(9)));
    command.operation.by_hand = random.Chance(0.3);
  } else if (pick < 75) {
    command.operation.kind = OperationKind::kMerge;
  } else if (pick < 80) {
    command.kind = CommandKind::kSet;
    command.name = "shard-load-max";
    command.value = random.Between(10, 60);
  } else if (pick < 90) {
    for (const auto& [id, o] : known->operations()) {
      if (!shardctrler::IsOpen(o.phase) || random.Chance(0.5)) continue;
      command.kind = CommandKind::kAdvance;
      command.id = id;
      command.phase = shardctrler::Phase::kRunning;
      command.next = shardctrler::Phase::kCancelling;
      return Control(command);
    }
    return;
  } else if (pick < 95 && StoresThere() > 3) {
    command = DrainOrBack();
  } else {
    if (StoresThere() < static_cast<size_t>(options_.stores) + 3) AddStore();
    return;
  }
  Control(command);
}

// So many stay that groups keep three replicas: else what is damaged, or lost, may be all there is.
Command World::DrainOrBack() {
  Random& random = operation_random_;
  Command command;
  command.kind = CommandKind::kSetStoreState;
  command.store = AnyStore(random).id();
  command.state =
      StoresServing() > 3 && random.Chance(0.5) ? StoreState::kDraining : StoreState::kServing;
  return command;
}

namespace {

// However few dead keys make them: clients of a simulated cluster leave too few.
void RememberEmptyRanges(const NodeProcess& process, WorldReport* report) {
  for (const auto& [id, local] : process.node->groups().all()) {
    storage::EmptyRanges* empty = local.group->empty_ranges();
    if (empty == nullptr) continue;
    empty->SetWorth(1);
    report->empty_ranges += empty->size();
  }
}

}  // namespace

// A scan at whichever store; what it gives is compared with what was written.
void World::ScheduleScan() {
  scheduler_.After(milliseconds(operation_random_.Between(100, 1500)), [this] {
    if (!working_ || clients_.empty()) return;
    ScheduleScan();
    NodeStore& store = AnyStore(operation_random_);
    if (!store.running()) return;
    v1::ScanRequest request;
    request.set_reverse(operation_random_.Chance(0.4));
    if (operation_random_.Chance(0.5)) request.mutable_range()->set_start("k1");
    if (operation_random_.Chance(0.5)) request.mutable_range()->set_end("k4");
    request.set_page_bytes(1024);
    if (operation_random_.Chance(0.3)) request.set_limit(operation_random_.Between(1, 8));
    Scan(store, request);
  });
}

void World::WatchLeaders() {
  constexpr Duration kInterval = milliseconds(50);
  std::map<GroupId, bool> led;
  for (auto& [id, store] : stores_) {
    if (!store->running()) continue;
    for (const auto& [group, local] : store->node().groups().all()) {
      bool leads = local.group->ready();
      led[group] = led[group] || leads;
    }
  }
  bool all = std::all_of(led.begin(), led.end(), [](const auto& group) { return group.second; });
  for (auto& client : ending_keys_) {
    if (!all || !oracle_.AllIsServed()) client->NoteUnserved(kInterval);
  }
  scheduler_.After(kInterval, [this] { WatchLeaders(); });
}

void World::StartNewerClients() {
  // Outputs replace keys of others.
  if (outputs_ || jobs_ || options_.clients == 0) return;
  scheduler_.After(milliseconds(100), [this] {
    if (!working_) return;
    bool all = std::all_of(stores_.begin(), stores_.end(), [](const auto& item) {
      // One that is down may lead as soon as it is back.
      const NodeStore& store = *item.second;
      return store.lost() || store.kept_identity().version == kProgramClusterVersion;
    });
    if (!all) return StartNewerClients();
    if (!clocks_beyond_bound_) StartEndingKeys();
    if (!clocks_beyond_bound_) StartLeaseHolders();
    StartTransfers();
  });
}

void World::StartEndingKeys() {
  constexpr uint64_t kFirstNode = 2000;
  for (uint64_t i = 0; i < 2; ++i) {
    ending_keys_.push_back(std::make_unique<EndingKeys>(&scheduler_, &network_, kFirstNode + i,
                                                        std::max(options_.stores, 1)));
    ending_keys_.back()->Start();
  }
  WatchLeaders();
}

void World::StartLeaseHolders() {
  for (Node node : {Node{2200}, Node{2201}, Node{2202}}) {
    lease_holders_.push_back(
        std::make_unique<LeaseHolder>(&scheduler_, &network_, node, std::max(options_.stores, 1)));
    lease_holders_.back()->Start();
  }
}

void World::StartTransfers() {
  std::vector<Node> nodes = {2100, 2101};
  for (int i = 0; i < Transfers::kHolders; ++i) nodes.push_back(Transfers::kFirstHolder + i);
  for (Node node : nodes) {
    transfers_.push_back(
        std::make_unique<Transfers>(&scheduler_, &network_, node, std::max(options_.stores, 1)));
    transfers_.back()->Start();
  }
  for (Node node : {Node{2300}, Node{2301}, Node{2302}}) {
    list_appends_.push_back(
        std::make_unique<ListAppends>(&scheduler_, &network_, node, std::max(options_.stores, 1)));
    list_appends_.back()->Start();
  }
}

void World::Scan(NodeStore& store, const v1::ScanRequest& request) {
  NodeProcess& process = store.process();
  auto scan = std::make_shared<WorldRead>();
  scan->range = {request.range().start(), request.range().end()};
  scan->reverse = request.reverse();
  scan->limit = request.limit();
  scan->past = request.read().timestamp() != 0;
  scan->began = scheduler_.now();
  process.loop->Post([this, scan, request, &process] {
    if (options_.seed % 3 != 1) RememberEmptyRanges(process, &report_);
    process.scans.push_back(std::make_shared<service::ScanReader>(
        process.loop.get(), &process.node->dispatcher(), request));
    ReadOn(process.scans.back().get(), scan);
  });
}

void World::MultiGet(NodeStore& store, const std::vector<std::string>& keys) {
  service::RequestItem item;
  item.mutable_multi_get()->mutable_header();
  for (const std::string& key : keys) item.mutable_multi_get()->add_keys(key);
  WorldRead read;
  read.keys = keys;
  read.began = scheduler_.now();
  store.process().loop->Post([this, &store, item, read] {
    store.node().dispatcher().Execute(item, [this, read](const service::ResponseItem& answer) {
      if (answer.has_error()) return;
      WorldRead got = read;
      got.at = Timestamp(answer.multi_get().read_timestamp());
      for (int i = 0; i < answer.multi_get().items_size(); ++i) {
        const auto& found = answer.multi_get().items(i);
        if (found.found())
          got.rows.emplace_back(got.keys[static_cast<size_t>(i)], found.version().value());
      }
      got.ended = scheduler_.now();
      scans_.push_back(std::move(got));
    });
  });
}

void World::ReadOn(service::ScanReader* reader, const std::shared_ptr<WorldRead>& scan) {
  reader->Next([this, reader, scan](absl::StatusOr<v1::ScanResponse> page) {
    if (!page.ok()) return;
    Timestamp at(page->read_timestamp());
    KVD_CHECK(!scan->at || scan->at == at);
    scan->at = at;
    for (const auto& row : page->rows()) scan->rows.emplace_back(row.key(), row.version().value());
    if (!page->done()) return ReadOn(reader, scan);
    KVD_CHECK(scan->limit == 0 || scan->rows.size() <= scan->limit);
    // It tells nothing of what lies behind.
    if (scan->limit != 0 && scan->rows.size() == scan->limit) {
      const std::string& last = scan->rows.back().first;
      (scan->reverse ? scan->range.start : scan->range.end) = scan->reverse ? last : last + '\0';
    }
    scan->ended = scheduler_.now();
    scans_.push_back(*scan);
    ++report_.scans;
  });
}

}  // namespace kvd::sim
