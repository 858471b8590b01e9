#include "server/controller/jobs/index_chooser.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "server/request/protocol/paged_scan.h"
#include "server/request/protocol/translate.h"

namespace kvd::node {
namespace {

// One task reads the records by their keys, whereas a scan is sequential and uses all cores.
uint64_t EntriesWorthReading(uint64_t scan_bytes) {
  constexpr uint64_t kScanBytesPerEntry = 2'048, kEntriesMin = 1'000, kEntriesMax = 20'000;
  return std::clamp(scan_bytes / kScanBytesPerEntry, kEntriesMin, kEntriesMax);
}

// One request at a time. The count of an index ends when it exceeds that of the best one so far.
class IndexChooser : public std::enable_shared_from_this<IndexChooser> {
 public:
  IndexChooser(ExecuteRequest execute, sql::RecordFilter filter, uint64_t entries_max, Timestamp at,
               std::function<void(sql::IndexChoice)> done)
      : execute_(std::move(execute)),
        filter_(std::move(filter)),
        keys_(filter_.collection),
        done_(std::move(done)),
        entries_max_(entries_max) {
    read_.set_consistency(v1::ReadOptions::SNAPSHOT);
    read_.set_timestamp(at.value());
  }

  void Start() {
    // A copy under such a name is never marked.
    if (absl::Status valid = keys_.CheckName(); !valid.ok()) return Fail(valid);
    RequestItem item;
    item.mutable_multi_get()->add_keys(keys_.definition());
    item.mutable_multi_get()->add_keys(keys_.repair_mark());
    *item.mutable_multi_get()->mutable_read() = read_;
    execute_(std::move(item), std::bind_front(&IndexChooser::OnDefinition, shared_from_this()));
  }

 private:
  struct Candidate {
    std::string index;
    std::vector<KeyRange> entries;
  };

  void OnDefinition(const ResponseItem& response) {
    if (absl::Status error = service::ErrorOf(response); !error.ok()) return Fail(error);
    const auto& items = response.multi_get().items();
    const auto indexes = DecodeDefinition(keys_, items.at(0).version().value());
    if (!indexes.ok()) return Fail(indexes.status());
    for (const collections::NamedIndex& named : *indexes) {
      const auto& [name, index] = named;
      auto entries = EntryRanges(keys_, named, filter_.values);
      if (!entries) continue;
      if (index.state != collections::IndexState::kReady) {
        Reject(name, absl::StrCat("it is ", StateName(index.state)));
      } else if (items.at(1).found()) {
        Reject(name, "the collection needs a repair");
      } else if (!index.tracked) {
        Reject(name, "an earlier version wrote its definition; run kvctl collection repair");
      } else {
        candidates_.push_back({name, *std::move(entries)});
      }
    }
    Count(0, 0, 0);
  }

  // `counted` entries precede the candidate's range with this number.
  void Count(size_t candidate, size_t range, uint64_t counted) {
    if (candidate == candidates_.size()) return done_(std::move(choice_));
    const auto& [index, entries] = candidates_[candidate];
    if (counted > entries_max_) {
      Reject(index, absl::StrCat("more than ", entries_max_, " entries match"));
      return Count(candidate + 1, 0, 0);
    }
    if (range == entries.size()) {
      choice_ = {entries, absl::StrCat("Use index ", Printable(index), ": ", counted,
                                       counted == 1 ? " entry" : " entries")};
      entries_max_ = counted;
      return Count(candidate + 1, 0, 0);
    }
    v1::ScanRequest request;
    request.mutable_range()->set_start(entries[range].start);
    request.mutable_range()->set_end(entries[range].end);
    request.set_limit(entries_max_ - counted + 1);
    request.set_keys_only(true);
    *request.mutable_read() = read_;
    auto total = std::make_shared<uint64_t>(counted);
    service::ScanPages(
        execute_, request, [total](const v1::ScanResponse& page) { *total += page.count(); },
        [self = shared_from_this(), candidate, range, total](const absl::Status& status) {
          status.ok() ? self->Count(candidate, range + 1, *total) : self->Fail(status);
        });
  }

  void Reject(const std::string& index, const std::string& reason) {
    if (choice_.entries) return;
    choice_.explanation = absl::StrCat("Index ", Printable(index), " is not used: ", reason);
  }

  void Fail(const absl::Status& error) {
    done_({std::nullopt, absl::StrCat("No index is used: ", error.message())});
  }

  const ExecuteRequest execute_;
  const sql::RecordFilter filter_;
  const collections::Keys keys_;
  const std::function<void(sql::IndexChoice)> done_;
  v1::ReadOptions read_;
  uint64_t entries_max_;
  std::vector<Candidate> candidates_;
  sql::IndexChoice choice_;
};

}  // namespace

void ChooseIndex(ExecuteRequest execute, sql::RecordFilter filter, uint64_t scan_bytes,
                 Timestamp at, std::function<void(sql::IndexChoice)> done) {
  std::make_shared<IndexChooser>(std::move(execute), std::move(filter),
                                 EntriesWorthReading(scan_bytes), at, std::move(done))
      ->Start();
}

}  // namespace kvd::node
