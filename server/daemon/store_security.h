// A store's certificates, its copy of users and roles, and its audit log.
#pragma once

#include <memory>

#include "proto/foundation/tls/tls_files.h"
#include "server/cluster/records/rules_copy.h"
#include "server/daemon/config/server_options.h"
#include "server/daemon/identity/file_writer.h"
#include "server/grpc/auth/audit_log.h"
#include "server/grpc/auth/gate.h"
#include "server/health/store_troubles.h"
#include "server/http/metrics.h"
#include "server/http/port_security.h"

namespace kvd::server {

class StoreSecurity {
 public:
  // `options` outlive it. The error names the flag.
  static absl::StatusOr<std::unique_ptr<StoreSecurity>> Open(const ServerOptions& options);

  service::PortSecurity ports() const;
  // For channels to other stores.
  Security channels() const { return options_.tls_mode == "accept" ? nullptr : tls_; }
  // Reads the certificates again, and logs what has changed. One thread, which is no loop.
  void Reload();

  // Opens the audit log. Once, before all below. All given are used until Stop.
  absl::Status Connect(Loop* loop, node::GroupCaller* caller, const StoreFiles* files,
                       FileWriter* writer);
  service::GatePolicy policy() const;
  // These five on the loop.
  void Start();
  void Stop();
  health::StoreView::Security View() const;
  // Adds the CAs that are in use, if the store has TLS.
  void FillReport(internal::v1::ReportRequest* report) const;
  void Collect(service::Metrics* metrics) const;

 private:
  explicit StoreSecurity(const ServerOptions& options) : options_(options) {}

  const ServerOptions& options_;
  Loop* loop_ = nullptr;
  // Each is null unless the options ask for it.
  std::shared_ptr<tls::TlsFiles> tls_;
  std::unique_ptr<node::RulesCopy> rules_;
  std::unique_ptr<service::AuditLog> audit_;
};

}  // namespace kvd::server
