#include "server/controller/quotas/quota_role.h"

#include <algorithm>
#include <set>

namespace kvd::node {

QuotaRole::~QuotaRole() {
  for (const Listing& listing : listings_)
    listing.done(absl::UnavailableError("the controller's replica has stopped"));
}

void QuotaRole::Tick() {
  if (!group_->ready()) {
    ledger_.Clear();
    sampler_ = {};
  }
  StartChecks();
}

const std::string& QuotaRole::Exchange(const internal::v1::QuotaTable& report) {
  ledger_.Take(report);
  if (loop_->Now() < table_expires_ && table_revision_ == ledger_.revision()) return table_;
  table_expires_ = loop_->Now() + milliseconds(100);
  table_revision_ = ledger_.revision();
  const internal::v1::QuotaTable table = ledger_.Table();
  table_ = table.SerializeAsString();
  if (cluster_->identity().version < kQuotaTotalsClusterVersion) return table_;
  // After a failure, the next sample differs again.
  if (auto totals = sampler_.Sample(table, *totals_, loop_->Now()))
    log_.Propose(QuotaTotalsMachine::Command(*totals), [](const absl::Status&) {});
  return table_;
}

void QuotaRole::List(const StoreDone& done) {
  auto listing = listings_.insert(listings_.end(), {done, nullptr});
  listing->survey = std::make_unique<UsageSurvey>(
      loop_, caller_, UsageSurvey::Query{ledger_.Table()},
      [this, listing, done](const auto& result) {
        listings_.erase(listing);
        if (!result.ok()) return done(result.status());
        wire::StoreResponse response;
        response.set_list_quotas(ledger_.ToList(result->table).SerializeAsString());
        done(std::move(response));
      });
}

std::shared_ptr<ChangeCheck> QuotaRole::CheckCommit(const internal::v1::BulkRecord& record,
                                                    ChangeCheck::Done done) {
  if (record.rows() == 0) return nullptr;
  UsageSurvey::Query query;
  internal::v1::QuotaTable table = ledger_.Table();
  for (const auto& entry : table.entries()) {
    auto overlaps = [keys = QuotaKeysOf(entry)](const v1::ChangeRange& range) {
      return keys.Overlaps({range.range().start(), range.range().end()});
    };
    if (std::ranges::any_of(record.request().ranges(), overlaps))
      *query.table.add_entries() = entry;
  }
  if (query.table.entries().empty()) return nullptr;
  for (const auto& part : record.parts()) query.tokens.emplace(part.group_id(), part.token());
  auto check = std::make_shared<ChangeCheck>(loop_, caller_, std::move(query), std::move(done));
  checks_.push_back(check);
  StartChecks();
  return check;
}

void QuotaRole::StartChecks() {
  std::erase_if(checks_, [](const auto& check) { return check.expired(); });
  std::set<std::string> taken;
  for (const auto& weak : checks_) {
    std::shared_ptr<ChangeCheck> check = weak.lock();
    bool first = true;
    for (const auto& entry : check->quotas().entries())
      first = taken.insert(entry.prefix()).second && first;
    if (first && !check->started()) check->Start();
  }
}

}  // namespace kvd::node
