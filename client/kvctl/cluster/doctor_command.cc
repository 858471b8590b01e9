// doctor: whether a machine suits a store, and whether the cluster can be reached from it.
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/timex.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/common/ask_stores.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/common/probe.h"
#include "client/kvctl/text/format.h"
#include "proto/foundation/names/host_port.h"
#include "proto/foundation/tls/pem.h"
#include "proto/foundation/tls/tls_files.h"

namespace kvd::kvctl {
namespace {

struct Finding {
  std::string check;
  bool good;
  std::string text;
};

// A directory that does not exist yet is judged by the nearest one above it.
Finding ExamineDisk(std::filesystem::path path) {
  std::error_code error;
  for (path = absolute(path); !exists(path, error) && path.has_relative_path();)
    path = path.parent_path();
  auto failed = [&] {
    return Finding{"disk", false,
                   absl::StrCat(path.string(), " cannot be written: ", std::strerror(errno))};
  };
  std::string name = path / "kvctl-doctor-XXXXXX";
  int fd = mkstemp(name.data());
  if (fd < 0) return failed();
  unlink(name.c_str());
  absl::Cleanup closer = [fd] { close(fd); };
  std::vector<int64_t> micros(100);
  for (int64_t& took : micros) {
    constexpr char kPage[4096] = {1};
    auto began = std::chrono::steady_clock::now();
    if (write(fd, kPage, sizeof kPage) < 0 || fdatasync(fd) != 0) return failed();
    took = (std::chrono::steady_clock::now() - began) / std::chrono::microseconds(1);
  }
  std::sort(micros.begin(), micros.end());
  uint64_t room = space(path, error).available;
  return {"disk", micros[98] <= 10'000 && room >= uint64_t{2} << 30,
          absl::StrCat(path.string(), " syncs in ", micros[50], " us, p99 ", micros[98],
                       " us (recommended: at most 10000); ", HumanBytes(room),
                       " free (recommended: 2 GiB)")};
}

Finding ExamineFiles() {
  rlimit limit = {};
  getrlimit(RLIMIT_NOFILE, &limit);
  return {"open-files", limit.rlim_max >= 4096,
          absl::StrCat("hard limit ", limit.rlim_max, " (recommended: 4096)")};
}

Finding ExamineClock() {
  timex clock = {};
  int state = adjtimex(&clock);
  bool kept = state >= 0 && state != TIME_ERROR;
  return {"clock", kept,
          kept
              ? "synchronised by a time service"
              : "not synchronised; certificates and point-in-time restores need an accurate clock"};
}

Finding ExaminePort(const HostPort& address) {
  tls::Bio port(BIO_new_accept(address.ToString().c_str()));
  BIO_set_bind_mode(port.get(), BIO_BIND_REUSEADDR);
  errno = EADDRNOTAVAIL;  // stays if the name has no address
  bool bound = BIO_do_accept(port.get()) > 0;
  return {"port", bound,
          absl::StrCat(address.ToString(), ": ", bound ? "free" : std::strerror(errno))};
}

Finding ExamineCertificates(const std::string& directory, const std::string& store_host) {
  auto files = tls::TlsFiles::Open(directory, store_host);
  if (!files.ok()) return {"certificate", false, std::string(files.status().message())};
  auto material = (*files)->current();
  if (material->key.empty())
    return {"certificate", true, "only ca.crt, for a user with a password"};
  int64_t days = (material->end_s - std::time(nullptr)) / 86'400;
  return {
      "certificate", days >= 14,
      absl::StrCat(Escape(material->name), ", valid for ", days, " more days (recommended: 14)")};
}

void ExamineCluster(const Context& context, std::vector<Finding>* found) {
  std::string mismatch = FindTlsMismatch(context.addresses.at(0), context.tls_dir);
  if (!mismatch.empty()) return found->push_back({"cluster", false, mismatch});
  auto members = context.cluster().Members();
  if (!members.ok())
    return found->push_back({"cluster", false, std::string(members.status().message())});
  for (const auto& [id, status] : AskStatus(context, *members)) {
    found->push_back({absl::StrCat("store-", id), status.ok(),
                      status.ok() ? absl::StrCat(status->address(), " runs kvd ", status->version(),
                                                 ", cluster version ", status->cluster_version())
                                  : std::string(status.status().message())});
  }
  auto told = context.stores().Call(&v1::Cluster::Stub::ListTroubles, {});
  if (!told.ok()) return found->push_back({"health", false, std::string(told.status().message())});
  for (const auto& trouble : told->troubles())
    found->push_back({trouble.name(), false, trouble.what()});
}

std::vector<Finding> Examine(const Context& context, const std::string& data_dir,
                             const std::string& listen) {
  HostPort address = listen.empty() ? HostPort() : OrFail(ParseHostPort(listen));
  std::vector<Finding> found = {ExamineDisk(data_dir), ExamineFiles(), ExamineClock()};
  if (!context.tls_dir.empty())
    found.push_back(
        ExamineCertificates(context.tls_dir, address.IsAnyAddress() ? "" : address.host));
  if (listen.empty()) {
    ExamineCluster(context, &found);
  } else {
    for (int i = 0; i < 2; ++i, ++address.port) found.push_back(ExaminePort(address));
  }
  return found;
}

}  // namespace

void AddDoctorCommand(CLI::App& app, Context& context, int* exit_code) {
  auto data_dir = std::make_shared<std::string>(".");
  auto listen = std::make_shared<std::string>();
  CLI::App* command = app.add_subcommand(
      "doctor", "Check this machine and the cluster; exit code 1 if there is a warning");
  command->add_option("--data-dir", *data_dir, "The store's data directory")->capture_default_str();
  command->add_option(
      "--listen", *listen,
      "HOST:PORT of a store that has not started yet: check its ports instead of the cluster");
  command->callback([&context, exit_code, data_dir, listen] {
    std::vector<std::vector<std::string>> rows = {{"CHECK", "VERDICT", "FOUND"}};
    for (const auto& [check, good, text] : Examine(context, *data_dir, *listen)) {
      if (!good) *exit_code = kNotVerified;
      rows.push_back({check, good ? "ok" : "warning", text});
      if (context.json())
        std::cout << "{\"check\": " << JsonText(check) << ", \"ok\": " << (good ? "true" : "false")
                  << ", \"found\": " << JsonText(text) << "}\n";
    }
    if (!context.json()) std::cout << Table(rows);
  });
}

}  // namespace kvd::kvctl
