// A load generator that leaves nearly all CPU time to the store: it sends prepared Pipeline
// messages again and again, and reads only the framing of the responses.
#include <google/protobuf/io/coded_stream.h>
#include <grpcpp/generic/generic_stub.h>

#include <iostream>
#include <list>

#include "absl/strings/str_format.h"
#include "client/lib/kv/convert.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "tests/bench/kvbench/servers_flags.h"
#include "tests/bench/kvbench/subcommands.h"
#include "tests/bench/kvbench/usage.h"
#include "tests/bench/kvbench/workload.h"

namespace kvd::bench::flood {
namespace {

constexpr int kItemsPerMessage = 128;
constexpr int kItemsPerConnection = 2 * kItemsPerMessage;

struct Load {
  std::vector<grpc::ByteBuffer> messages;
  size_t next_message = 0;
  uint32_t response_bytes_min = 0;  // a shorter response to a get has no value
  uint64_t responses = 0;
  uint64_t errors = 0;
  bool ended = false;
};

Load Prepare(const WorkloadOptions& options) {
  Workload workload = Workload::Make(options).value();
  Load load;
  if (options.name == "get") load.response_bytes_min = options.value_bytes_min;
  for (uint64_t id = 1; id <= 2 * options.keys;) {
    v1::PipelineRequest request;
    for (int i = 0; i < kItemsPerMessage; ++i) {
      Operation op = workload.Next();
      auto* item = request.add_items();
      *item = op.kind == Kind::kPut ? client::PutItem(op.key, op.value, {})
                                    : client::GetItem(op.key, {});
      item->set_id(id++);
    }
    grpc::Slice bytes(request.SerializeAsString());
    load.messages.emplace_back(&bytes, 1);
  }
  return load;
}

class Connection {
 public:
  Connection(CqLoop* loop, const std::string& address, Load* load)
      : loop_(loop),
        load_(*load),
        stub_(MakeChannel(address, nullptr)),
        stream_(stub_.PrepareCall(&context_, "/kvd.v1.Kv/Pipeline", loop->queue())) {
    stream_->StartCall(Then([this] {
      Read();
      Write();
    }));
  }

  void Cancel() { context_.TryCancel(); }

 private:
  CqTag* Then(Task next) {
    return loop_->StreamTag([this, next = std::move(next)](bool ok) mutable {
      if (load_.ended) return;
      KVD_CHECK_MSG(ok, "the stream has failed");
      next();
    });
  }

  void Write() {
    if (writing_ || in_flight_ + kItemsPerMessage > kItemsPerConnection) return;
    writing_ = true;
    in_flight_ += kItemsPerMessage;
    stream_->Write(load_.messages[load_.next_message++ % load_.messages.size()], Then([this] {
                     writing_ = false;
                     Write();
                   }));
  }

  void Read() {
    stream_->Read(&response_, Then([this] {
      CountResponses();
      Write();
      Read();
    }));
  }

  // An item has its ID, and then either an error or a response.
  void CountResponses() {
    grpc::Slice bytes;
    KVD_CHECK(response_.DumpToSingleSlice(&bytes).ok());
    google::protobuf::io::CodedInputStream in(bytes.begin(), static_cast<int>(bytes.size()));
    while (in.ReadTag() != 0) {
      uint32_t size = 0;
      uint64_t id = 0;
      KVD_CHECK(in.ReadVarint32(&size));
      int end = in.CurrentPosition() + static_cast<int>(size);
      KVD_CHECK(in.ReadTag() != 0 && in.ReadVarint64(&id));
      bool failed = in.ReadTag() >> 3 == v1::PipelineResponse::Item::kErrorFieldNumber;
      ++(failed || size < load_.response_bytes_min ? load_.errors : load_.responses);
      KVD_CHECK(in.Skip(end - in.CurrentPosition()));
      --in_flight_;
    }
  }

  CqLoop* const loop_;
  Load& load_;
  grpc::GenericStub stub_;
  grpc::ClientContext context_;
  const std::unique_ptr<grpc::GenericClientAsyncReaderWriter> stream_;
  grpc::ByteBuffer response_;
  int in_flight_ = 0;
  bool writing_ = false;
};

void Run(const ServersFlags& flags, int connection_count, Load load) {
  constexpr Duration kWarmUp = milliseconds(500);
  CqLoop loop(std::make_unique<grpc::CompletionQueue>());
  std::list<Connection> connections;
  for (int i = 0; i < connection_count; ++i)
    connections.emplace_back(&loop, flags.addresses[i % flags.addresses.size()], &load);
  Usage before;
  MonotonicTime began;
  auto begin = loop.After(kWarmUp, [&] {
    load.responses = 0;
    before = Measure({flags.pids});
    began = loop.Now();
  });
  auto end = loop.After(kWarmUp + milliseconds(static_cast<int64_t>(flags.seconds * 1000)),
                        [&] { loop.Stop(); });
  loop.Run();
  Usage after = Measure({flags.pids});
  auto count = static_cast<double>(std::max<uint64_t>(load.responses, 1));
  std::cout << absl::StrFormat(
      "{\"ops_per_second\": %f, \"errors\": %d, \"server_cpu_us_per_op\": %f, "
      "\"client_cpu_us_per_op\": %f}\n",
      count / std::chrono::duration<double>(loop.Now() - began).count(), load.errors,
      (after.server_cpu - before.server_cpu) * 1e6 / count,
      (after.client_cpu - before.client_cpu) * 1e6 / count);
  load.ended = true;
  for (Connection& connection : connections) connection.Cancel();
  loop.Drain(Duration::zero());
}

}  // namespace

int Main(int argc, char** argv) {
  CLI::App app("Sends prepared pipelined requests to kvd, with 256 in flight on each connection");
  ServersFlags flags;
  WorkloadOptions workload;
  int connections = 4;
  AddFlags(app, &flags);
  app.remove_option(app.get_option("--target"));
  app.add_option("--workload", workload.name)->check(CLI::IsMember({"get", "put"}));
  app.add_option("--keys", workload.keys)->check(CLI::PositiveNumber)->capture_default_str();
  app.add_option("--connections", connections)->check(CLI::PositiveNumber)->capture_default_str();
  CLI11_PARSE(app, argc, argv);
  Run(flags, connections, Prepare(workload));
  return 0;
}

}  // namespace kvd::bench::flood
