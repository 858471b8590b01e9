#include "server/daemon/store_pages.h"

#include <future>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "proto/types/role_text.h"
#include "server/console/console_handler.h"
#include "server/daemon/monitoring/logging.h"
#include "server/http/listening_sockets.h"
#include "server/monitor/process_usage.h"

namespace kvd::server {
namespace {

using Page = service::HttpResponse;

// A page waits so long for the loop.
constexpr auto kCollectMax = std::chrono::seconds(2);

// Removes the series whose labels have a user's name or a key.
std::string WithoutNames(const std::string& metrics) {
  std::string kept;
  for (absl::string_view line : absl::StrSplit(metrics, '\n', absl::SkipEmpty())) {
    if (!absl::StrContains(line, "owner=\"user:") && !absl::StrContains(line, "prefix=\"") &&
        !absl::StrContains(line, "queue=\""))
      absl::StrAppend(&kept, line, "\n");
  }
  return kept;
}

}  // namespace

absl::StatusOr<std::unique_ptr<service::HttpServer>> StorePages::TakePort(
    const ServerOptions& options, const service::PortSecurity& security) {
  std::string address = HttpAddressOf(options);
  if (address.empty()) return std::unique_ptr<service::HttpServer>();
  auto sockets = service::ListenOn(address);
  const auto& limits =
      options.console == "off" ? service::HttpPages::kLimits : console::ConsoleHandler::Limits();
  auto bound = sockets.ok() ? service::HttpServer::Start("http", security, limits, *sockets)
                            : sockets.status();
  if (bound.ok()) return bound;
  return absl::UnavailableError(
      absl::StrCat("--http-listen ", address,
                   options.http_listen.empty() ? " (the port after --listen, by default)" : "",
                   " can't be used: ", std::string(bound.status().message()),
                   "; to disable the HTTP port, use --http-listen none"));
}

StorePages::StorePages(std::unique_ptr<service::HttpServer> port, Sources sources)
    : sources_(std::move(sources)), port_(std::move(port)) {
  if (port_ == nullptr) return;
  service::HttpPages::Pages pages;
  pages["/metrics"] = [this](const service::HttpPeer& peer) {
    return Page{200, "text/plain; version=0.0.4", RenderMetrics(peer)};
  };
  pages["/healthz"] = [this](const service::HttpPeer&) { return HealthPage(); };
  pages["/readyz"] = [this](const service::HttpPeer&) {
    Page page = HealthPage();
    if (page.code != 200 || sources_.caught_up()) return page;
    return Page{503, "text/plain", "catching up\n"};
  };
  pages["/primary"] = [this](const service::HttpPeer&) {
    const v1::ClusterRole::Kind role = sources_.role();
    const bool primary = role == v1::ClusterRole::PRIMARY;
    if (Page page = HealthPage(); primary && page.code != 200) return page;
    return Page{primary ? 200 : 503, "text/plain", absl::StrCat(RoleName(role), "\n")};
  };
  if (sources_.api == nullptr) {
    port_->Serve(std::make_unique<service::HttpPages>(std::move(pages)));
    return;
  }
  port_->Serve(std::make_unique<console::ConsoleHandler>(sources_.loop, sources_.gate, sources_.api,
                                                         sources_.read_only, std::move(pages),
                                                         sources_.holdings));
}

// The loop owns the values. While it is busy for over 2 s the last ones are rendered, with their
// age.
std::string StorePages::RenderMetrics(const service::HttpPeer& peer) {
  auto collected = std::make_shared<std::promise<void>>();
  auto done = collected->get_future();
  sources_.loop->Post([this, collected] {
    if (begun_) Collect();
    collected->set_value();
  });
  done.wait_for(kCollectMax);
  std::chrono::duration<double> age = std::chrono::steady_clock::now() - collected_at_.load();
  service::Peer caller{.tls = peer.tls};
  sources_.gate->Resolve(&caller);
  const bool trusted = peer.certified_name || caller.level != acl::Level::kAnybody;
  return absl::StrCat(
      trusted ? sources_.metrics->Render() : WithoutNames(sources_.metrics->Render()),
      "# HELP kvd_metrics_age_seconds Since the other values were collected: over 2 ",
      "while the store is stalled\n# TYPE kvd_metrics_age_seconds gauge\n",
      "kvd_metrics_age_seconds ", age.count(), "\n");
}

void StorePages::Collect() {
  service::Metrics* metrics = sources_.metrics;
  metrics->BeginRound();
  sources_.collect();
  monitor::ProcessUsage usage = monitor::ReadProcessUsage();
  metrics->SetTotal("process_cpu_seconds_total", "User and system time", usage.cpu_seconds);
  metrics->SetTotal("kvd_loop_late_turns_total",
                    "Times that nothing was answered for over a tenth of a second",
                    static_cast<double>(sources_.loops->late_turns()));
  metrics->SetTotal("kvd_logging_dropped_lines_total",
                    "Log lines dropped because the log was too slow or could not be written",
                    static_cast<double>(DroppedLogLines()));
  metrics->Set("process_resident_memory_bytes", "Resident memory", usage.resident_bytes);
  metrics->EndRound();
  collected_at_ = std::chrono::steady_clock::now();
}

// The code and the first line are for probes.
Page StorePages::HealthPage() const {
  Page page;
  page.content_type = "text/plain";
  bool stalled = sources_.cluster->IsStalled();
  bool serves = sources_.serves();
  if (stalled || !serves) page.code = 503;
  page.body = stalled ? "stalled\n" : serves ? "serving\n" : "no leader is known\n";
  // A stalled store's troubles are old.
  if (!stalled) page.body += sources_.cluster->health().Lines();
  return page;
}

}  // namespace kvd::server
