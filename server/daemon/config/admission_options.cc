#include "server/daemon/config/admission_options.h"

#include <spdlog/spdlog.h>

#include "server/grpc/transport/disconnect.h"

namespace kvd::server {

std::shared_ptr<admission::Holdings> MakeHoldings(const ServerOptions& options) {
  const uint64_t connection_bytes = options.tls_dir.empty() ? 32 << 10 : 80 << 10;
  admission::Holdings::Capacities most;
  // The remaining descriptors are for the surplus connections, and for open files.
  const auto descriptors = static_cast<uint64_t>(service::ClientConnections::DescriptorsMax());
  most.connections = CountInMemoryShare(options, descriptors * 3 / 4, connection_bytes, 8);
  most.streams = CountInMemoryShare(options, most.streams, admission::kCallBytes, 8);
  most.request_streams =
      CountInMemoryShare(options, most.request_streams, admission::kCallBytes, 16);
  most.watch_bytes = MemoryShare(options, most.watch_bytes, 8);
  return std::make_shared<admission::Holdings>(most);
}

size_t BufferBytesOf(const ServerOptions& options) {
  return MemoryShare(options, admission::QueueOptions().buffer_bytes, 4);
}

std::vector<admission::RequestQueue*> InstallAdmission(
    const ServerOptions& options, CqLoop* store_loop, std::vector<CqLoop*> group_loops,
    std::shared_ptr<admission::Holdings> holdings, service::ClientConnections* connections) {
  std::vector<CqLoop*> loops = std::move(group_loops);
  if (loops.front() != store_loop) loops.push_back(store_loop);
  admission::QueueOptions queue;
  queue.bytes_each = MemoryShare(options, queue.bytes_each, 64 * queue.requests);
  queue.working_bytes = MemoryShare(options, queue.working_bytes, 8) / loops.size();
  queue.buffer_bytes = BufferBytesOf(options) / loops.size();
  queue.holdings = std::move(holdings);
  queue.claim = std::bind_front(&service::ClientConnections::Claim, connections);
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
