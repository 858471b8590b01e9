// kvbench watches: how long watchers of a key wait for its changes, and how many changes reach
// them, on kvd or etcd. Each watcher has a stream of its own, over few connections. A value holds
// the time at which it was sent; all clocks are this process's.
#include <grpcpp/grpcpp.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <memory>
#include <nlohmann/json.hpp>
#include <thread>

#include "etcd/kv.grpc.pb.h"
#include "etcd/watch.grpc.pb.h"
#include "kvd/v1/kv.grpc.pb.h"
#include "tests/bench/kvbench/histogram.h"
#include "tests/bench/kvbench/servers_flags.h"
#include "tests/bench/kvbench/subcommands.h"
#include "tests/bench/kvbench/usage.h"

namespace kvd::bench::watches {
namespace {

constexpr char kKey[] = "bench/watched";

uint64_t Now() {
  return static_cast<uint64_t>(std::chrono::steady_clock::now().time_since_epoch().count());
}

struct Options : ServersFlags {
  size_t watchers = 100;
  size_t connections = 16;
  double rate = 100;
};

struct Seen {
  std::atomic<size_t> ready = 0;
  std::atomic<uint64_t> events = 0;
  Histogram delays;  // of the reading thread's
};

void Note(const std::string& value, Seen* seen) {
  uint64_t sent = 0;
  if (value.size() < sizeof sent) return;
  std::memcpy(&sent, value.data(), sizeof sent);
  seen->delays.Add(Now() - sent);
  ++seen->events;
}

// One watcher; its steps are events of the queue.
class Watcher {
 public:
  virtual ~Watcher() = default;
  virtual void Proceed() = 0;
  grpc::ClientContext context;
};

class KvdWatcher : public Watcher {
 public:
  KvdWatcher(const std::shared_ptr<grpc::Channel>& channel, grpc::CompletionQueue* queue,
             Seen* seen)
      : seen_(seen) {
    v1::WatchRequest request;
    request.mutable_range()->set_start(kKey);
    request.mutable_range()->set_end(std::string(kKey) + '\0');
    reader_ = v1::Kv::Stub(channel).PrepareAsyncWatch(&context, request, queue);
    reader_->StartCall(this);
  }
  void Proceed() override {
    // The first message says that the watch has begun.
    if (started_ && !std::exchange(ready_, true)) ++seen_->ready;
    started_ = true;
    for (const auto& event : message_.events()) Note(event.version().value(), seen_);
    message_.Clear();
    reader_->Read(&message_, this);
  }

 private:
  Seen* const seen_;
  std::unique_ptr<grpc::ClientAsyncReader<v1::WatchResponse>> reader_;
  v1::WatchResponse message_;
  bool started_ = false;
  bool ready_ = false;
};

class EtcdWatcher : public Watcher {
 public:
  EtcdWatcher(const std::shared_ptr<grpc::Channel>& channel, grpc::CompletionQueue* queue,
              Seen* seen)
      : seen_(seen) {
    request_.mutable_create_request()->set_key(kKey);
    stream_ = etcdserverpb::Watch::Stub(channel).PrepareAsyncWatch(&context, queue);
    stream_->StartCall(this);
  }
  void Proceed() override {
    if (steps_++ == 0) return stream_->Write(request_, this);
    if (message_.created()) ++seen_->ready;
    for (const auto& event : message_.events()) Note(event.kv().value(), seen_);
    message_.Clear();
    stream_->Read(&message_, this);
  }

