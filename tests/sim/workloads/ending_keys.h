// A client that writes keys with a time to live and sees to it that they end when they should, by
// real time, whatever clocks do. Now and then it sends timestamps that are an hour ahead, like a
// client on a host with a wrong clock.
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "client/lib/session/session.h"
#include "tests/sim/harness/sim_network.h"

namespace kvd::sim {

class EndingKeys {
 public:
  EndingKeys(Scheduler* scheduler, SimNetwork* network, Node node, int stores);

  void Start();
  void Stop() { stopped_ = true; }
  bool idle() const { return !busy_; }
  // There are no faults from now on: keys that are written now end within tighter bounds.
  void SetCalm() { calm_ = true; }
  // For so long some keys had nobody who could delete them: their group had no leader, or their
  // shard was on its way to another one.
  void NoteUnserved(Duration duration) { unserved_ += duration; }
  // A group had only wall clocks to go by, which may have been set: keys that were written before
  // may end at any time. `which`: once for each number.
  void NoteWallClocksUsed(uint64_t which);
  // Reads all keys until it is idle again: after AllEnded() none may be there. Requires: idle.
  void ReadAll() { ReadFrom(0); }
  // After this time every key that was written so far has ended.
  MonotonicTime AllEnded() const;

  uint64_t written() const { return written_; }
  uint64_t seen_ended() const { return seen_ended_; }
  uint64_t refused_ahead() const { return refused_ahead_; }  // timestamps an hour ahead

 private:
  struct Written {
    std::string value;
    Duration ttl{};
    MonotonicTime called;
    MonotonicTime returned;
    Duration unserved{};  // until it was called
    bool calm = false;
    bool judged = true;
  };
  struct Key {
    std::string name;
    std::optional<Written> last;
  };

  void Next();
  void Pause();
  void Put(Key& key);
  void Get(Key& key, std::function<void()> then);
  void ReadFrom(size_t place);
  void SendFromTheFuture();
  void Judge(const Key& key, MonotonicTime called, const v1::GetResponse& got);
  std::string NewName(size_t place);

  Scheduler* const scheduler_;
  const Node node_;
  const int stores_;
  SimLoop loop_;
  SimCaller caller_;
  client::Session session_;
  std::array<Key, 4> keys_;
  std::set<uint64_t> wall_clocks_used_;
  Duration unserved_{};
  bool stopped_ = false;
  bool busy_ = false;
  bool calm_ = false;
  uint64_t names_ = 0;
  uint64_t written_ = 0;
  uint64_t seen_ended_ = 0;
  uint64_t refused_ahead_ = 0;
  std::unique_ptr<Timer> timer_;
};

}  // namespace kvd::sim
