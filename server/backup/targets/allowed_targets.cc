#include "server/backup/targets/allowed_targets.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "proto/archive/folder_store.h"
#include "proto/archive/target_url.h"

namespace kvd::backup {
namespace {

constexpr std::string_view kS3Scheme = "s3://";
constexpr std::string_view kFileScheme = "file://";

// `url` begins with kS3Scheme, and has a '/' after the bucket.
size_t EndOfBucket(const std::string& url) { return url.find('/', kS3Scheme.size()); }

}  // namespace

absl::StatusOr<AllowedTargets> AllowedTargets::Parse(const std::vector<std::string>& urls,
                                                     const std::atomic<bool>* stopping) {
  auto invalid = [](absl::string_view why) {
    return absl::InvalidArgumentError(absl::StrCat("--backup-target: ", why));
  };
  AllowedTargets allowed;
  for (const std::string& text : urls) {
    std::pair<std::string, std::string> halves = absl::StrSplit(text, absl::MaxSplits('?', 1));
    absl::StatusOr<std::string> url = NormalizeTarget(halves.first);
    if (!url.ok()) return invalid(url.status().message());
    Entry& entry = allowed.entries_.emplace_back(Entry{*url + "/", nullptr, nullptr});
    if (url->starts_with(kFileScheme)) {
      if (!halves.second.empty()) return invalid(*url + " takes no parameters");
      entry.watch = std::make_shared<CallWatch>(stopping);
      continue;
    }
    std::map<std::string, std::string> parameters;
    for (absl::string_view pair : absl::StrSplit(halves.second, '&', absl::SkipEmpty()))
      parameters.insert(
          std::pair<std::string, std::string>(absl::StrSplit(pair, absl::MaxSplits('=', 1))));
    std::string name = entry.url.substr(0, EndOfBucket(entry.url)).substr(kS3Scheme.size());
    auto bucket = S3Bucket::Create(name, parameters, stopping);
    if (!bucket.ok()) return invalid(bucket.status().message());
    entry.bucket = *std::move(bucket);
  }
  std::stable_sort(allowed.entries_.begin(), allowed.entries_.end(),
                   [](const Entry& a, const Entry& b) { return a.url.size() > b.url.size(); });
  return allowed;
}

absl::Status AllowedTargets::RenewalError() const {
  absl::Status first;
  for (const Entry& entry : entries_) {
    if (entry.bucket != nullptr) first.Update(entry.bucket->RenewalError());
  }
  return first;
}

absl::StatusOr<std::shared_ptr<ObjectStore>> AllowedTargets::Open(const std::string& target) const {
  const std::string url = target + "/";
  std::string others;
  for (const Entry& entry : entries_) {
    absl::StrAppend(&others, others.empty() ? "" : ", ", entry.url);
    if (!url.starts_with(entry.url)) continue;
    if (entry.bucket != nullptr) return entry.bucket->Open(url.substr(EndOfBucket(url) + 1));
    return WithTimeout(std::make_shared<FolderStore>(entry.url.substr(kFileScheme.size()),
                                                     url.substr(entry.url.size())),
                       entry.watch);
  }
  return absl::FailedPreconditionError(absl::StrCat(
      target, " is not allowed: ",
      others.empty() ? "start the stores with --backup-target" : "--backup-target allows only ",
      others));
}

}  // namespace kvd::backup
