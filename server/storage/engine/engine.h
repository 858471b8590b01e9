// An ordered map of bytes to bytes, on disk, without a log of its own: what is not flushed is lost
// in a crash and replayed from the Raft log. Owned by one loop, except where noted; iterators that
// are not `one_prefix` may be made and used on any thread, as long as the engine lives, and so may
// Get be called.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "proto/types/timestamp.h"

namespace kvd::storage {

class WriteBatch {
 public:
  virtual ~WriteBatch() = default;
  // About so many bytes will be in it. Requires: it is empty.
  virtual void Reserve(size_t /*bytes*/) {}
  virtual void Put(std::string_view key, std::string_view value) = 0;
  virtual void Delete(std::string_view key) = 0;
  // Everything in [begin, end).
  virtual void DeleteRange(std::string_view begin, std::string_view end) = 0;
};

struct IterateOptions {
  // Bounds [lower, upper); an empty upper means none.
  std::string lower;
  std::string upper;
  // Only version keys of one user key are sought, whose prefix is `lower`: lets the bloom filter
  // answer. Each key sought must be whole, with its timestamp.
  bool one_prefix = false;
  bool fill_cache = true;
  // A hint for a snapshot: many rows are read, by Seek and Next alone, and not on a loop.
  bool bulk = false;
  // A hint: only versions above this timestamp matter. Other pairs may be left out, and pairs that
  // were deleted may appear.
  Timestamp above;
  // A hint: only the live keys at this timestamp matter. Versions that a range tombstone hides from
  // it may be left out.
  Timestamp live_at;
};

// key() and value() are valid until the iterator moves.
class Iterator {
 public:
  virtual ~Iterator() = default;
  virtual bool Valid() const = 0;
  virtual void Seek(std::string_view key) = 0;         // first at or after
  virtual void SeekForPrev(std::string_view key) = 0;  // last at or before
  virtual void Next() = 0;
  virtual void Prev() = 0;
  virtual std::string_view key() const = 0;
  virtual std::string_view value() const = 0;
  // Not OK if the iteration ended because something could not be read.
  virtual absl::Status status() const = 0;
};

// A readable state. A view lives no longer than its engine.
class View {
 public:
  virtual ~View() = default;
  virtual std::unique_ptr<Iterator> NewIterator(const IterateOptions& options) const = 0;
  virtual absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const = 0;

  // Returns a new iterator that is positioned at the first pair within the bounds.
  std::unique_ptr<Iterator> SeekFirst(const IterateOptions& options) const {
    std::unique_ptr<Iterator> it = NewIterator(options);
    it->Seek(options.lower);
    return it;
  }
};

// Sorted pairs on their way into the engine, to replace all there is in a range: beside it until
// ingested, on disk as they come. Destroying it drops them. On any thread, one at a time.
class Staging {
 public:
  virtual ~Staging() = default;
  // Requires: the key lies in the range. INVALID_ARGUMENT if it is not above the one before. After
  // a failure it can only be dropped.
  virtual absl::Status Put(std::string_view key, std::string_view value) = 0;
  // Writes and syncs the remaining pairs, so that the ingestion need not. Optional; no Put follows.
  virtual absl::Status Finish() { return absl::OkStatus(); }
};

// Calls the step that makes ingested pairs visible and returns its result, or refuses the step.
using IngestionGuard = absl::FunctionRef<absl::Status(absl::FunctionRef<absl::Status()>)>;

class Engine : public View {
 public:
  virtual std::unique_ptr<WriteBatch> NewBatch() = 0;
  // Whether a write would have to wait for a flush now; then a loop leaves it for later.
  virtual bool WouldStall() { return false; }
  // Atomic, not durable. The batch is used up.
  virtual absl::Status Write(WriteBatch& batch) = 0;
  // The state as it is now, frozen.
  virtual std::unique_ptr<View> Snapshot() = 0;
  // What Get would give after a crash right now. Thread-safe.
  virtual absl::StatusOr<std::optional<std::string>> GetPersisted(std::string_view key) const = 0;
  // Makes everything written so far durable.
  virtual absl::Status Flush() = 0;
  // For everything in [begin, end).
  virtual absl::StatusOr<std::unique_ptr<Staging>> NewStaging(std::string_view begin,
                                                              std::string_view end) = 0;
  // Replaces everything in the range by the staged pairs, durably. A failure or a crash leaves what
  // was there, all of it or nothing, and nothing of the pairs. There may be no pairs. Views of
  // before lose the range, but not the iterators on them. Takes seconds on a slow disk. On any
  // thread, while nobody else writes in the range.
  virtual absl::Status Ingest(std::unique_ptr<Staging> staging) = 0;
  // The first part of Ingest, for who wants to do it by itself: ends the staging, and removes what
  // is in the range, durably. After a failure the staging can only be dropped.
  virtual absl::Status MakeWay(Staging* staging) = 0;
  // For pairs that are added to the engine's content: see IngestAddition.
  virtual absl::StatusOr<std::unique_ptr<Staging>> NewAddition() = 0;
  // Adds the pairs of NewAddition durably, all or none. They replace pairs with the same keys.
  // Requires: there is a pair. On any thread, also during other writes. The guard may be called
  // several times. While it runs, WouldStall is true for all loops.
  virtual absl::Status IngestAddition(std::unique_ptr<Staging> addition, IngestionGuard guard) = 0;
  // Compacts [begin, end), to return the space of deleted pairs. Blocks; on any thread.
  virtual absl::Status Compact(std::string_view /*begin*/, std::string_view /*end*/) {
    return absl::OkStatus();
  }
  // Gives up what is kept for the next look-ups: it may hold files that were replaced.
  virtual void ReleaseFiles() {}
  // Bytes on disk, about.
  virtual uint64_t DiskBytes() const = 0;
  // What lies in [begin, end) takes, on disk and in memory, about. Thread-safe, as the next one.
  virtual uint64_t ApproximateBytes(std::string_view begin, std::string_view end) const = 0;
  // What it takes once it is read, about, as far as its beginning tells: files are compressed.
  virtual uint64_t RawBytes(std::string_view begin, std::string_view end) const = 0;
};

}  // namespace kvd::storage
