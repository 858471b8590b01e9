#include "server/backup/agent/survey_task.h"

#include <algorithm>

#include "proto/archive/segment_writer.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "server/backup/agent/target_claim.h"

namespace kvd::backup {

absl::StatusOr<uint64_t> SurveyTask::Step() {
  absl::Status status = chains_ ? SurveyChain((*chains_)[result_.chains()]) : ListChains();
  if (!status.ok()) return status;
  done_ = result_.chains() == chains_->size();
  return 0;
}

absl::Status SurveyTask::ListChains() {
  // A missing mount or a wrong key of this store is not a defect of the chains.
  if (auto marker = ReadUsableMarker(archive_); !marker.ok()) return marker.status();
  auto names = archive_.objects->List("", "");
  if (!names.ok()) return names.status();
  chains_.emplace();
  for (const std::string& name : *names) {
    if (uint64_t chain = TimestampIn(name, kChainSuffix); chain != 0) chains_->push_back(chain);
  }
  return absl::OkStatus();
}

absl::Status SurveyTask::CheckLink(const std::vector<std::string>& objects, Link* link) const {
  absl::Status loaded = LoadLinks({link, 1});
  for (const auto& segment : link->manifest.segments()) {
    for (int i = 0; i < segment.bytes_size() && link->damage.ok(); ++i) {
      const std::string name = ObjectName(segment, i);
      if (!std::ranges::binary_search(objects, name))
        link->damage = absl::DataLossError(
            archive_.objects->PathOf(DataFolder(link->chain) + name) + " is missing");
    }
  }
  return loaded;
}

absl::Status SurveyTask::SurveyChain(uint64_t chain) {
  constexpr size_t kErrorBytesMax = 900;
  result_.set_chains(result_.chains() + 1);
  auto links = ListChain(archive_, chain);
  if (!links.ok() || links->empty()) return links.status();
  auto objects = archive_.objects->List(DataFolder(chain), "");
  if (!objects.ok()) return objects.status();
  Link full = links->front();
  full.timestamp = chain;
  Link& last = links->back();
  absl::Status status = CheckLink(*objects, &full);
  if (status.ok() && last.timestamp != chain) status = CheckLink(*objects, &last);
  if (!status.ok()) return status;
  v1::ChainDefect defect;
  defect.set_intact_until(last.timestamp);
  if (const absl::Status& found = full.damage.ok() ? last.damage : full.damage; !found.ok()) {
    // A deletion of the chain begins with its last manifest.
    auto left = archive_.objects->List(ManifestFolder(chain), TimestampName(last.timestamp - 1));
    if (!left.ok() || left->empty()) return left.status();
    defect.set_chain(chain);
    defect.set_intact_until(full.damage.ok() ? chain : 0);
    defect.set_error(ToUtf8(FromAbsl(found.message()).substr(0, kErrorBytesMax)));
    defect.set_archived(IsArchived(found));
  }
  for (const v1::ChainDefect& known : request_.defects()) {
    if (known.chain() == chain && full.damage.ok()) defect = known;
  }
  if (defect.intact_until() >= chain)
    AddInterval(chain, std::min(defect.intact_until(), last.timestamp));
  if (defect.chain() != 0) AddDefect(defect);
  return status;
}

void SurveyTask::AddInterval(uint64_t first, uint64_t last) {
  constexpr int kIntervalsMax = 100;
  auto* intervals = result_.mutable_window()->mutable_intervals();
  if (intervals->empty()) result_.mutable_window()->set_oldest(first);
  if (intervals->empty() || intervals->rbegin()->last() < first) intervals->Add()->set_first(first);
  intervals->rbegin()->set_last(std::max(intervals->rbegin()->last(), last));
  if (intervals->size() > kIntervalsMax) intervals->erase(intervals->begin());
}

void SurveyTask::AddDefect(const v1::ChainDefect& defect) {
  auto* defects = result_.mutable_window()->mutable_defects();
  *defects->Add() = defect;
  if (defects->size() <= kChainDefectsMax) return;
  // Archived chains must not hide a corrupt one.
  auto archived = std::find_if(defects->begin(), defects->end(),
                               [](const auto& one) { return one.archived(); });
  defects->erase(archived != defects->end() ? archived : defects->begin());
}

}  // namespace kvd::backup