 private:
  Seen* const seen_;
  etcdserverpb::WatchRequest request_;
  std::unique_ptr<
      grpc::ClientAsyncReaderWriter<etcdserverpb::WatchRequest, etcdserverpb::WatchResponse>>
      stream_;
  etcdserverpb::WatchResponse message_;
  int steps_ = 0;
};

std::shared_ptr<grpc::Channel> Connect(const std::string& address, int number) {
  grpc::ChannelArguments arguments;
  // Equal channels share a connection.
  arguments.SetInt("kvd.bench.connection", number);
  return grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments);
}

bool Put(const Options& options, const std::shared_ptr<grpc::Channel>& channel) {
  uint64_t now = Now();
  std::string value(256, 'x');
  std::memcpy(value.data(), &now, sizeof now);
  grpc::ClientContext context;
  if (options.is_etcd()) {
    etcdserverpb::PutRequest request;
    request.set_key(kKey);
    request.set_value(value);
    etcdserverpb::PutResponse response;
    return etcdserverpb::KV::Stub(channel).Put(&context, request, &response).ok();
  }
  v1::PutRequest request;
  request.set_key(kKey);
  request.set_value(value);
  v1::WriteResponse response;
  return v1::Kv::Stub(channel).Put(&context, request, &response).ok();
}

int Run(const Options& options) {
  Seen seen;
  grpc::CompletionQueue queue;
  std::vector<std::shared_ptr<grpc::Channel>> channels;
  for (size_t i = 0; i < options.connections; ++i)
    channels.push_back(
        Connect(options.addresses[i % options.addresses.size()], static_cast<int>(i)));
  std::vector<std::unique_ptr<Watcher>> watchers;
  for (size_t i = 0; i < options.watchers; ++i) {
    const auto& channel = channels[i % channels.size()];
    if (options.is_etcd()) {
      watchers.push_back(std::make_unique<EtcdWatcher>(channel, &queue, &seen));
    } else {
      watchers.push_back(std::make_unique<KvdWatcher>(channel, &queue, &seen));
    }
  }
  std::thread reads([&queue] {
    void* tag = nullptr;
    bool ok = false;
    while (queue.Next(&tag, &ok)) {
      if (ok) static_cast<Watcher*>(tag)->Proceed();
    }
  });
  while (seen.ready < options.watchers) std::this_thread::sleep_for(std::chrono::milliseconds(10));

  Usage before = Measure({options.pids, {}});
  auto began = std::chrono::steady_clock::now();
  auto writes = Connect(options.addresses[0], -1);
  uint64_t puts = 0, failed = 0;
  auto next = began;
  while (std::chrono::steady_clock::now() - began <
         std::chrono::duration<double>(options.seconds)) {
    Put(options, writes) ? ++puts : ++failed;
    next += std::chrono::nanoseconds(static_cast<int64_t>(1e9 / options.rate));
    std::this_thread::sleep_until(next);
  }
  // Those that are late count too.
  for (int i = 0; i < 500 && seen.events < puts * options.watchers; ++i)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  double took = std::chrono::duration<double>(std::chrono::steady_clock::now() - began).count();
  Usage after = Measure({options.pids, {}});
  for (auto& watcher : watchers) watcher->context.TryCancel();
  queue.Shutdown();
  reads.join();
  auto ms = [](uint64_t nanos) { return static_cast<double>(nanos) / 1e6; };
  nlohmann::json out = {{"target", options.target},
                        {"watchers", options.watchers},
                        {"puts_per_second", static_cast<double>(puts) / took},
                        {"failed", failed},
                        {"events_per_second", static_cast<double>(seen.events) / took},
                        {"missing", puts * options.watchers - seen.events},
                        {"p50_ms", ms(seen.delays.At(0.5))},
                        {"p99_ms", ms(seen.delays.At(0.99))},
                        {"server_cpu_us_per_event", (after.server_cpu - before.server_cpu) * 1e6 /
                                                        static_cast<double>(seen.events)}};
  std::printf("%s\n", out.dump().c_str());
  return 0;
}

}  // namespace

int Main(int argc, char** argv) {
  Options options;
  CLI::App app{"Measures how changes of a key reach those who watch it"};
  AddFlags(app, &options);
  app.add_option("--watchers", options.watchers, "Streams")->capture_default_str();
  app.add_option("--connections", options.connections, "That they share")->capture_default_str();
  app.add_option("--rate", options.rate, "Puts a second, one at a time")->capture_default_str();
  CLI11_PARSE(app, argc, argv);
  return Run(options);
}

}  // namespace kvd::bench::watches
