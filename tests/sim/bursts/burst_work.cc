#include "tests/sim/bursts/burst_work.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"

namespace kvd::sim {
namespace {

constexpr Node kBurstNode = 2900;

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
  for (uint64_t size = loop_.random().Between(4, 16); in_flight_ < size; ++in_flight_) {
    // On both sides of the keys at which shards are split.
    ++sent_;
    std::string key = absl::StrCat(sent_ % 2 == 0 ? "Burst" : "zburst", sent_);
    client::RequestItem item;
    item.mutable_put()->set_key(key);
    item.mutable_put()->set_value(key);
    session_.Submit(std::move(item), loop_.Now() + std::chrono::seconds(3),
                    [this, key](const auto& response) {
                      --in_flight_;
                      if (response.ok()) acknowledged_.push_back(key);
                    });
  }
  timer_ = loop_.After(milliseconds(loop_.random().Between(1, 600)), [this] { SendBurst(); });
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
