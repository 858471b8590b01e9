#include "tests/sim/world/bulk_work.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {
namespace {

constexpr Duration kBulkCallTimeout = milliseconds(1200);
constexpr size_t kBulkClientsMax = 4;

bool IsInChange(const BulkLedger::Change& change, const std::string& key) {
  return std::ranges::any_of(change.parts,
                             [&key](const auto& part) { return part.range.Contains(key); });
}

}  // namespace

BulkWork::BulkWork(World* world, WorldReport* report, uint64_t seed, int stores)
    : world_(world),
      report_(report),
      random_(seed),
      traffic_(&world->network(), &world->scheduler(), stores, &ledger_, report) {}

const std::string& BulkWork::AnyKey() {
  return BulkLedger::Keys()[random_.Below(BulkLedger::Keys().size())];
}

void BulkWork::Start() {
  working_ = true;
  // With the default, no safe point would pass a range tombstone.
  if (random_.Chance(0.8)) {
    shardctrler::Command command;
    command.kind = shardctrler::CommandKind::kSet;
    command.name = "undo-window-s";
    command.value = random_.Below(3);
    world_->scheduler().After(milliseconds(1500), [this, command] { world_->Control(command); });
  }
  Tick();
}

void BulkWork::Tick() {
  if (idle()) return;
  world_->scheduler().After(milliseconds(random_.Between(5, 40)), [this] { Tick(); });
  if (working_ && clients_.size() < kBulkClientsMax && random_.Chance(0.2)) AddClient();
  std::vector<uint64_t> ready;
  for (const auto& [id, client] : clients_) {
    if (client.call == 0 || world_->scheduler().now() >= client.called + kBulkCallTimeout)
      ready.push_back(id);
  }
  for (uint64_t id : ready) {
    NodeStore& store = world_->AnyStoreThere(random_);
    if (store.running()) Advance(id, store);
  }
  if (working_) Disturb();
}

void BulkWork::Disturb() {
  if (traffic_.pending() < 3 && random_.Chance(0.15)) traffic_.Transact();
  if (random_.Chance(0.03)) world_->Reshape(random_, AnyKey());
  NodeStore& store = world_->AnyStoreThere(random_);
  if (!store.running() || !random_.Chance(0.2)) return;
  if (random_.Chance(0.5)) {
    std::set<std::string> keys = {AnyKey(), AnyKey(), AnyKey()};
    return world_->MultiGet(store, {keys.begin(), keys.end()});
  }
  v1::ScanRequest request;
  request.mutable_range()->set_start(random_.Chance(0.5) ? BulkLedger::Range().start : AnyKey());
  request.mutable_range()->set_end(BulkLedger::Range().end);
  request.set_reverse(random_.Chance(0.4));
  request.set_page_bytes(1024);
  if (random_.Chance(0.3)) request.set_limit(random_.Between(1, 8));
  world_->Scan(store, request);
}

void BulkWork::AddClient() {
  Client& client = clients_[++last_id_];
  BulkLedger::Change& change = client.change;
  change.exclusive = random_.Chance(0.2);
  std::set<std::string> bounds;
  if (random_.Chance(0.2)) bounds = {BulkLedger::Range().start, BulkLedger::Range().end};
  // Short ranges let several changes run at once.
  const std::vector<std::string>& keys = BulkLedger::Keys();
  size_t first = random_.Below(keys.size() - 10);
  for (size_t count = 2 * random_.Between(1, 2); bounds.size() < count;)
    bounds.insert(keys[first + random_.Below(11)]);
  for (auto it = bounds.begin(); it != bounds.end(); std::advance(it, 2))
    change.parts.push_back({{*it, *std::next(it)}, !change.exclusive && random_.Chance(0.6)});
  client.has_rows = !change.exclusive;
  if (client.has_rows && random_.Chance(0.6)) DrawRows(last_id_, &change);
  constexpr Plan kOthers[] = {Plan::kCancel, Plan::kAbandon, Plan::kCancelDuringCommit};
  if (random_.Chance(0.2)) client.plan = kOthers[random_.Below(3)];
  client.timeout_ms = client.plan == Plan::kAbandon ? 1000 : random_.Between(1000, 8000);
}

