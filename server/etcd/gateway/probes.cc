#include "server/etcd/gateway/probes.h"

#include <atomic>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_split.h"
#include "proto/types/role_text.h"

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

std::optional<Probe> ProbeOf(const service::HttpRequest& request, kvd::v1::ClusterRole::Kind role) {
  const std::set<std::string> query = absl::StrSplit(request.query, '&');
  if (request.path == "/health") {
    // A primary responds exactly as etcd does.
    const bool named =
        role != kvd::v1::ClusterRole::PRIMARY && role != kvd::v1::ClusterRole::KIND_UNSPECIFIED;
    const std::string field = named ? absl::StrCat(R"(,"role":")", RoleName(role), "\"") : "";
    return Probe{!query.contains("serializable=true"),
                 {.body = absl::StrCat(R"({"health":"true")", field, "}")},
                 {.code = 503, .body = absl::StrCat(R"({"health":"false")", field, "}\n")}};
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
