#include "server/backup/agent/chain_hash_task.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "server/backup/agent/target_claim.h"

namespace kvd::backup {

ChainHashTask::ChainHashTask(TaskRequest::Hash request, Archive archive, ChainCache* cache)
    : request_(std::move(request)),
      archive_(std::move(archive)),
      cache_(cache),
      cache_key_(absl::StrCat(request_.verification(), " ", request_.timestamp(), " ",
                              archive_.objects->PathOf(ChainFolder(request_.chain())))) {
  if (cache->key == cache_key_) chain_ = cache->chain;
}

absl::Status ChainHashTask::LoadChain() {
  auto links = ListChain(archive_, request_.chain());
  if (!links.ok()) return links.status();
  // A missing mount is no defect of the chain.
  absl::Status status = links->empty() ? ReadUsableMarker(archive_).status() : absl::OkStatus();
  if (!status.ok()) return status;
  if (links->empty() || links->back().timestamp < request_.timestamp()) {
    std::string name = ManifestFolder(request_.chain()) + TimestampName(request_.timestamp());
    return absl::DataLossError(archive_.objects->PathOf(name) + " is missing");
  }
  auto chain = ChainTo(*links, request_.timestamp());
  // A manifest whose key is missing is as useless as a corrupt one, unless the store's key is
  // wrong. An error of the target has the same code, but does not set `damage`.
  if (absl::IsFailedPrecondition(chain.status()) && !IsArchived(chain.status()) &&
      LoadSummaries(*links).ok() && std::ranges::count(*links, chain.status(), &Link::damage) > 0 &&
      ReadUsableMarker(archive_).ok())
    return absl::DataLossError(chain.status().message());
  if (!chain.ok()) return chain.status();
  chain_ = std::make_shared<std::vector<Link>>(*std::move(chain));
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> ChainHashTask::Step() {
  absl::Status loaded = chain_ == nullptr ? LoadChain() : absl::OkStatus();
  if (!loaded.ok()) return loaded;
  const v1::KeyRange& keys = request_.part().keys();
  if (!hasher_)
    hasher_.emplace(*chain_, request_.timestamp(), std::vector{KeyRange{keys.start(), keys.end()}});
  absl::StatusOr<uint64_t> bytes = hasher_->Step();
  done_ = hasher_->done();
  if (!done_) return bytes;
  *result_.mutable_part()->mutable_keys() = keys;
  *result_.mutable_part()->mutable_hash() = hasher_->hashes()[0];
  result_.mutable_part()->set_done(true);
  return bytes;
}

absl::Status ChainHashTask::AfterStep(const absl::Status& status) {
  *cache_ = {cache_key_, status.ok() ? chain_ : nullptr};
  return status;
}

}  // namespace kvd::backup
