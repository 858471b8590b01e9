#include "server/daemon/server.h"

#include <spdlog/spdlog.h>

#include <chrono>
#include <thread>
#include <utility>

#include "proto/foundation/encryption/file_cipher.h"
#include "proto/foundation/runtime/attempt.h"
#include "server/daemon/backup_host/store_backups.h"
#include "server/daemon/config/admission_options.h"
#include "server/daemon/disk/database_metrics.h"
#include "server/daemon/group_loops.h"
#include "server/daemon/grpc_port.h"
#include "server/daemon/loop_thread.h"
#include "server/daemon/monitoring/cluster_metrics.h"
#include "server/daemon/monitoring/host_metrics.h"
#include "server/daemon/pacing/pressure_meter.h"
#include "server/daemon/store.h"
#include "server/daemon/store_etcd.h"
#include "server/daemon/store_jobs.h"
#include "server/daemon/store_pages.h"
#include "server/daemon/store_services.h"
#include "server/grpc/transport/client_connections.h"

namespace kvd::server {

// Each part uses those above it, and is destroyed before them.
struct Server::Parts {
  explicit Parts(const ServerOptions& options_in) : options(options_in) {}
  ~Parts();

  // Up to where connections are accepted. The loop does not run yet.
  absl::Status Open();
  absl::Status OpenStorage();
  absl::Status Serve(std::unique_ptr<service::HttpServer> http);
  // On the loop: all that acts by itself, or answers.
  absl::Status Begin();
  void CollectMetrics();  // on the loop
  service::PortSecurity PortRules();

