#include "mapreduce/coordinator/shares/output_pacer.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/str_cat.h"

namespace kvd::jobs {

bool OutputPacer::IsPaid(JobId id, const Entry& entry, uint64_t bytes, MonotonicTime now) {
  const std::string& submitter = entry.spec->submitter;
  uint64_t rate = bytes != 0 && rates_ ? rates_(submitter) : 0;
  if (rate == 0) return true;
  Account& account =
      accounts_.try_emplace(submitter, Account{rate, static_cast<double>(rate), now, {}})
          .first->second;
  auto [payment, is_new] =
      account.unpaid.try_emplace(JobKey{id, entry.job.run_submitted()}, static_cast<double>(bytes));
  if (is_new) Settle(&account, now);
  return payment->second <= 0;
}

void OutputPacer::Tick(const State& state, MonotonicTime now) {
  for (auto& [submitter, account] : accounts_) {
    std::erase_if(account.unpaid, [&state](const auto& item) {
      const Entry* entry = state.Find(item.first.id);
      return entry == nullptr || entry->job.state != JobState::kRunning;
    });
    account.rate = rates_(submitter);
    Settle(&account, now);
  }
  std::erase_if(accounts_, [](const auto& item) {
    const Account& account = item.second;
    bool full = account.balance >= static_cast<double>(account.rate);
    return account.rate == 0 || (full && account.unpaid.empty());
  });
}

void OutputPacer::Settle(Account* account, MonotonicTime now) {
  auto rate = static_cast<double>(account->rate);
  double seconds = std::chrono::duration<double>(now - account->updated).count();
  account->updated = now;
  account->balance = std::min(account->balance + rate * seconds, rate);
  auto waiting = std::count_if(account->unpaid.begin(), account->unpaid.end(),
                               [](const auto& item) { return item.second > 0; });
  for (auto& [job, bytes] : account->unpaid) {
    if (bytes <= 0) continue;
    double paid = std::min(bytes, account->balance / static_cast<double>(waiting--));
    bytes -= paid;
    account->balance -= paid;
  }
}

std::optional<std::string> OutputPacer::WhyWaits(JobId id, const Entry& entry) const {
  auto account = accounts_.find(entry.spec->submitter);
  if (account == accounts_.end()) return std::nullopt;
  auto payment = account->second.unpaid.find({id, entry.job.run_submitted()});
  if (payment == account->second.unpaid.end() || payment->second <= 0) return std::nullopt;
  uint64_t rate = account->second.rate;
  auto seconds = static_cast<uint64_t>(std::ceil(payment->second / static_cast<double>(rate)));
  return absl::StrCat("the output waits at least ", seconds, " s for the user's limit of ", rate,
                      " bytes per second");
}

}  // namespace kvd::jobs
