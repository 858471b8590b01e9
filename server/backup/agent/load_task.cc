#include "server/backup/agent/load_task.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/collection/keys.h"
#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::backup {
namespace {

// A chain that is missing as a whole is not corrupt: the target's mount may return.
absl::StatusOr<std::vector<Link>> ListExistingChain(const Archive& archive, uint64_t chain) {
  auto links = ListChain(archive, chain);
  if (!links.ok() || !links->empty()) return links;
  return absl::FailedPreconditionError(archive.objects->PathOf(ChainFolder(chain)) + " is missing");
}

absl::Status ConfirmDataLoss(const Archive& archive, uint64_t chain, const absl::Status& error) {
  if (!absl::IsDataLoss(error)) return error;
  absl::Status listed = ListExistingChain(archive, chain).status();
  return listed.ok() ? error : listed;
}

}  // namespace

LoadTask::LoadTask(Loop* loop, node::BlockStager* stager, ChainCache* cache,
                   TaskRequest::Load request, Archive archive)
    : loop_(loop),
      stager_(stager),
      cache_(cache),
      request_(std::move(request)),
      keys_{request_.keys().start(), ClientsEnd(request_.keys().end())},
      archive_(std::move(archive)),
      cache_key_(absl::StrCat("change ", request_.change_id())) {
  if (cache->key == cache_key_) chain_ = cache->chain;
}

absl::Status LoadTask::Open() {
  const internal::v1::RestoreSource& source = request_.source();
  const KeyRange range = keys_.Intersection({source.keys().start(), source.keys().end()});
  if (range.Empty()) return absl::OkStatus();
  if (chain_ == nullptr) {
    auto links = ListExistingChain(archive_, source.chain());
    auto chain = links.ok() ? ChainTo(*links, source.timestamp()) : links;
    if (!chain.ok()) return ConfirmDataLoss(archive_, source.chain(), chain.status());
    for (Link& link : *chain) {
      if (!source.into().empty()) link.remap = KeyRemap{source.prefix(), source.into()};
    }
    chain_ = std::make_shared<std::vector<Link>>(*std::move(chain));
  }
  merger_.emplace(*chain_, source.timestamp(), range, [this](const Row& row) { TakeRow(row); });
  return absl::OkStatus();
}

void LoadTask::Add(const BlockRow& row) {
  if (result_.loaded().rows() != 0 && row.key <= last_key_)
    return order_.Update(
        absl::DataLossError("the backup is not in key order at " + Printable(row.key)));
  last_key_ = row.key;
  builder_.Add(row);
  result_.mutable_loaded()->set_rows(result_.loaded().rows() + 1);
  if (builder_.full()) FinishBlock();
}

// Compression would take almost half of the CPU time, which a small saving does not justify.
void LoadTask::FinishBlock() {
  constexpr int kPlainBlocksInARow = 31;
  const size_t plain_bytes = builder_.bytes();
  built_.add_blocks(builder_.Finish(/*may_compress=*/plain_blocks_ == 0));
  if (plain_blocks_ > 0) {
    --plain_blocks_;
  } else if (built_.blocks().rbegin()->size() > plain_bytes / 3 * 2) {
    plain_blocks_ = kPlainBlocksInARow;
  }
  built_bytes_ += std::max(built_.blocks().rbegin()->size(), kRowBlockBytes / 4);
}

bool LoadTask::AddOverridesBelow(const std::string& key) {
  const auto& overrides = request_.source().overrides();
  for (; override_ < overrides.size() && overrides[override_].key() < key; ++override_) {
    const auto& row = overrides[override_];
    if (keys_.Contains(row.key())) Add({row.key(), row.value(), !row.has_value()});
  }
  return override_ < overrides.size() && overrides[override_].key() == key;
}

void LoadTask::TakeRow(const Row& row) {
  if (AddOverridesBelow(row.key()) || row.version().leased()) return;
  const uint64_t now_ms = MillisOf(Timestamp(request_.source().now()));
  const uint64_t expiry_ms = MillisOf(Timestamp(row.version().expires_at()));
  if (expiry_ms != 0 && expiry_ms <= now_ms) {
    result_.mutable_loaded()->set_expired(result_.loaded().expired() + 1);
    if (!collections::HasRecordForm(row.key())) return;
  }
  // The clock of this cluster can be behind that of the backup's.
  Add({.key = row.key(),
       .value = row.version().value(),
       .expires_at_ms = std::min(expiry_ms, now_ms + kTtlMillisMax)});
}

absl::StatusOr<uint64_t> LoadTask::Step() {
  const auto step_bytes = Budget<size_t>(2 << 20, 16 << 10);
  done_ = read_;
  if (done_) return 0;
  absl::Status opened = std::exchange(opened_, true) ? absl::OkStatus() : Open();
  if (!opened.ok()) return opened;
  uint64_t bytes = 0;
  while (merger_ && !merger_->done() && built_bytes_ < step_bytes && bytes < 2 * step_bytes) {
    absl::StatusOr<uint64_t> read = merger_->Step();
    if (!read.ok()) return ConfirmDataLoss(archive_, request_.source().chain(), read.status());
    bytes += *read;
  }
  read_ = !merger_ || merger_->done();
  if (read_) AddOverridesBelow(keys_.end);
  if (read_ && !builder_.empty()) FinishBlock();
  if (!order_.ok()) return order_;
  return bytes;
}

absl::Status LoadTask::AfterStep(const absl::Status& status) {
  if (chain_ != nullptr) *cache_ = {cache_key_, chain_};
  return status;
}

void LoadTask::Stage() {
  staging_->outcome.reset();
  stager_->Stage({}, staging_->request, [staging = staging_](const auto& response) {
    staging->outcome = response.status();
    if (response.ok() && (response->change().round() != staging->request.round() ||
                          response->change().state() != v1::ChangeResponse::STAGING))
      staging->outcome = absl::AbortedError("the round of the bulk change has ended");
  });
}

absl::StatusOr<bool> LoadTask::BeforeStep() {
  // A failure repeats the whole part, so the task outlasts a fail-over.
  constexpr Duration kRetryTime = std::chrono::seconds(20);
  if (staging_ != nullptr) {
    if (!staging_->outcome) return false;
    if (absl::Status status = *staging_->outcome; !status.ok()) {
      if (!node::IsTransientStepError(status) || loop_->Now() - staging_->began > kRetryTime)
        return status;
      Stage();
      return false;
    }
    staging_.reset();
  }
  if (built_.blocks().empty()) return true;
  built_.set_change_id(request_.change_id());
  built_.set_round(request_.round());
  built_bytes_ = 0;
  staging_ = std::make_shared<Staging>(Staging{std::exchange(built_, {}), loop_->Now(), {}});
  Stage();
  return !read_;
}

}  // namespace kvd::backup
