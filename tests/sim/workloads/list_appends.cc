#include "tests/sim/workloads/list_appends.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "proto/foundation/base/check.h"
#include "proto/types/error.h"
#include "tests/sim/harness/sim_session.h"

namespace kvd::sim {
namespace {

constexpr uint64_t kLists = 5;
// Of each client. The history of a list grows with the square of its length, and moves with it.
constexpr uint64_t kElementsMax = 100;

// Among the other clients' keys, so that they are in several shards.
std::string ListName(uint64_t number) { return absl::StrCat("k", 2 * number, "a"); }

std::vector<uint64_t> Parse(const std::string& value) {
  std::vector<uint64_t> elements;
  for (absl::string_view text : absl::StrSplit(value, ',', absl::SkipEmpty()))
    KVD_CHECK(absl::SimpleAtoi(text, &elements.emplace_back()));
  return elements;
}

}  // namespace

ListAppends::ListAppends(Scheduler* scheduler, SimNetwork* network, Node node, int stores)
    : scheduler_(scheduler),
      node_(node),
      loop_(scheduler, 1.0, 0),
      caller_(network, &loop_, node),
      session_(&loop_, &caller_, SessionOptionsFor(stores)) {}

uint64_t ListAppends::Now() const {
  return static_cast<uint64_t>(scheduler_->now().time_since_epoch().count());
}

void ListAppends::Pause() {
  busy_ = false;
  // What was told just now counts for whatever begins at once.
  Duration pause =
      loop_.random().Chance(0.3) ? Duration(1) : milliseconds(loop_.random().Between(1, 20));
  timer_ = loop_.After(pause, [this] { Next(); });
}

void ListAppends::Next() {
  if (stopped_) return;
  Random& random = loop_.random();
  std::set<std::string> reads, appends;
  for (uint64_t i = random.Between(1, 2); i > 0; --i) reads.insert(ListName(random.Below(kLists)));
  reads.merge(std::exchange(appended_, {}));
  // Some only read; some append to what they have not read.
  uint64_t most = elements_ < kElementsMax ? 3 : 1;
  for (uint64_t i = random.Below(most); i > 0; --i) appends.insert(ListName(random.Below(kLists)));
  Run(reads, appends);
}

void ListAppends::ReadAll() {
  std::set<std::string> all;
  for (uint64_t i = 0; i < kLists; ++i) all.insert(ListName(i));
  Run(all, {});
}

void ListAppends::Run(const std::set<std::string>& reads, const std::set<std::string>& appends) {
  busy_ = true;
  auto reading = std::make_shared<Reading>();
  reading->keys.assign(reads.begin(), reads.end());
  reading->appends = appends;
  reading->one_by_one = loop_.random().Chance(0.5);
  reading->transaction.began = Now();
  ReadOn(reading);
}

// All at the timestamp of the first answer, as the C++ client does.
void ListAppends::ReadOn(const std::shared_ptr<Reading>& reading) {
  client::RequestItem item;
  v1::MultiGetRequest* get = item.mutable_multi_get();
  auto from = reading->keys.begin() + reading->read.items_size();
  auto to = reading->one_by_one ? from + 1 : reading->keys.end();
  for (auto key = from; key != to; ++key) get->add_keys(*key);
  get->set_tell_unchanged(true);
  if (std::find(from, to, turn_) != to) {
    get->set_turn_key(std::exchange(turn_, ""));
    get->set_tried_ms(loop_.random().Below(100));
  }
  get->mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  get->mutable_read()->set_timestamp(reading->read.read_timestamp());
  MonotonicTime sent = loop_.Now();
  session_.Submit(std::move(item), sent + kCallDeadline, [this, reading, sent](const auto& answer) {
    if (!answer.ok()) return Pause();
    reading->steady.Note(sent, loop_.Now(), answer->multi_get());
    reading->read.MergeFrom(answer->multi_get());
    bool whole = static_cast<size_t>(reading->read.items_size()) == reading->keys.size();
    if (!whole) return ReadOn(reading);
    std::set<std::string> reads(reading->keys.begin(), reading->keys.end());
    if (reading->appends.empty() && reading->steady.AtOneInstant())
      return NoteRead(reading->read, reads, reading->transaction);
    Commit(reading->read, reads, reading->appends, reading->transaction);
  });
}

// As the C++ client ends a transaction that only reads.
void ListAppends::NoteRead(const v1::MultiGetResponse& read, const std::set<std::string>& reads,
                           check::ListTransaction transaction) {
  int place = 0;
  for (const std::string& key : reads) {
    transaction.operations.push_back({key, false, 0, Parse(read.items(place++).version().value())});
  }
  transaction.outcome = check::ListTransaction::Outcome::kCommitted;
  transaction.ended = Now();
  history_.push_back(std::move(transaction));
  ++read_steadily_;
  Pause();
}

void ListAppends::Commit(const v1::MultiGetResponse& read, const std::set<std::string>& reads,
                         const std::set<std::string>& appends, check::ListTransaction transaction) {
  client::RequestItem item;
  v1::BatchRequest* batch = item.mutable_batch();
  if (loop_.random().Chance(0.1)) {
    batch->mutable_reservation()->set_id(read.read_timestamp() + 1);
    batch->mutable_reservation()->set_duration_ms(30);
  }
  int place = 0;
  for (const std::string& key : reads) {
    const auto& row = read.items(place++);
    transaction.operations.push_back({key, false, 0, Parse(row.version().value())});
    v1::Condition* condition = batch->add_conditions();
    condition->set_key(key);
    if (row.found()) {
      condition->set_version_equals(row.version().version());
    } else {
      condition->set_absent(true);
    }
  }
  for (const std::string& key : appends) {
    uint64_t element = node_ * 1'000'000 + ++elements_;
    transaction.operations.push_back({key, true, element, {}});
    v1::BatchOperation* op = batch->add_operations();
    op->set_key(key);
    op->mutable_append()->set_suffix(absl::StrCat(element, ","));
  }
  session_.Submit(std::move(item), loop_.Now() + kCallDeadline,
                  [this, reads, appends, transaction](const auto& answer) mutable {
                    using Outcome = check::ListTransaction::Outcome;
                    bool unknown = ReasonOf(answer.status()) == ErrorReason::kOutcomeUnknown;
                    bool held = answer.ok() && answer->batch().conditions_held();
                    transaction.outcome = held      ? Outcome::kCommitted
                                          : unknown ? Outcome::kUnknown
                                                    : Outcome::kAborted;
                    if (held) transaction.ended = Now();
                    if (held && loop_.random().Chance(0.5)) appended_ = appends;
                    // The next one that reads the key waits for its turn.
                    if (answer.ok() && !held)
                      turn_ = *std::next(reads.begin(), answer->batch().failed_condition());
                    // What one has read that was not committed need not be of one instant.
                    if (!held) {
                      std::erase_if(transaction.operations,
                                    [](const check::ListOperation& op) { return !op.append; });
                    }
                    history_.push_back(std::move(transaction));
                    Pause();
                  });
}

}  // namespace kvd::sim
