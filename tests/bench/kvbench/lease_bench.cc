// kvbench leases: grants leases, then keeps all of them alive again and again for a while, on kvd
// or etcd. On kvd a request names 1,000 leases; on etcd each has a message of its own, on one
// stream.
#include <grpcpp/grpcpp.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <memory>
#include <nlohmann/json.hpp>
#include <thread>

#include "etcd/lease.grpc.pb.h"
#include "kvd/v1/kv.grpc.pb.h"
#include "tests/bench/kvbench/servers_flags.h"
#include "tests/bench/kvbench/subcommands.h"
#include "tests/bench/kvbench/usage.h"

namespace kvd::bench::leases {
namespace {

using Clock = std::chrono::steady_clock;

constexpr uint64_t kTtlSeconds = 60;
constexpr int kNamedAtOnce = 1'000;

struct Options : ServersFlags {
  int leases = 10'000;
  int threads = 32;
};

double Since(Clock::time_point began) {
  return std::chrono::duration<double>(Clock::now() - began).count();
}

class Target {
 public:
  virtual ~Target() = default;
  virtual bool Grant(int id) = 0;
  // Keeps leases 1 to `leases` alive once; how many there were.
  virtual uint64_t KeepAll(int leases) = 0;
};

class KvdTarget : public Target {
 public:
  explicit KvdTarget(const std::shared_ptr<grpc::Channel>& channel) : stub_(channel) {}
  bool Grant(int id) override {
    v1::LeaseRequest request;
    request.set_action(v1::LeaseRequest::GRANT);
    request.add_lease_ids(static_cast<uint64_t>(id));
    request.set_ttl_ms(kTtlSeconds * 1000);
    return Ask(request) == 1;
  }
  uint64_t KeepAll(int leases) override {
    uint64_t kept = 0;
    v1::LeaseRequest request;
    for (int id = 1; id <= leases; ++id) {
      request.set_action(v1::LeaseRequest::KEEP_ALIVE);
      request.add_lease_ids(static_cast<uint64_t>(id));
      if (id % kNamedAtOnce != 0 && id != leases) continue;
      kept += Ask(request);
      request.Clear();
    }
    return kept;
  }

 private:
  // How many leases are alive of those that the answer tells of.
  uint64_t Ask(const v1::LeaseRequest& request) {
    grpc::ClientContext context;
    v1::LeaseResponse response;
    if (!stub_.Lease(&context, request, &response).ok()) return 0;
    uint64_t alive = 0;
    for (const auto& lease : response.leases()) alive += lease.ttl_ms() != 0 ? 1 : 0;
    return alive;
  }

  v1::Kv::Stub stub_;
};

class EtcdTarget : public Target {
 public:
  explicit EtcdTarget(const std::shared_ptr<grpc::Channel>& channel) : stub_(channel) {}
  bool Grant(int id) override {
    grpc::ClientContext context;
    etcdserverpb::LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(kTtlSeconds);
    etcdserverpb::LeaseGrantResponse response;
    return stub_.LeaseGrant(&context, request, &response).ok();
  }
  uint64_t KeepAll(int leases) override {
    grpc::ClientContext context;
    auto stream = stub_.LeaseKeepAlive(&context);
    std::thread writes([&] {
      etcdserverpb::LeaseKeepAliveRequest request;
      for (int id = 1; id <= leases; ++id) {
        request.set_id(id);
        stream->Write(request,
                      id == leases ? grpc::WriteOptions() : grpc::WriteOptions().set_buffer_hint());
      }
      stream->WritesDone();
    });
    uint64_t kept = 0;
    etcdserverpb::LeaseKeepAliveResponse response;
    while (stream->Read(&response)) kept += response.ttl() > 0 ? 1 : 0;
    writes.join();
    return kept;
  }

 private:
  etcdserverpb::Lease::Stub stub_;
};

int Run(const Options& options) {
  auto channel = grpc::CreateChannel(options.addresses[0], grpc::InsecureChannelCredentials());
  std::unique_ptr<Target> target;
  if (options.is_etcd()) {
    target = std::make_unique<EtcdTarget>(channel);
  } else {
    target = std::make_unique<KvdTarget>(channel);
  }
  auto began = Clock::now();
  std::atomic<int> next = 1, failed = 0;
  std::vector<std::thread> threads;
  threads.reserve(static_cast<size_t>(options.threads));
  for (int i = 0; i < options.threads; ++i) {
    threads.emplace_back([&] {
      for (int id = next++; id <= options.leases; id = next++) failed += target->Grant(id) ? 0 : 1;
    });
  }
  for (std::thread& thread : threads) thread.join();
  double granting = Since(began);

  Usage before = Measure({options.pids, {}});
  began = Clock::now();
  uint64_t kept = 0, missing = 0;
  while (Since(began) < options.seconds) {
    uint64_t now = target->KeepAll(options.leases);
    kept += now;
    missing += static_cast<uint64_t>(options.leases) - now;
  }
  double took = Since(began);
  Usage after = Measure({options.pids, {}});
  nlohmann::json out = {{"target", options.target},
                        {"leases", options.leases},
                        {"failed", failed.load()},
                        {"granted_per_second", options.leases / granting},
                        {"kept_per_second", static_cast<double>(kept) / took},
                        {"missing", missing},
                        {"server_cpu_us_per_lease_kept",
                         (after.server_cpu - before.server_cpu) * 1e6 / static_cast<double>(kept)}};
  std::printf("%s\n", out.dump().c_str());
  return 0;
}

}  // namespace

int Main(int argc, char** argv) {
  Options options;
  CLI::App app{"Measures how many leases are kept alive"};
  AddFlags(app, &options);
  app.add_option("--leases", options.leases, "How many")->capture_default_str();
  app.add_option("--threads", options.threads, "That grant them")->capture_default_str();
  CLI11_PARSE(app, argc, argv);
  return Run(options);
}

}  // namespace kvd::bench::leases
