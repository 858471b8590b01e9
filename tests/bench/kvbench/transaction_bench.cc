// kvbench transactions: what transactions cost beside single puts and reads, on kvd or etcd. Each
// kind of call has its turn of a few hundred milliseconds, again and again, so that all see the
// same machine. Keys under "a/" and "z/" may be in two groups: then "_two_groups" tells what that
// costs.
#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <functional>
#include <memory>
#include <nlohmann/json.hpp>
#include <random>
#include <thread>

#include "absl/strings/str_cat.h"
#include "etcd/kv.grpc.pb.h"
#include "kvd/client.h"
#include "tests/bench/kvbench/histogram.h"
#include "tests/bench/kvbench/servers_flags.h"
#include "tests/bench/kvbench/subcommands.h"
#include "tests/bench/kvbench/usage.h"

namespace kvd::bench::transactions {
namespace {

using Clock = std::chrono::steady_clock;
using Keys = std::vector<std::string>;

struct Options : ServersFlags {
  int threads = 1;
  int keys = 10'000;
  int rounds = 10;
  std::vector<std::string> only;
};

const std::string kValue(256, 'x');

// A call, given keys of its own choice: whether it succeeded.
struct Kind {
  std::string name;
  std::function<bool(const std::function<std::string(const char*)>& key)> call;
};

Keys Ten(const std::function<std::string(const char*)>& key, const char* other) {
  Keys keys;
  for (int i = 0; i < 10; ++i) keys.push_back(key(i % 2 == 0 ? "a/" : other));
  return keys;
}

std::vector<Kind> KvdKinds(const std::shared_ptr<Client>& client) {
  auto batch = [client](const Keys& keys) {
    std::vector<kvd::Operation> puts;
    for (const std::string& key : keys) puts.push_back(kvd::Operation::Put(key, kValue));
    return client->Batch(puts).ok();
  };
  auto read_only = [client](const Keys& keys) {
    return client->Transact([&](Transaction& t) { return t.MultiGet(keys).status(); }).ok();
  };
  return {
      {"put", [=](auto& key) { return client->Put(key("a/"), kValue).ok(); }},
      {"transaction_put",
       [=](auto& key) {
         return client
             ->Transact([&](Transaction& t) {
               t.Put(key("a/"), kValue);
               return absl::OkStatus();
             })
             .ok();
       }},
      {"transaction_get_put",
       [=](auto& key) {
         std::string name = key("a/");
         return client
             ->Transact([&](Transaction& t) {
               auto value = t.Get(name);
               t.Put(name, kValue);
               return value.status();
             })
             .ok();
       }},
      {"batch",
       [=](auto& key) {
         return batch({key("a/1"), key("a/2")});
       }},
      {"batch_two_groups",
       [=](auto& key) {
         return batch({key("a/1"), key("z/2")});
       }},
      {"multi_get_10", [=](auto& key) { return client->MultiGet(Ten(key, "a/")).ok(); }},
      {"read_only_10", [=](auto& key) { return read_only(Ten(key, "a/")); }},
      {"multi_get_10_two_groups", [=](auto& key) { return client->MultiGet(Ten(key, "z/")).ok(); }},
      {"read_only_10_two_groups", [=](auto& key) { return read_only(Ten(key, "z/")); }},
  };
}

std::vector<Kind> EtcdKinds(const std::shared_ptr<grpc::Channel>& channel) {
  std::shared_ptr<etcdserverpb::KV::Stub> stub = etcdserverpb::KV::NewStub(channel);
  auto transact = [stub](const Keys& gets, const Keys& puts) {
    grpc::ClientContext context;
    etcdserverpb::TxnRequest request;
    for (const std::string& key : gets)
      request.add_success()->mutable_request_range()->set_key(key);
    for (const std::string& key : puts) {
      auto* put = request.add_success()->mutable_request_put();
      put->set_key(key);
      put->set_value(kValue);
    }
    etcdserverpb::TxnResponse response;
    return stub->Txn(&context, request, &response).ok() && response.succeeded();
  };
  return {
      {"put",
       [stub](auto& key) {
         grpc::ClientContext context;
         etcdserverpb::PutRequest request;
         request.set_key(key("a/"));
         request.set_value(kValue);
         etcdserverpb::PutResponse response;
         return stub->Put(&context, request, &response).ok();
       }},
      {"transaction_put", [=](auto& key) { return transact({}, {key("a/")}); }},
      {"batch",
       [=](auto& key) {
         return transact({}, {key("a/1"), key("a/2")});
       }},
      {"read_only_10", [=](auto& key) { return transact(Ten(key, "a/"), {}); }},
  };
}

struct Turns {
  std::vector<double> rates;  // of each turn
  Histogram times;
  uint64_t failed = 0;
  double server_cpu = 0;
  uint64_t calls = 0;
};

void Turn(const Options& options, const Kind& kind, double seconds, Turns* turns) {
  std::vector<Histogram> times(static_cast<size_t>(options.threads));
  std::atomic<uint64_t> failed = 0;
  std::vector<std::thread> threads;
  threads.reserve(times.size());
  double cpu = Measure({options.pids, {}}).server_cpu;
  auto began = Clock::now();
  auto end = began + std::chrono::duration<double>(seconds);
  for (Histogram& own : times) {
    threads.emplace_back([&] {
      std::mt19937 random(std::random_device{}());
      auto key = [&](const char* prefix) {
        return absl::StrCat(prefix, random() % static_cast<uint32_t>(options.keys));
      };
      while (Clock::now() < end) {
        auto sent = Clock::now();
        if (!kind.call(key)) ++failed;
        own.Add(static_cast<uint64_t>((Clock::now() - sent).count()));
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  double took = std::chrono::duration<double>(Clock::now() - began).count();
  turns->server_cpu += Measure({options.pids, {}}).server_cpu - cpu;
  uint64_t calls = 0;
  for (const Histogram& own : times) {
    calls += own.count();
    turns->times.Add(own);
  }
  turns->calls += calls;
  turns->failed += failed;
  turns->rates.push_back(static_cast<double>(calls) / took);
}

double Median(std::vector<double> values) {
  std::sort(values.begin(), values.end());
  return values[values.size() / 2];
}

int Run(const Options& options) {
  std::vector<Kind> kinds;
  if (options.is_etcd()) {
    kinds =
        EtcdKinds(grpc::CreateChannel(options.addresses[0], grpc::InsecureChannelCredentials()));
  } else {
    ClientOptions client;
    client.addresses = options.addresses;
    auto connected = Client::Connect(client);
    if (!connected.ok()) {
      std::fprintf(stderr, "%s\n", std::string(connected.status().message()).c_str());
      return 1;
    }
    kinds = KvdKinds(*std::move(connected));
  }
  std::erase_if(kinds, [&](const Kind& kind) {
    return !options.only.empty() && kind.name != "put" &&
           std::find(options.only.begin(), options.only.end(), kind.name) == options.only.end();
  });
  std::vector<Turns> turns(kinds.size());
  double seconds = options.seconds / options.rounds / static_cast<double>(kinds.size());
  for (int round = 0; round < options.rounds; ++round) {
    for (size_t i = 0; i < kinds.size(); ++i) Turn(options, kinds[i], seconds, &turns[i]);
  }
  double put = Median(turns[0].rates);
  double put_p50 = static_cast<double>(turns[0].times.At(0.5));
  for (size_t i = 0; i < kinds.size(); ++i) {
    const Turns& all = turns[i];
    auto us = [&](double q) { return static_cast<double>(all.times.At(q)) / 1e3; };
    nlohmann::json out = {{"target", options.target},
                          {"call", kinds[i].name},
                          {"threads", options.threads},
                          {"per_second", std::round(Median(all.rates))},
                          {"of_put", Median(all.rates) / put},
                          {"p50_us", us(0.5)},
                          {"p50_of_put", us(0.5) * 1e3 / put_p50},
                          {"p99_us", us(0.99)},
                          {"failed", all.failed},
                          {"server_cpu_us", all.server_cpu * 1e6 / static_cast<double>(all.calls)}};
    std::printf("%s\n", out.dump().c_str());
  }
  return 0;
}

}  // namespace

int Main(int argc, char** argv) {
  Options options;
  CLI::App app{"Measures transactions beside puts and reads"};
  AddFlags(app, &options);
  app.add_option("--threads", options.threads, "Calls at a time")->capture_default_str();
  app.add_option("--keys", options.keys, "Under each prefix")->capture_default_str();
  app.add_option("--rounds", options.rounds, "Turns of each call")->capture_default_str();
  app.add_option("--only", options.only, "These calls, and put")->delimiter(',');
  CLI11_PARSE(app, argc, argv);
  return Run(options);
}

}  // namespace kvd::bench::transactions
