#include "client/lib/session/surveyor.h"

#include <algorithm>

#include "proto/items/items.h"
#include "proto/types/error.h"

namespace kvd::client {
namespace {

constexpr Duration kAskOthersAfter = milliseconds(150);
constexpr Duration kWaitAfterPrimary = milliseconds(500);
constexpr Duration kSurveyTimeout = milliseconds(2'000);

}  // namespace

void Surveyor::BeginAfter(Duration interval) {
  if (end_ != nullptr || begin_ != nullptr) return;
  const MonotonicTime now = loop_->Now();
  begin_ = loop_->After(std::max(began_ + interval, now) - now, [this] { Begin(); });
}

void Surveyor::Begin() {
  begin_ = nullptr;
  began_ = loop_->Now();
  ends_ = MonotonicTime::max();
  EndBy(began_ + kSurveyTimeout);
  const Binding binding = choice_->binding();
  first_ = binding.addresses.front();
  ask_others_ = loop_->After(binding.has_relatives ? Duration::zero() : kAskOthersAfter,
                             [this] { AskOthers(); });
  Ask(first_);
}

void Surveyor::AskOthers() {
  ask_others_ = nullptr;
  for (const std::string& address : choice_->configured()) {
    if (address != first_) Ask(address);
  }
}

void Surveyor::Ask(const std::string& address) {
  RequestItem item;
  item.mutable_locate()->set_stores(true);
  item.mutable_locate()->set_limit(1);
  network_->Call(address, std::move(item), kSurveyTimeout,
                 lifetime_.Bind([this, address](absl::StatusOr<ResponseItem> response) {
                   if (!response.ok()) return OnOutcome(address, response.status());
                   if (response->has_error())
                     return OnOutcome(address, ParseStatus(response->error().SerializeAsString()));
                   OnOutcome(address, std::move(*response->mutable_locate()));
                 }));
}

void Surveyor::OnOutcome(const std::string& address, absl::StatusOr<v1::LocateResponse> outcome) {
  const MonotonicTime now = loop_->Now();
  const bool conclusive = choice_->IsConclusive(outcome);
  if (outcome.ok() && outcome->role().kind() <= v1::ClusterRole::PRIMARY)
    EndBy(now + kWaitAfterPrimary);
  survey_.insert_or_assign(address, std::move(outcome));
  auto has_outcome = [this](const std::string& one) { return survey_.contains(one); };
  if (conclusive || std::ranges::all_of(choice_->configured(), has_outcome)) return EndBy(now);
  if (ask_others_ != nullptr) AskOthers();
}

void Surveyor::EndBy(MonotonicTime time) {
  if (time >= ends_) return;
  ends_ = time;
  end_ = loop_->After(time - loop_->Now(), [this] { End(); });
}

void Surveyor::End() {
  end_ = nullptr;
  ask_others_ = nullptr;
  lifetime_.Renew();
  choice_->Take(std::exchange(survey_, {}));
  on_surveyed_();
}

}  // namespace kvd::client
