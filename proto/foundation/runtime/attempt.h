// Reading files on a loop without waiting for the disk.
//
// A loop reads stored data within an Attempt. Bytes that are in no cache are noted instead of read:
// then the attempt is not whole, and nothing that it found may be used. A DiskReader fetches the
// noted pieces on threads of its own, and the loop makes the same attempt again from its beginning.
// So the attempt that succeeds has read everything at one moment: no write, no change of shards and
// no lost lease lies between its parts.
//
//   std::shared_ptr<Pieces> pieces;  // kept from one attempt to the next
//   {
//     Attempt attempt(&pieces);
//     value = engine.Get(key);
//     if (attempt.whole()) return Answer(value);
//   }
//   disk.Fetch(pieces, [=] { TryAgain(); });
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace kvd {

// A file that is read in pieces. Thread-safe.
class PieceSource {
 public:
  virtual ~PieceSource() = default;
  // Replaces `out` by the bytes at `offset`, fewer than asked for at the end of the file. Waits for
  // the disk. Returns 0 or an errno.
  virtual int ReadPiece(uint64_t offset, size_t bytes, std::string* out) const = 0;
};

// The pieces of files that one piece of work needs. Belongs to a loop; to the DiskReader while it
// fetches them.
class Pieces {
 public:
  struct Piece {
    std::shared_ptr<const PieceSource> source;
    uint64_t offset = 0;
    size_t bytes = 0;
    bool fetched = false;
    int error = 0;     // of reading it: an errno
    std::string data;  // shorter than `bytes` if the file ends there
  };

  // No read is larger than this because of what might be needed next.
  static constexpr size_t kReadAheadMax = 1 << 20;

  // Each read takes at least `bytes_min`, for work that reads files from one place on.
  explicit Pieces(size_t bytes_min = 0) : bytes_min_(bytes_min) {}

  // The fetched piece that has these bytes; null if there is none.
  const Piece* Find(const PieceSource* source, uint64_t offset, size_t bytes) const;
  // Notes that they are needed. Where pieces follow each other, in either direction, each read is
  // twice as large as the last one.
  void Note(const std::shared_ptr<const PieceSource>& source, uint64_t offset, size_t bytes);
  // Those that were noted and are not fetched.
  std::vector<Piece*> Missing();
  // Takes over what `other` has fetched.
  void Absorb(Pieces* other);
  // Of fetched data.
  size_t bytes() const;

 private:
  using Place = std::pair<const PieceSource*, uint64_t>;
  // The last piece at or before a place; null if there is none of that source.
  const Piece* LastUpTo(const Place& place) const;

  const size_t bytes_min_;
  std::map<Place, Piece> pieces_;
};

// While it lives, reads of files on this thread wait for no disk.
class Attempt {
 public:
  // `pieces` is set once something is missing, with `bytes_min` as for Pieces. Outlives the
  // attempt.
  explicit Attempt(std::shared_ptr<Pieces>* pieces, size_t bytes_min = 0)
      : Attempt(pieces, bytes_min, /*missed=*/false) {}
  // An attempt that is never whole, so that its work changes nothing: it only notes what is needed.
  static Attempt Rehearsal(std::shared_ptr<Pieces>* pieces) { return {pieces, 0, true}; }
  ~Attempt();
  Attempt(const Attempt&) = delete;
  Attempt& operator=(const Attempt&) = delete;

  // Whether everything was in memory so far. If not, nothing that was read may be used.
  bool whole() const { return !missed_; }
  // A measure of its work: the bytes requested from files, plus those of the versions read.
  size_t bytes() const { return bytes_; }

  // The innermost one on this thread; null if there is none, or the thread may wait.
  static Attempt* Current();
  // Whether this thread is in an attempt that is not whole: then nothing may be changed.
  static bool HasMissed();
  // Whether this thread is in an attempt that follows one that was not whole.
  static bool IsAgain();
  // Adds to bytes() of the current attempt, if there is one.
  static void CountBytes(size_t bytes);

  // For files. What was fetched for this attempt: see Pieces::Find.
  const Pieces::Piece* Find(const PieceSource* source, uint64_t offset, size_t bytes) const {
    return again_ ? (*pieces_)->Find(source, offset, bytes) : nullptr;
  }
  // These bytes are needed and in no cache: the attempt is not whole.
  void Miss(const std::shared_ptr<const PieceSource>& source, uint64_t offset, size_t bytes);

 private:
  Attempt(std::shared_ptr<Pieces>* pieces, size_t bytes_min, bool missed);

  std::shared_ptr<Pieces>* const pieces_;
  const size_t bytes_min_;
  Attempt* const outer_;
  const bool again_;
  bool missed_;
  size_t bytes_ = 0;
};

// Whether this thread runs a loop that may not wait for the disk.
bool IsHeldUpByDisk();

// While it lives, this thread may wait for the disk although it runs a loop, and attempts are
// always whole: the store serves nobody yet, or a group's state is being replaced.
class MayWaitForDisk {
 public:
  MayWaitForDisk();
  ~MayWaitForDisk();
  MayWaitForDisk(const MayWaitForDisk&) = delete;
  MayWaitForDisk& operator=(const MayWaitForDisk&) = delete;
};

}  // namespace kvd
