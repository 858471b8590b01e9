// Inspects, in the background, the queues that this loop has served and the collections that it has
// seen to need a repair. Metrics and health checks read the results. Lives on the context's loop.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "server/recipes/base/context.h"

namespace kvd::served {

class Census {
 public:
  explicit Census(const Context* context) : context_(*context) {}

  // A queue is forgotten once it has been empty and unused for some minutes.
  void NoteQueue(const std::string& name) { Note({Kind::kQueue, name}); }
  // A collection is forgotten once it needs no repair.
  void NoteDamaged(const std::string& name) { Note({Kind::kCollection, name}); }

  // The last complete counts of each queue.
  std::map<std::string, v1::GetQueueResponse> Queues() const;
  std::vector<std::string> DamagedCollections() const;

 private:
  enum class Kind { kQueue, kCollection };
  using Subject = std::pair<Kind, std::string>;
  struct Finding {
    MonotonicTime active_at;
    ResponseItem response;  // of the last inspection
  };

  void Note(Subject subject);
  void InspectAfter(Duration pause);
  void Inspect(const std::string& page_token);
  void OnResponse(const ResponseItem& response);

  const Context& context_;
  std::map<Subject, Finding> findings_;
  std::map<Kind, size_t> counts_;  // of the findings
  Subject current_;
  MonotonicTime began_;  // the inspection of `current_`
  bool running_ = false;
  std::unique_ptr<Timer> timer_;
  Lifetime lifetime_;
};

}  // namespace kvd::served
