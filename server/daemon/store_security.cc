#include "server/daemon/store_security.h"

#include <spdlog/spdlog.h>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "proto/foundation/names/host_port.h"
#include "server/http/http_message.h"

namespace kvd::server {

absl::StatusOr<std::unique_ptr<StoreSecurity>> StoreSecurity::Open(const ServerOptions& options) {
  std::unique_ptr<StoreSecurity> security(new StoreSecurity(options));
  if (options.tls_dir.empty()) return security;
  auto files = tls::TlsFiles::Open(options.tls_dir, ParseHostPort(AddressOf(options))->host);
  if (!files.ok())
    return absl::InvalidArgumentError(absl::StrCat("--tls-dir: ", files.status().message()));
  security->tls_ = *std::move(files);
  return security;
}

void StoreSecurity::Reload() {
  if (tls_ == nullptr) return;
  auto before = tls_->current();
  std::string known = tls_->problem();
  tls_->Reload();
  if (tls_->current() != before) {
    spdlog::info(
        "loaded new certificates, valid until {}",
        absl::FormatTime(absl::FromUnixSeconds(tls_->current()->end_s), absl::UTCTimeZone()));
  } else if (tls_->problem() != known && !tls_->problem().empty()) {
    spdlog::warn("{}; the certificates that were loaded before stay in use", tls_->problem());
  }
}

absl::Status StoreSecurity::Connect(Loop* loop, node::GroupCaller* caller, const StoreFiles* files,
                                    FileWriter* writer) {
  loop_ = loop;
  if (IsExposed(options_))
    spdlog::warn(
        "--listen {} accepts connections without TLS: anyone who can reach it can read and delete "
        "all data",
        options_.listen);
  if (!options_.audit_log.empty()) {
    auto opened = service::AuditLog::Open(options_.audit_log, options_.audit_log_mb << 20);
    if (!opened.ok()) return opened.status();
    audit_ = *std::move(opened);
  }
  if (tls_ == nullptr) return absl::OkStatus();
  const StoreIdentity& identity = files->identity();
  bool may_be_on = RequiresTls(options_) && identity.identity.version >= kAccessClusterVersion;
  auto note = [files, writer](bool enabled) {
    if (!writer->changes_identity()) {
      if (files->identity().users == enabled) return absl::OkStatus();
      writer->ChangeIdentity([enabled](StoreIdentity& now) { now.users = enabled; },
                             [enabled](bool written) {
                               if (written)
                                 spdlog::info("authentication is {}",
                                              enabled ? "enabled" : "disabled");
                             });
    }
    return absl::UnavailableError("the file KVD is being written");
  };
  rules_ = std::make_unique<node::RulesCopy>(
      loop, caller,
      node::RulesCopy::Options{identity.store, RequiresTls(options_),
                               !identity.users.value_or(may_be_on), note});
  return absl::OkStatus();
}

service::PortSecurity StoreSecurity::ports() const {
  // Handlers serve only after Connect.
  auto audit = [this](const service::HttpRequest& request, const service::HttpResponse& response) {
    if (audit_ == nullptr) return;
    audit_->Add(service::AuditLog::CallerFields(request.peer.certified_name.value_or(""),
                                                request.peer.address),
                {.action = "Http"}, request.path, absl::PermissionDeniedError(response.body));
  };
  return {tls_, !RequiresTls(options_), options_.tls_anonymous, audit};
}

service::GatePolicy StoreSecurity::policy() const {
  return {rules_.get(), !RequiresTls(options_), options_.tls_anonymous, audit_.get(),
          options_.audit_reads};
}

void StoreSecurity::Start() {
  if (rules_ != nullptr) rules_->Start();
}

void StoreSecurity::Stop() {
  if (rules_ != nullptr) rules_->Stop();
}

health::StoreView::Security StoreSecurity::View() const {
  health::StoreView::Security view;
  view.exposed = IsExposed(options_);
  if (audit_ != nullptr) view.audit_problem = audit_->problem();
  if (tls_ == nullptr) return view;
  view.certificate_left_s =
      tls_->current()->end_s - static_cast<int64_t>(loop_->WallMillis() / 1000);
  view.certificate_problem = tls_->problem();
  view.rights_unknown = !rules_->Trusted(loop_->Now());
  return view;
}

void StoreSecurity::FillReport(internal::v1::ReportRequest* report) const {
  if (tls_ == nullptr) return;
  auto material = tls_->current();
  internal::v1::Authorities* authorities = report->mutable_authorities();
  for (uint64_t key : material->chain_keys) authorities->add_chain(key);
  for (uint64_t key : material->trusted_keys) authorities->add_trusted(key);
}

void StoreSecurity::Collect(service::Metrics* metrics) const {
  if (audit_ != nullptr)
    metrics->SetTotal("kvd_audit_lines_lost_total",
                      "Lines that could not be written to the audit log",
                      static_cast<double>(audit_->lost()));
  if (tls_ != nullptr)
    metrics->Set("kvd_certificate_end_timestamp_seconds",
                 "Unix time at which the store's certificate, or its CA's, expires",
                 static_cast<double>(tls_->current()->end_s));
}

}  // namespace kvd::server
