#include "server/recipes/queue/contents.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/timestamp.h"
#include "server/recipes/queue/queue_keys.h"

namespace kvd::served {
namespace {

constexpr uint64_t kPageItems = 4'096;
constexpr int kPagesPerCall = 8;

// The content of a page token.
struct Cursor {
  uint64_t timestamp = 0;
  uint64_t now_ms = 0;
  uint64_t in_delayed = 0;  // 1 after the other items
  uint64_t next = 0;
  uint64_t ready = 0;  // with `peek`, those that were returned
  uint64_t taken = 0;
  uint64_t delayed = 0;
  uint64_t oldest_ms = 0;  // 0: no ready item was found

  std::vector<uint64_t*> fields() {
    return {&timestamp, &now_ms, &in_delayed, &next, &ready, &taken, &delayed, &oldest_ms};
  }
  std::string Encode() { return absl::StrJoin(fields(), "."); }
  bool Decode(const std::string& token) {
    const std::vector<absl::string_view> parts = absl::StrSplit(token, '.');
    return std::ranges::equal(parts, fields(),
                              [](absl::string_view part, uint64_t* field) {
                                return absl::SimpleAtoi(part, field);
                              }) &&
           timestamp != 0 && now_ms < recipes::kNumberMax && next <= recipes::kNumberMax + 1;
  }
};

class Listing {
 public:
  Listing(Transaction* t, const QueueKeys* keys, uint32_t peek, Cursor cursor,
          v1::GetQueueResponse* response)
      : t_(*t), keys_(*keys), peek_(peek), cursor_(cursor), response_(*response) {}

  absl::Status Run() {
    for (int page = 0; page < kPagesPerCall && !done_ && !full_; ++page) {
      if (absl::Status read = ReadPage(); !read.ok()) return read;
    }
    if (!done_) response_.set_next_page_token(cursor_.Encode());
    if (cursor_.oldest_ms != 0)
      response_.set_oldest_ready_ms(cursor_.now_ms - std::min(cursor_.oldest_ms, cursor_.now_ms));
    if (peek_ != 0) return absl::OkStatus();
    response_.set_ready(cursor_.ready);
    response_.set_taken(cursor_.taken);
    response_.set_delayed(cursor_.delayed);
    return absl::OkStatus();
  }

 private:
  absl::StatusOr<QueueKeys::Page> ReadDelayed(uint64_t limit) {
    const uint64_t now = cursor_.now_ms * 1'000;
    auto entries = ReadEntries(
        t_, {.prefix = keys_.delayed,
             .first = cursor_.next,
             .last = peek_ != 0 ? std::min(now, recipes::kNumberMax) : recipes::kNumberMax,
             .limit = limit});
    if (!entries.ok()) return entries.status();
    QueueKeys::Page page;
    if (entries->size() == limit) page.next = entries->back().number + 1;
    for (const Entry& entry : *entries) {
      if (entry.number <= now) page.free.push_back(entry);
      if (entry.number > now) ++cursor_.delayed;
    }
    return page;
  }

  absl::Status ReadPage() {
    const bool delayed = cursor_.in_delayed != 0;
    const uint64_t limit = peek_ != 0 ? kQueueBatchMax : kPageItems;
    auto page = delayed ? ReadDelayed(limit) : keys_.ReadPage(t_, cursor_.next, limit);
    if (!page.ok()) return page.status();
    if (!page->free.empty()) {
      const Entry& first = page->free.front();
      const uint64_t since =
          delayed ? first.number / 1'000 : MillisOf(Timestamp(first.version->version()));
      cursor_.oldest_ms = cursor_.oldest_ms == 0 ? since : std::min(cursor_.oldest_ms, since);
    }
    cursor_.taken += page->taken;
    if (peek_ == 0) cursor_.ready += page->free.size();
    if (absl::Status read = peek_ != 0 ? Peek(page->free) : absl::OkStatus(); !read.ok())
      return read;
    if (full_) return absl::OkStatus();
    done_ = (peek_ != 0 && cursor_.ready >= peek_) || (delayed && !page->next);
    cursor_.next = page->next.value_or(0);
    if (!page->next) cursor_.in_delayed = 1;
    return absl::OkStatus();
  }

  absl::Status Peek(const std::vector<Entry>& free) {
    std::vector<std::string> positions;
    for (const Entry& entry : free) {
      if (cursor_.ready + positions.size() >= peek_) break;
      positions.push_back(
          recipes::NumberedKey(cursor_.in_delayed != 0 ? kDelayedMark : "", entry.number));
    }
    size_t read = 0;
    auto items = bytes_ < kResponseBytesTarget ? keys_.Read(t_, positions, &read)
                                               : std::vector<StoredItem>();
    if (!items.ok()) return items.status();
    for (const StoredItem& item : *items) {
      v1::QueueItem* out = response_.add_items();
      out->set_id(ItemId(item.origin, item.value));
      out->set_value(item.value.data(), item.value.size());
      out->set_attempt(item.attempts);
      bytes_ += item.value.size();
    }
    cursor_.ready += items->size();
    full_ = read < positions.size();
    if (full_) cursor_.next = free[read].number;
    return absl::OkStatus();
  }

  Transaction& t_;
  const QueueKeys& keys_;
  const uint32_t peek_;
  Cursor cursor_;
  v1::GetQueueResponse& response_;
  size_t bytes_ = 0;
  bool full_ = false;
  bool done_ = false;
};

}  // namespace

void GetQueue(Runner* runner, const CallPtr& call) {
  const v1::GetQueueRequest& request = call->request().get_queue();
  Cursor cursor{.now_ms = runner->context().loop->WallMillis()};
  if (!request.page_token().empty() && !cursor.Decode(request.page_token())) {
    return call->Respond(absl::InvalidArgumentError(
        "page_token: " + Printable(request.page_token()) + " is not a token of GetQueue"));
  }
  auto list = [call, &request, cursor, keys = QueueKeys(request.name())](Transaction& t) mutable {
    if (cursor.timestamp == 0) {
      // This timestamp includes every acknowledged write, whichever group has it.
      auto groups = t.Scan({.start = keys.claims, .end = PrefixEnd(keys.delayed), .probe = true},
                           Validation::kNone);
      if (!groups.ok()) return groups.status();
      for (const auto& [range, at] : (*groups)->parts)
        cursor.timestamp = std::max(cursor.timestamp, at);
    }
    if (absl::Status snapshot = t.ReadAt(cursor.timestamp); !snapshot.ok()) return snapshot;
    return Listing(&t, &keys, request.peek(), cursor, call->response().mutable_get_queue()).Run();
  };
  runner->Serve(call, {}, list);
}

}  // namespace kvd::served