  const ServerOptions options;
  service::Metrics metrics;
  const std::shared_ptr<admission::Holdings> holdings = MakeHoldings(options);
  service::ClientConnections connections{holdings};
  std::unique_ptr<StoreSecurity> security;
  std::unique_ptr<StoreFiles> files;
  std::unique_ptr<LoopThread> loop;  // the store's own
  std::unique_ptr<GroupLoops> loops;
  StallDetector stalls;
  std::unique_ptr<Databases> databases;
  std::unique_ptr<GroupStates> states;
  std::unique_ptr<StoreBackups> backups;
  std::unique_ptr<StoreNetwork> network;
  std::unique_ptr<Store> store;
  std::unique_ptr<PressureMeter> pressure;  // null unless the store serves
  std::unique_ptr<StoreJobs> jobs;
  std::unique_ptr<StoreServices> services;
  std::unique_ptr<StoreEtcd> etcd;  // null without --etcd-listen
  std::unique_ptr<GrpcPort> port;
  std::unique_ptr<StorePages> pages;
};

absl::Status Server::Parts::Open() {
  auto secured = StoreSecurity::Open(options);
  if (!secured.ok()) return secured.status();
  security = *std::move(secured);
  auto targets = StoreBackups::Create(options);
  if (!targets.ok()) return targets.status();
  backups = *std::move(targets);
  // A store that can't be reached must not found or join anything, nor leave files.
  auto grpc = GrpcPort::Take(options.listen);
  if (!grpc.ok()) return grpc.status();
  port = *std::move(grpc);
  absl::Status taken =
      options.etcd.listen.empty() ? absl::OkStatus() : port->TakeEtcd(options.etcd.listen);
  if (!taken.ok()) return taken;
  auto http = StorePages::TakePort(options, PortRules());
  if (!http.ok()) return http.status();
  absl::Status opened = OpenStorage();
  return opened.ok() ? Serve(*std::move(http)) : opened;
}

service::PortSecurity Server::Parts::PortRules() {
  service::PortSecurity rules = security->ports();
  rules.admit = [this](int fd) { return connections.Add(fd); };
  return rules;
}

absl::Status Server::Parts::OpenStorage() {
  auto opened = StoreFiles::Open(options, security->channels());
  if (!opened.ok()) return opened.status();
  files = *std::move(opened);
  databases = std::make_unique<Databases>(options, files.get());
  absl::Status status = databases->PrepareDisk();
  if (status.ok()) status = files->Settle();
  if (status.ok()) status = databases->OpenLog();
  if (!status.ok()) return status;
  loop = std::make_unique<LoopThread>(port->AddQueue());
  loops = std::make_unique<GroupLoops>(LoopsOf(options), loop.get(), port.get());
  states = std::make_unique<GroupStates>(options, databases.get());
  return states->Open(loop->loop()->WallMillis() / 1000);
}

absl::Status Server::Parts::Serve(std::unique_ptr<service::HttpServer> http) {
  CqLoop* on = loop->loop();
  std::vector<CqLoop*> group_loops = loops->all();
  network = std::make_unique<StoreNetwork>(on, group_loops, files->identity(), AddressOf(options),
                                           databases->log(), security->channels());
  store = std::make_unique<Store>(Store::Environment{options,
                                                     on,
                                                     {group_loops.begin(), group_loops.end()},
                                                     files.get(),
                                                     databases.get(),
                                                     states.get(),
                                                     network.get()});
  metrics.SetLateAfter(static_cast<double>(options.job_target_ms) / 1e3);
  auto created = StoreJobs::Create(options, {on, store->node(), &store->disk(), &metrics});
  if (!created.ok()) return created.status();
  jobs = *std::move(created);
  store->node()->RunBackups(backups.get());
  absl::Status connected =
      security->Connect(on, &store->node()->caller(), files.get(), store->writer());
  if (!connected.ok()) return connected;
  store->node()->on_report = [this](auto* report) {
    security->FillReport(report);
    report->set_encrypted(EncryptsFiles());
    if (etcd != nullptr) etcd->FillReport(report);
  };
  StoreServices::Sources sources{on,
                                 loops.get(),
                                 store->node(),
                                 store->hosts(),
                                 network.get(),
                                 jobs->store(),
                                 &metrics,
                                 &files->directory(),
                                 &store->disk(),
                                 &store->verifier(),
                                 store->rebuild()->rebuilder(),
                                 security.get(),
                                 &stalls,
                                 InstallAdmission(options, on, group_loops, holdings, &connections),
                                 BufferBytesOf(options),
                                 &connections,
                                 &backups->targets()};
  services = std::make_unique<StoreServices>(sources);
  store->on_serves = [this](bool serves) { services->SetServing(serves); };
  std::vector<grpc::Service*> all = services->all();
  if (!options.etcd.listen.empty()) {
    etcd = std::make_unique<StoreEtcd>(options, sources, services.get(), port.get());
    all.push_back(etcd->service());
    absl::Status opened = etcd->OpenGateway(
        port.get(), PortRules(), [this](const auto& peer) { return pages->RenderMetrics(peer); },
        [this] { return store->node()->role().kind(); });
    if (!opened.ok()) return opened;
  }
  absl::Status served = port->Serve(all, PortRules());
  if (!served.ok()) return served;
  pages = std::make_unique<StorePages>(
      std::move(http),
      StorePages::Sources{on, loops.get(), &metrics, &services->cluster(),
                          [this] { return store->serves(); }, [this] { return store->caught_up(); },
                          [this] { return store->node()->role().kind(); },
                          [this] { CollectMetrics(); },
                          options.console == "off" ? nullptr : port->InProcessChannel(),
                          options.console == "read-only", services->own_gate(), holdings});
  return absl::OkStatus();
}

absl::Status Server::Parts::Begin() {
  MayWaitForDisk nobody_is_served_yet;
  absl::Status started = store->Start();
  if (!started.ok()) return started;
  std::vector<Loop*> all = {loop->loop()};
  for (CqLoop* group_loop : loops->all()) all.push_back(group_loop);
  databases->engine()->SetLoops(all);
  security->Start();
  services->Start(loop->queue());
  if (etcd != nullptr) etcd->Start(loop->queue());
  store->Watch();
  pressure = std::make_unique<PressureMeter>(loop->loop(), store->node(), loops->subjects());
  jobs->Start();
  pages->Begin();
  return absl::OkStatus();
}

void Server::Parts::CollectMetrics() {
  CollectHost(*store->hosts(), *states->groups(), &metrics);
  network->Collect(&metrics);
  stalls.Collect(&metrics);
  if (pressure != nullptr) pressure->Collect(&metrics);
  CollectDatabases(databases.get(), &metrics);
  store->rebuild()->Collect(&metrics);
  store->disk().Collect(&metrics);
  CollectCluster(store->node(), services->cluster(), &metrics);
  jobs->Collect(&metrics);
  services->monitor_service().Collect(&metrics);
  security->Collect(&metrics);
  if (etcd != nullptr) etcd->Collect(&metrics);
}

// After a start that failed: what is under way ends while everything is still there.
Server::Parts::~Parts() {
  if (store != nullptr) store->node()->Stop();
  if (loops != nullptr) loops->Stop();
}

absl::StatusOr<std::unique_ptr<Server>> Server::Start(const ServerOptions& options) {
  std::string problem = Validate(options);
  if (!problem.empty()) return absl::InvalidArgumentError(problem);
  auto parts = std::make_unique<Parts>(options);
  Parts& p = *parts;
  absl::Status status = p.Open();
  if (!status.ok()) return status;
  p.loops->Start();
  p.loop->Start("store loop");
  std::unique_ptr<Server> server(new Server(std::move(parts)));
  p.loop->Call([&] { status = p.Begin(); });
  if (!status.ok()) return status;
  // The turn of Begin may wait for the disk. It is no stall, so it must have ended.
  p.loop->Call([] {});
  p.stalls.Start(p.loops->subjects());
  const StoreIdentity& identity = p.files->identity();
  std::string http = HttpAddressOf(options);
  spdlog::info("serving address={} http={} store={} cluster={} data_dir={}", AddressOf(options),
               http.empty() ? "none" : http, identity.store.value(), identity.cluster.value(),
               options.data_dir);
  return server;
}

Server::Server(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
Server::~Server() { Stop(); }

void Server::Reload() { parts_->security->Reload(); }
bool Server::IsStalled() const { return parts_->services->cluster().IsStalled(); }

// Leadership goes first, so that the others need no election; then what is still asked is answered;
// then storage is flushed, so that the next start replays nothing.
void Server::Stop() {
  Parts& p = *parts_;
  if (!p.loop->runs()) return;
  p.stalls.Stop();
  p.pages->Stop();
  p.loop->Call([&p] { p.store->HandOver(); });
  for (int i = 0; i < 100; ++i) {
    bool leads = false;
    p.loop->Call([&] { leads = p.store->LeadsOthers(); });
    if (!leads) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  p.jobs->EndAttempts();
  p.loop->Call([&p] {
    MayWaitForDisk nobody_is_served_any_more;
    p.pressure.reset();
    p.jobs->Stop();
    if (p.etcd != nullptr) p.etcd->Stop();
    p.services->Stop();
    p.network->Stop();
    p.store->Stop();
    p.security->Stop();
  });
  p.backups->Stop();
  // Whoever waits for it is answered while the loop runs.
  p.databases->reader()->Stop();
  p.port->Stop();
  if (p.etcd != nullptr) p.etcd->CloseGateway();
  p.loops->Stop();
  p.store->StopWorkers();
  // What is left of the other parts uses none of these any more.
  p.states->Close();
  p.databases->Close();
  p.files.reset();
  spdlog::info("stopped");
}

}  // namespace kvd::server
