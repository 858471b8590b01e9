#include "server/controller/standby/inheritor.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "server/cluster/bulk/step_sender.h"
#include "server/controller/standby/standby_rules.h"

namespace kvd::node {

bool Inheritor::AllowsPulls() const {
  const InheritedRecord& inherited = context_.inherited->record();
  const bool protects = context_.authenticates() || !inherited.records().access().enabled();
  return inherited.digest() != 0 &&
         (inherited.applied() || (context_.record().promotable() && protects)) &&
         HasKeyspaceGroups(inherited.records(), *context_.cluster);
}

void Inheritor::Tick(bool writable) {
  const StandbyRecord& record = context_.record();
  const bool promoting = record.role().mode() == GroupRole::PRIMARY && !IsSettledPrimary(record);
  if (busy_ || context_.loop->Now() < retry_at_) return;
  if (!record.role().follows() && !promoting) return problem_.Note({}, kLongAgo);
  const InheritedRecord& inherited = context_.inherited->record();
  if (inherited.digest() != 0) {
    const v1::StandbyStatus::Promotion& promotion = record.promotion().summary();
    // The records can be ahead of the replicated time, except after a planned promotion.
    const uint64_t kept = !promoting           ? 0
                          : promotion.forced() ? promotion.kept()
                                               : kTimestampMax.value();
    const bool may_delete = promoting ? kept >= inherited.timestamp()
                                      : record.promotable() && !HidesVersions(record.role()) &&
                                            record.role().replicated() >= inherited.timestamp();
    if (auto change = NextKeyspaceChange(inherited.records(), *context_.cluster, may_delete, kept))
      return Send(*change, /*required=*/true);
  }
  if (!mirrored_ && promotion_ == 0) Plan(promoting && writable);
  if (!mirrored_ && promotion_ == 0) {
    const bool waits = !promoting && !HasKeyspaceGroups(inherited.records(), *context_.cluster);
    return problem_.Note(
        waits ? absl::UnavailableError("a new etcd keyspace has no group yet: see kvctl health")
              : absl::OkStatus(),
        context_.loop->Now());
  }
  if (batch_.empty()) return CompleteBatch();
  // Without the primary's permissions, the standby would show its data to everybody.
  Send(batch_.front(), /*required=*/batch_.front().request.has_access());
}

void Inheritor::Plan(bool takes_over) {
  const InheritedRecord& inherited = context_.inherited->record();
  std::vector<InheritedChange> changes;
  if (inherited.digest() != 0 && !inherited.applied()) {
    mirrored_ = inherited;
    changes = MirroredChanges(inherited, *context_.cluster);
  } else if (takes_over && !HasTakenOver()) {
    promotion_ = context_.record().promotion().summary().timestamp();
    changes = PromotionChanges(inherited, schedules_(), context_.record().promotion().summary());
  }
  batch_.assign(changes.begin(), changes.end());
  warnings_.clear();
  subjects_.clear();
  for (const InheritedChange& change : changes) subjects_.push_back(change.subject);
}

void Inheritor::Send(const InheritedChange& change, bool required) {
  const bool of_batch = !batch_.empty() && &change == &batch_.front();
  auto take = [this, of_batch, required, subject = change.subject](const absl::Status& status) {
    busy_ = false;
    const MonotonicTime now = context_.loop->Now();
    const std::string text = ToUtf8(absl::StrCat(subject, ": ", status.message()).substr(0, 900));
    if (!status.ok() && (required || IsTransientStepError(status))) {
      problem_.Note({status.code(), text}, now);
      retry_at_ = now + milliseconds(200);
      // The primary's records may have changed meanwhile.
      mirrored_.reset();
      promotion_ = 0;
      return batch_.clear();
    }
    if (!status.ok()) warnings_.push_back(text);
    if (of_batch) batch_.pop_front();
    on_progress_();
  };
  busy_ = true;
  auto served = lifetime_.Bind([take](const auto& response) { take(response.status()); });
  context_.serve(change.request, Posted(context_.loop, served));
}

void Inheritor::CompleteBatch() {
  constexpr int kWarningsMax = 32;
  busy_ = true;
  context_.inherited->Update(
      [mirrored = std::exchange(mirrored_, std::nullopt), warnings = warnings_,
       subjects = subjects_](InheritedRecord* record) {
        if (mirrored) {
          *record->mutable_settings() = mirrored->records().settings();
          *record->mutable_job_settings() = mirrored->records().job_settings();
          record->set_applied(record->digest() == mirrored->digest());
        }
        auto& all = *record->mutable_warnings();
        for (const std::string& subject : subjects) {
          auto is_outdated = [&](const std::string& one) {
            return one.starts_with(subject + ": ");
          };
          all.erase(std::remove_if(all.begin(), all.end(), is_outdated), all.end());
        }
        for (const std::string& warning : warnings) {
          if (std::ranges::count(record->warnings(), warning) == 0) record->add_warnings(warning);
        }
        record->mutable_warnings()->DeleteSubrange(
            0, std::max(0, record->warnings_size() - kWarningsMax));
        return absl::OkStatus();
      },
      lifetime_.Bind([this, promotion = std::exchange(promotion_, 0)](const auto& status) {
        busy_ = false;
        if (!status.ok()) return;
        if (promotion != 0) taken_over_ = promotion;
        on_progress_();
      }));
}

}  // namespace kvd::node
