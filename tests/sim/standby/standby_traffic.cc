#include "tests/sim/standby/standby_traffic.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "tests/sim/harness/sim_session.h"

namespace kvd::sim {
namespace {

constexpr Node kStandbyTrafficNode = 2500;

}  // namespace

StandbyTraffic::StandbyTraffic(World* world, int stores, uint64_t seed, StandbyReport* report)
    : world_(*world),
      report_(*report),
      seed_(seed),
      loop_(&world->scheduler(), 1.0, 0),
      caller_(&world->network(), &loop_, kStandbyTrafficNode),
      session_(&loop_, &caller_, SessionOptionsFor(stores)) {}

void StandbyTraffic::Start() {
  timer_ = loop_.After(milliseconds(loop_.random().Between(1, 120)), [this] {
    auto fired = std::move(timer_);
    Start();
    Next();
  });
}

std::string StandbyTraffic::AnyKey() {
  return absl::StrCat("k", loop_.random().Below(6), loop_.random().Below(9));
}

void StandbyTraffic::Next() {
  constexpr int kPendingMax = 6;
  Random& random = loop_.random();
  const uint64_t pick = random.Below(100);
  if (pick < 12) return ReadAll();
  if (pick < 16)
    return ReadAll(token_ - std::min<uint64_t>(token_.value(),
                                               TimestampFromMillis(random.Below(4000)).value()));
  if (pending_ >= kPendingMax) return;
  if (pick < 55) return Put(/*expires=*/pick < 28);
  if (pick < 80) return Transfer();
  if (pick < 86) return IncrementWithIdentity();
  client::RequestItem item;
  item.mutable_delete_()->set_key(AnyKey());
  Submit(item, item.delete_().key());
}

void StandbyTraffic::ReadAll(Timestamp at) {
  NodeStore& store = world_.AnyStoreThere(loop_.random());
  if (!store.running()) return;
  v1::ScanRequest request;
  request.set_reverse(loop_.random().Chance(0.3));
  if (at) {
    request.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
    request.mutable_read()->set_timestamp(at.value());
  }
  world_.Scan(store, request);
}

void StandbyTraffic::Put(bool expires) {
  client::RequestItem item;
  v1::PutRequest* put = item.mutable_put();
  put->set_key(AnyKey());
  const size_t padding = loop_.random().Chance(0.1) ? loop_.random().Below(300) : 0;
  put->set_value(absl::StrCat(expires ? std::string(kExpiring) : "", seed_, ".", ++count_,
                              std::string(padding, '.')));
  if (expires) put->set_ttl_ms(loop_.random().Between(100, 3000));
  Submit(item, put->key());
}

void StandbyTraffic::Transfer() {
  client::RequestItem item;
  const uint64_t from = loop_.random().Below(6);
  const auto amount = static_cast<int64_t>(loop_.random().Between(1, 99));
  for (uint64_t account : {from, (from + loop_.random().Between(1, 5)) % 6}) {
    v1::BatchOperation* operation = item.mutable_batch()->add_operations();
    operation->set_key(absl::StrCat("k", account, std::string(kAccount)));
    operation->mutable_increment()->set_delta(account == from ? -amount : amount);
  }
  Submit(item, item.batch().operations(0).key());
}

void StandbyTraffic::Submit(client::RequestItem item, const std::string& key) {
  ++pending_;
  auto take = [this, key, began = world_.scheduler().now()](const auto& response) {
    --pending_;
    const absl::Status& status = response.status();
    KVD_CHECK_MSG(!absl::IsInternal(status) && !absl::IsInvalidArgument(status), status.ToString());
    if (ReasonOf(status) == ErrorReason::kReadOnly) report_.Count(StandbyReport::kRefusedWrite);
    if (!status.ok()) return;
    const Timestamp version(response->has_batch() ? response->batch().version()
                                                  : response->write().version());
    token_ = std::max(token_, version);
    if (version) writes_.push_back({key, version, began});
  };
  session_.Submit(std::move(item), loop_.Now() + kCallDeadline, take);
}

void StandbyTraffic::Call(const client::RequestItem& item,
                          std::function<void(const v1::WriteResponse&)> applied) {
  ++pending_;
  caller_.Call(world_.AnyStoreThere(loop_.random()).address(), item, std::chrono::seconds(1),
               [this, applied = std::move(applied)](const auto& response) {
                 --pending_;
                 if (response.ok() && response->has_write()) applied(response->write());
               });
}

void StandbyTraffic::IncrementWithIdentity() {
  if (!token_) return;
  client::RequestItem item;
  item.mutable_increment()->set_key(AnyKey() + "-counter");
  item.mutable_increment()->set_delta(1);
  v1::Writer* writer = item.mutable_increment()->mutable_header()->mutable_writer();
  writer->set_client_id(seed_ | 1);
  writer->set_sequence(++count_);
  writer->set_attempt(1);
  writer->set_token(token_.value());
  Call(item, [this, item](const v1::WriteResponse& response) {
    repeatable_ = {item, Timestamp(response.version())};
  });
}

void StandbyTraffic::ExpectRefusals() {
  client::RequestItem get, put;
  get.mutable_get()->set_key(AnyKey());
  put.mutable_put()->set_key(AnyKey());
  for (const client::RequestItem& item : {get, put}) {
    ++pending_;
    session_.Submit(item, loop_.Now() + kCallDeadline, [this](const auto& response) {
      --pending_;
      KVD_CHECK_MSG(!response.ok(), "a replaced cluster has served a request");
    });
  }
}

bool StandbyTraffic::HasWriteAfter(Timestamp timestamp) const {
  return std::ranges::any_of(writes_, [&](const Write& one) { return one.version > timestamp; });
}

void StandbyTraffic::Repeat(Repeatable request) {
  request.item.mutable_increment()->mutable_header()->mutable_writer()->set_attempt(2);
  Call(request.item, [this, version = request.version](const v1::WriteResponse& response) {
    KVD_CHECK_MSG(Timestamp(response.version()) == version,
                  absl::StrCat("the write at ", version.value(), " was executed again at ",
                               response.version()));
    report_.Count(StandbyReport::kDeduplicatedRetry);
  });
}

}  // namespace kvd::sim
