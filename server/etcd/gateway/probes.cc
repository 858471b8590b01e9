#include "server/etcd/gateway/probes.h"

#include <atomic>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_split.h"

namespace kvd::etcd {
namespace {

struct LivenessTask final : service::HttpTask {
  void Resume(service::HttpWriter* writer) override {
    if (*ran) return writer->Respond(probe.passed);
    if (service::HttpClock::now() >= end) writer->Respond(probe.failed);
  }
  service::HttpClock::time_point deadline() const override { return end; }

  Probe probe;
  std::shared_ptr<std::atomic<bool>> ran = std::make_shared<std::atomic<bool>>(false);
  service::HttpClock::time_point end = service::HttpClock::now() + Probe::kTimeout;
};

}  // namespace

std::optional<Probe> ProbeOf(const service::HttpRequest& request) {
  const std::set<std::string> query = absl::StrSplit(request.query, '&');
  if (request.path == "/health") {
    return Probe{!query.contains("serializable=true"),
                 {.body = R"({"health":"true"})"},
                 {.code = 503, .body = "{\"health\":\"false\"}\n"}};
  }
  if (request.path != "/livez" && request.path != "/readyz") return std::nullopt;
  const bool quorum = request.path == "/readyz" && !query.contains("exclude=linearizable_read");
  return Probe{
      quorum,
      {.body = "ok\n"},
      {.code = 503, .body = quorum ? "[-]linearizable_read failed\n" : "the store is stalled\n"}};
}

std::unique_ptr<service::HttpTask> MakeLivenessTask(Loop* loop, Probe probe,
                                                    const service::HttpHandler::Wake& wake) {
  auto task = std::make_unique<LivenessTask>();
  task->probe = std::move(probe);
  loop->Post([ran = task->ran, wake] {
    *ran = true;
    wake();
  });
  return task;
}

}  // namespace kvd::etcd
