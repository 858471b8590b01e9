#include "server/request/lease/lease_keeper.h"

#include <algorithm>

#include "proto/foundation/base/fault_point.h"
#include "proto/types/error.h"
#include "proto/types/lease_records.h"
#include "server/request/lease/lease_ending.h"
#include "server/request/protocol/translate.h"

namespace kvd::lease {
namespace {

constexpr Duration kAgainAfter = milliseconds(50);
constexpr size_t kEndingMax = 64;  // at a time

}  // namespace

absl::Status LeaseKeeper::Stopping() { return absl::UnavailableError("the store is stopping"); }

LeaseKeeper::~LeaseKeeper() {
  lifetime_.End();
  for (auto& [id, told] : ending_) {
    for (Done& done : told) done(Stopping());
  }
  for (Waiting& w : waiting_) w.done(Stopping());
}

bool LeaseKeeper::HasLeases(std::optional<Office>* office) const {
  for (GroupId id : groups_) {
    shard::DataGroup* here = router_->To(id).here;
    if (here == nullptr || !here->leads()) continue;
    const shard::ShardDescriptor* shard = here->meta().shards.Serving(OwnKeysStart());
    if (shard == nullptr || !here->meta().standby.writable()) continue;
    if (here->ready()) *office = Office{id, here->term(), shard->epoch};
    return true;
  }
  return false;
}

void LeaseKeeper::Look(GroupId group) {
  groups_.insert(group);
  LookAgain();
}

// Not within the turn that changes the group.
void LeaseKeeper::LookAgain() {
  if (groups_.empty() || std::exchange(looks_, true)) return;
  loop_->Post(lifetime_.Bind([this] {
    looks_ = false;
    Refresh();
  }));
}

void LeaseKeeper::Refresh() {
  std::optional<Office> now;
  bool here = HasLeases(&now);
  if (here && !now) WakeAt(loop_->Now() + kAgainAfter);
  if (now && office_ && now->HasLeaderOf(*office_)) {
    office_->epoch = now->epoch;
    return;
  }
  if (!now && !office_ && (here || waiting_.empty())) return;
  Leave();
  ++round_;
  office_ = now;
  if (office_) return Load();
  if (here) return;
  for (Waiting& w : std::exchange(waiting_, {})) w.done(NotLeaderError(GroupId(), StoreId(), ""));
}

void LeaseKeeper::BeginAnew() {
  office_.reset();
  loaded_ = false;
  tidying_.reset();
  LookAgain();
}

void LeaseKeeper::Leave() {
  loaded_ = false;
  tidying_.reset();
  terms_.Clear();
  left_.clear();
  again_.clear();
  auto ending = std::exchange(ending_, {});
  for (auto& [id, told] : ending) {
    for (Done& done : told) done(NotLeaderError(GroupId(), StoreId(), ""));
  }
}

Execute LeaseKeeper::InOffice() const {
  return [this, alive = lifetime_.Observe(), office = *office_](
             RequestItem item, std::function<void(ResponseItem)> done) {
    if (!alive.expired()) return execute_(office, std::move(item), std::move(done));
    done(service::ErrorItem(Stopping()));
  };
}

void LeaseKeeper::Load() {
  v1::ScanRequest records;
  records.mutable_range()->set_start(LeasesPrefix());
  records.mutable_range()->set_end(PrefixEnd(OwnersPrefix()));
  auto execute = [this, round = round_](RequestItem item,
                                        std::function<void(ResponseItem)> respond) {
    auto in_round = [this, round, respond = std::move(respond)](ResponseItem response) {
      if (round == round_) respond(std::move(response));
    };
    InOffice()(std::move(item), lifetime_.Bind(std::move(in_round)));
  };
  auto loaded = [this](const absl::Status& status) {
    if (status.ok()) return OnLoaded();
    // The next wake-up starts again.
    office_.reset();
    WakeAt(loop_->Now() + kAgainAfter);
  };
  service::ScanPages(
      execute, std::move(records), [this](const auto& page) { LoadPage(page); }, loaded);
}

void LeaseKeeper::LoadPage(const v1::ScanResponse& page) {
  for (const auto& row : page.rows()) {
    // Owners sort after all leases.
    if (auto owned = ParseOwnerKey(row.key())) terms_.SetOwner(*owned, row.version().value());
    auto record = ParseRecordKey(row.key());
    if (!record) continue;
    if (record->key.empty()) {
      terms_.Begin(record->lease, DecodeTtl(row.version().value()), loop_->Now());
    } else if (terms_.Find(record->lease) == nullptr) {
      left_.insert(record->lease);
    }
  }
}

void LeaseKeeper::OnLoaded() {
  KVD_FAULT_POINT(kLeasesTakenOver);
  loaded_ = true;
  tidying_ = std::make_unique<RecordTidying>(loop_, [this] { return InOffice(); });
  // They last their whole time from now on: no client was told a longer one.
  std::vector<std::pair<uint64_t, uint64_t>> known;
  for (const auto& [id, lease] : terms_.all()) known.emplace_back(id, lease.ttl_ms);
  for (auto [id, ttl_ms] : known) terms_.Begin(id, ttl_ms, loop_->Now());
  // An earlier leader had begun to delete their keys.
  for (uint64_t id : std::exchange(left_, {})) End(id, nullptr);
  Wake();
  for (Waiting& w : std::exchange(waiting_, {})) Answer(w.request, w.done);
}

void LeaseKeeper::WakeAt(MonotonicTime at) {
  if (timer_ != nullptr && wakes_at_ <= at) return;
  wakes_at_ = at;
  timer_ = loop_->After(std::max<Duration>(at - loop_->Now(), Duration::zero()), [this] {
    timer_.reset();
    Refresh();
    Wake();
  });
}

void LeaseKeeper::Wake() {
  if (!loaded_) return;
  for (uint64_t id : std::exchange(again_, {})) TryToEnd(id);
  size_t room = kEndingMax - std::min(kEndingMax, ending_.size());
  for (uint64_t id : terms_.Due(loop_->Now(), room)) End(id, nullptr);
  if (auto next = terms_.Next()) WakeAt(std::max(*next, loop_->Now() + milliseconds(10)));
}

void LeaseKeeper::End(uint64_t id, Done done) {
  auto [ending, first] = ending_.try_emplace(id);
  if (done != nullptr) ending->second.push_back(std::move(done));
  if (!first) return;
  terms_.End(id);
  TryToEnd(id);
}

void LeaseKeeper::TryToEnd(uint64_t id) {
  auto over =
      lifetime_.Bind([this, office = *office_, round = round_, id](const absl::Status& status) {
        if (!IsStillLeader(office)) return;
        // Its record may have been read before it was deleted.
        if (round != round_) return BeginAnew();
        if (!status.ok()) {
          again_.push_back(id);
          return WakeAt(loop_->Now() + kAgainAfter);
        }
        terms_.Forget(id);
        v1::LeaseResponse response;
        response.add_leases()->set_lease_id(id);
        std::vector<Done> told = std::move(ending_.extract(id).mapped());
        for (Done& done : told) done(response);
        Wake();
      });
  std::make_shared<LeaseEnding>(id, InOffice(), std::move(over))->Start();
}

}  // namespace kvd::lease
