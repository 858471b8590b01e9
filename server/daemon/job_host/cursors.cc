#include <algorithm>

#include "server/daemon/job_host/local_jobs.h"
// Above it: a part of that class.
#include "server/daemon/job_host/cursors.h"

namespace kvd::jobs {

// At the row itself; `pairs` is null if there is none.
absl::StatusOr<LocalJobs::Cursors::Cursor> LocalJobs::Cursors::Open(const AttemptId& attempt,
                                                                    uint64_t from) {
  auto known = std::find_if(open_.begin(), open_.end(), [&](const Cursor& cursor) {
    return cursor.attempt == attempt && cursor.next == from;
  });
  if (known != open_.end()) {
    Cursor cursor = std::move(*known);
    open_.erase(known);
    return cursor;
  }
  auto pairs = runner_->OpenOutput(attempt, 0, from);
  if (!pairs.ok()) return pairs.status();
  if ((*pairs)->Next()) return Cursor{attempt, from, *std::move(pairs)};
  if (!(*pairs)->status().ok()) return (*pairs)->status();
  return Cursor{attempt, from, nullptr};
}

void LocalJobs::Cursors::Tidy() {
  open_.remove_if([this](const Cursor& cursor) { return !runner_->Has(cursor.attempt); });
}

absl::StatusOr<LocalJobs::Cursors::Read> LocalJobs::Cursors::From(const AttemptId& attempt,
                                                                  uint64_t from, const Take& row) {
  Tidy();
  auto cursor = Open(attempt, from);
  if (!cursor.ok()) return cursor.status();
  Read read;
  while (cursor->pairs != nullptr) {
    if (!row(cursor->pairs->key(), cursor->pairs->value())) {
      // Who took nothing asked only whether there is something.
      if (read.rows > 0) open_.push_front(*std::move(cursor));
      if (open_.size() > kOpenMax) open_.pop_back();
      return read;
    }
    ++read.rows;
    ++cursor->next;
    if (cursor->pairs->Next()) continue;
    if (!cursor->pairs->status().ok()) return cursor->pairs->status();
    cursor->pairs = nullptr;
  }
  read.done = true;
  return read;
}

}  // namespace kvd::jobs
