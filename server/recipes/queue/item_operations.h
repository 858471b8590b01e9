// The operations on a queue's items that never wait. Lives on the runner's loop.
#pragma once

#include <memory>
#include <string>

#include "server/recipes/base/registry.h"
#include "server/recipes/queue/queue_writer.h"

namespace kvd::served {

class ItemOperations {
 public:
  using Writer = std::shared_ptr<QueueWriter>;

  // `on_use` gets the name of a queue whose use begins.
  ItemOperations(Runner* runner, std::function<void(const std::string&)> on_use);

  void Push(const CallPtr& call);
  void Finish(const CallPtr& call);
  void Cancel(const CallPtr& call);

  // Moves the item at this position, if it is still abandoned. A refusal by the dead-letter queue
  // postpones the item, and is then reported.
  void RetryAbandoned(const CallPtr& take, const std::string& position, bool exhausted,
                      const OutcomeCallback& done);
  // Moves a delayed item into the queue, unless it is gone.
  void Promote(const CallPtr& take, const std::string& position, OutcomeCallback done);

  const Writer& WriterOf(const std::string& name) { return writers_.Of(name); }

 private:
  // Chooses a position, and lets the client's transaction write the item.
  void PlanPush(const CallPtr& call, const Writer& queue);
  absl::Status FinishIn(Transaction& t, const v1::FinishRequest& request, const Receipt& receipt,
                        QueueWriter* queue, QueueWriter* dead_letters);
  void RequeueAbandoned(const CallPtr& take, const std::string& position,
                        const v1::RetryOptions& retry, OutcomeCallback done);

  Runner& runner_;
  Registry<QueueWriter> writers_;
};

}  // namespace kvd::served
