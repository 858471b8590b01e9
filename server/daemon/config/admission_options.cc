#include "server/daemon/config/admission_options.h"

#include <spdlog/spdlog.h>

#include "server/grpc/transport/disconnect.h"

namespace kvd::server {

std::vector<admission::RequestQueue*> InstallAdmission(const ServerOptions& options,
                                                       CqLoop* store_loop,
                                                       std::vector<CqLoop*> group_loops) {
  std::vector<CqLoop*> loops = std::move(group_loops);
  if (loops.front() != store_loop) loops.push_back(store_loop);
  admission::QueueOptions queue;
  queue.bytes_each = MemoryShare(options, queue.bytes_each, 64 * queue.requests);
  queue.working_bytes = MemoryShare(options, queue.working_bytes, 8) / loops.size();
  queue.buffer_bytes = MemoryShare(options, queue.buffer_bytes, 4) / loops.size();
  queue.stream_bytes = options.memory_mb != 0 ? admission::kCallBytes : 0;
  queue.slow_after = milliseconds(options.slow_request_ms);
  queue.disconnect = [](const std::string& address) {
    if (service::DisconnectPeers({address}) == 0) return;
    spdlog::warn(
        "closed the connection from={}: it does not read its responses, and other requests wait "
        "for their memory",
        address);
  };
  std::vector<admission::RequestQueue*> queues;
  for (CqLoop* loop : loops) {
    service::LoopRequests::Install(loop, queue);
    queues.push_back(&service::LoopRequests::Of(loop));
  }
  return queues;
}

}  // namespace kvd::server
