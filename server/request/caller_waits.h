// The calls of one connection that may wait for a lock or an item, wherever they are executed. It
// ends their waits when the caller has gone, and undoes what a caller without a writer cannot know
// of. Lives on the dispatcher's loop, in a shared_ptr.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "server/request/dispatcher.h"

namespace kvd::service {

// Makes items that will not be sent to their caller ready again, without using an attempt.
void ReturnItems(Dispatcher* dispatcher, const std::string& queue, const v1::TakeResponse& taken);

class CallerWaits : public std::enable_shared_from_this<CallerWaits> {
 public:
  CallerWaits(Loop* loop, Dispatcher* dispatcher) : loop_(loop), dispatcher_(dispatcher) {}

  // Executes the request. Requires: it may wait.
  void Execute(RequestItem request, ItemCallback done);
  // The caller has disconnected. Applies to later requests too.
  void Withdraw();
  // Ends the waits, because the store is stopping. The dispatcher is not used afterwards.
  void Stop();

 private:
  struct Wait {
    uint64_t id = 0;
    std::string name;
    uint64_t lease = 0;
    // The caller cannot retry, so no other attempt relies on this one's result.
    bool anonymous = false;
    bool continues = false;
  };

  void Respond(const Wait& wait, ResponseItem response, const ItemCallback& done);

  Loop* const loop_;
  Dispatcher* dispatcher_;  // null after Stop
  std::map<uint64_t, Wait> waits_;
  uint64_t last_request_ = 0;
  bool gone_ = false;
};

}  // namespace kvd::service
