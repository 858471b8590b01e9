#include "tests/sim/bursts/burst_work.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd::sim {
namespace {

constexpr Node kBurstNode = 2900;
constexpr Duration kBurstTimeout = std::chrono::seconds(3);

client::SessionOptions BurstOptions(int stores) {
  client::SessionOptions options{.attempt_timeout = milliseconds(600)};
  for (int i = 1; i <= stores; ++i) options.addresses.push_back(AddressOf(static_cast<Node>(i)));
  return options;
}

}  // namespace

BurstWork::BurstWork(World* world, int stores)
    : world_(world),
      loop_(&world->scheduler(), 1.0, 0),
      caller_(&world->network(), &loop_, kBurstNode),
      session_(&loop_, &caller_, BurstOptions(stores)) {}

void BurstWork::SendBurst() {
  Random& random = loop_.random();
  // On either side of the keys at which shards are split.
  const char* prefix = random.Chance(0.5) ? "Burst" : "zburst";
  for (uint64_t size = random.Between(2, 8); in_flight_ < size; ++in_flight_) {
    if (random.Chance(0.5)) {
      Put(absl::StrCat(prefix, ++sent_));
    } else {
      Increment(CounterKey(prefix));
    }
  }
  // Stores can be inspected only outside of any loop.
  world_->scheduler().After(Duration::zero(), [this, prefix] { SubmitTogether(prefix); });
  timer_ = loop_.After(milliseconds(random.Between(1, 200)), [this] { SendBurst(); });
}

void BurstWork::Put(const std::string& key) {
  client::RequestItem item;
  item.mutable_put()->set_key(key);
  item.mutable_put()->set_value(key);
  session_.Submit(std::move(item), loop_.Now() + kBurstTimeout, [this, key](const auto& response) {
    --in_flight_;
    if (response.ok()) acknowledged_.push_back(key);
  });
}

void BurstWork::Increment(const std::string& key) {
  client::RequestItem item;
  item.mutable_increment()->set_key(key);
  item.mutable_increment()->set_delta(1);
  session_.Submit(std::move(item), loop_.Now() + kBurstTimeout, [this, key](const auto& response) {
    --in_flight_;
    if (response.ok()) NoteCount(key, response->write().counter());
  });
}

// The simulated network delays each request separately, unlike a pipeline.
void BurstWork::SubmitTogether(const char* prefix) {
  if (world_->state() == nullptr) return;
  GroupId group = world_->state()->shards().At(prefix)->second.group;
  NodeStore* leader = world_->Leader(group);
  if (leader == nullptr) return;
  leader->process().host->LoopOf(group)->Post([this, node = &leader->node(), group, prefix] {
    const node::LocalGroup* local = node->groups().Find(group);
    if (local == nullptr || timer_ == nullptr) return;
    for (uint64_t left = loop_.random().Between(3, 10); left > 0; --left) {
      shard::Operation op{
          .type = shard::Operation::Type::kIncrement, .key = CounterKey(prefix), .delta = 1};
      if (loop_.random().Chance(0.4)) {
        std::string key = absl::StrCat(prefix, ++sent_);
        op = {shard::Operation::Type::kPut, key, key, ValueChecksum(key, key)};
      }
      local->group->Submit({.operations = {op}}, [this, op](const auto& result) {
        if (!result.ok() || !result->status.ok()) return;
        if (op.reads()) return NoteCount(op.key, result->items.at(0).counter);
        acknowledged_.push_back(op.key);
      });
    }
  });
}

std::string BurstWork::CounterKey(const char* prefix) {
  return absl::StrCat(prefix, "-counter", loop_.random().Below(12));
}

void BurstWork::NoteCount(const std::string& key, int64_t count) {
  bool is_new = counts_.emplace(key, count).second;
  KVD_CHECK_MSG(is_new, "an increment of " + key + " is lost");
}

void BurstWork::Finish() {
  KVD_CHECK(world_->Await([this] { return in_flight_ == 0; }));
}

void BurstWork::Check() {
  in_flight_ = acknowledged_.size();
  for (const std::string& key : acknowledged_) {
    client::RequestItem item;
    item.mutable_get()->set_key(key);
    session_.Submit(std::move(item), loop_.Now() + std::chrono::seconds(30),
                    [this, key](const auto& response) {
                      --in_flight_;
                      KVD_CHECK_MSG(response.ok(), response.status().ToString());
                      KVD_CHECK_MSG(response->get().version().value() == key, key + " is lost");
                    });
  }
  Finish();
}

}  // namespace kvd::sim