void BulkWork::DrawRows(uint64_t id, BulkLedger::Change* change) {
  bool expiries = random_.Chance(0.3);
  for (const std::string& key : BulkLedger::Keys()) {
    if (!IsInChange(*change, key) || random_.Chance(0.3)) continue;
    std::optional<std::string>& value = change->rows[key];
    if (random_.Chance(0.15)) continue;
    value =
        absl::StrCat(expiries && random_.Chance(0.3) ? BulkLedger::kExpiring : "", "change ", id);
  }
}

void BulkWork::Advance(uint64_t id, NodeStore& store) {
  Client& client = clients_.at(id);
  client.call = ++last_call_;
  client.called = world_->scheduler().now();
  auto done = std::bind_front(&BulkWork::OnResponse, this, id, client.call);
  if (client.known.state() == v1::ChangeResponse::STAGING) {
    if (!client.has_rows) return ReadForUndo(id);
    // Staged rows delay moves, so groups rarely lose them. This report starts a round all the same.
    if (client.staging_rows == 0 && !client.commit_sent && random_.Chance(0.05)) {
      internal::v1::BulkRequest request;
      request.mutable_report()->set_change_id(client.known.change_id());
      request.mutable_report()->set_attempt(client.attempt);
      request.mutable_report()->set_lost(true);
      return CallBulk(store, request, done);
    }
    if (client.staged < client.change.rows.size()) {
      if (client.staging_rows == 0) BuildBlocks(&client);
      return CallStageBlocks(store, client.staging, done);
    }
    if (client.plan == Plan::kAbandon) {
      ++report_->bulk_abandoned;
      clients_.erase(id);
      return;
    }
  }
  CallBulk(store, NextRequest(id, &client), done);
}

internal::v1::BulkRequest BulkWork::NextRequest(uint64_t id, Client* client) {
  internal::v1::BulkRequest request;
  uint64_t change_id = client->known.change_id();
  if (change_id == 0) {
    v1::BeginChangeRequest* begin = request.mutable_begin();
    request.set_wants_record(true);
    begin->set_request_id(id);
    begin->set_exclusive(client->change.exclusive);
    begin->set_timeout_ms(client->timeout_ms);
    for (const BulkLedger::Part& part : client->change.parts) {
      v1::ChangeRange* range = begin->add_ranges();
      range->mutable_range()->set_start(part.range.start);
      range->mutable_range()->set_end(part.range.end);
      range->set_replace(part.replace);
    }
  } else if (client->plan == Plan::kCancel ||
             (client->plan == Plan::kCancelDuringCommit && client->commit_sent)) {
    request.mutable_cancel()->set_change_id(change_id);
  } else {
    request.mutable_commit()->set_change_id(change_id);
    request.mutable_commit()->set_round(client->known.round());
    request.mutable_commit()->set_rows(client->change.rows.size());
    client->commit_sent = true;
    // The cancellation does not wait for the response.
    if (client->plan == Plan::kCancelDuringCommit) client->called = kLongAgo;
  }
  return request;
}

void BulkWork::ReadForUndo(uint64_t id) {
  const Client& reading = clients_.at(id);
  traffic_.Read(Timestamp(reading.known.opened()),
                [this, id, call = reading.call](Timestamp, const auto& found) {
                  Client* client = EndCall(id, call);
                  if (client == nullptr) return;
                  client->has_rows = true;
                  if (!found) {
                    client->plan = Plan::kCancel;
                    return;
                  }
                  for (const std::string& key : BulkLedger::Keys()) {
                    auto value_in = [&key](const BulkLedger::Values& values) {
                      return values.contains(key) ? std::optional(values.at(key)) : std::nullopt;
                    };
                    if (IsInChange(client->change, key) && value_in(earlier_) != value_in(*found))
                      client->change.rows[key] = value_in(earlier_);
                  }
                  earlier_ = *found;
                });
}

// Blocks of a few rows, which often cross from one range or group to the next.
void BulkWork::BuildBlocks(Client* client) {
  v1::StageBlocksRequest& request = client->staging;
  request.Clear();
  request.set_change_id(client->known.change_id());
  request.set_round(client->known.round());
  const BulkLedger::Rows& rows = client->change.rows;
  RowBlockBuilder builder;
  for (auto it = std::next(rows.begin(), static_cast<ptrdiff_t>(client->staged));
       it != rows.end() && request.blocks_size() < 3; ++it) {
    BlockRow row{.key = it->first, .deletes = !it->second};
    if (it->second) row.value = *it->second;
    if (row.value.starts_with(BulkLedger::kExpiring))
      row.expires_at_ms = MillisOf(Timestamp(client->known.opened())) + random_.Below(3000);
    builder.Add(row);
    ++client->staging_rows;
    if (random_.Chance(0.25)) request.add_blocks(builder.Finish());
  }
  if (!builder.empty()) request.add_blocks(builder.Finish());
}

BulkWork::Client* BulkWork::EndCall(uint64_t id, uint64_t call) {
  auto it = clients_.find(id);
  if (it == clients_.end() || it->second.call != call) return nullptr;
  it->second.call = 0;
  return &it->second;
}

void BulkWork::OnResponse(uint64_t id, uint64_t call,
                          const absl::StatusOr<internal::v1::BulkResponse>& response) {
  const absl::Status& status = response.status();
  KVD_CHECK_MSG(
      !absl::IsInvalidArgument(status) && !absl::IsNotFound(status) && !absl::IsInternal(status),
      status.ToString());
  Client* client = EndCall(id, call);
  if (client == nullptr) return;
  client->problem = std::string(status.message());
  if (absl::IsAborted(status) && client->known.change_id() == 0) clients_.erase(id);
  if (!status.ok()) return;
  const v1::ChangeResponse& change = response->change();
  if (change.state() >= v1::ChangeResponse::COMMITTED) return Finish(id, change);
  KVD_CHECK(change.round() >= client->known.round());
  client->staged += std::exchange(client->staging_rows, 0);
  if (change.round() > client->known.round() && client->known.change_id() != 0) {
    ++report_->bulk_rounds;
    client->staged = 0;
    client->has_rows = !client->change.exclusive;
    if (!client->has_rows) client->change.rows.clear();
  }
  if (client->attempt == 0) client->attempt = response->record().attempt();
  client->known = change;
}

void BulkWork::Finish(uint64_t id, const v1::ChangeResponse& response) {
  Client client = std::move(clients_.extract(id).mapped());
  if (response.state() == v1::ChangeResponse::CANCELLED) {
    KVD_CHECK_MSG(!absl::StrContains(response.reason(), "rows are staged"), response.reason());
    ++report_->bulk_cancelled;
    return;
  }
  KVD_CHECK(client.commit_sent && response.round() == client.known.round());
  BulkLedger::Change& change = client.change;
  change.opened = Timestamp(client.known.opened());
  change.committed = Timestamp(response.committed());
  change.acknowledged = world_->scheduler().now();
  ++report_->bulk_committed;
  report_->bulk_undos += change.exclusive ? 1 : 0;
  report_->bulk_range_deletes += change.rows.empty() && change.parts.front().replace ? 1 : 0;
  ledger_.Add(std::move(change));
}

std::string BulkWork::Describe() const {
  std::string text;
  for (const auto& [id, client] : clients_) {
    absl::StrAppend(&text, "bulk change ", client.known.ShortDebugString(), ": ", client.problem,
                    "\n");
  }
  return text;
}

}  // namespace kvd::sim
