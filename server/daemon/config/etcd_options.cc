#include "server/daemon/config/etcd_options.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "proto/foundation/names/host_port.h"
#include "proto/foundation/units/duration.h"
#include "shardctrler/state/command.h"

namespace kvd::server {
namespace {

std::string CheckEtcdUrl(const std::string& url) {
  absl::string_view rest = url;
  bool scheme = absl::ConsumePrefix(&rest, "http://") || absl::ConsumePrefix(&rest, "https://");
  if (!scheme || !ParseHostPort(std::string(rest)).ok())
    return absl::StrCat("--etcd-advertise ", url, " is not http://HOST:PORT or https://HOST:PORT");
  if (url.size() <= shardctrler::kLabelBytesMax) return "";
  return absl::StrCat("--etcd-advertise ", url, " has ", url.size(), " bytes, the limit is ",
                      shardctrler::kLabelBytesMax);
}

}  // namespace

std::string CheckEtcd(const ServerOptions& options) {
  const EtcdOptions& o = options.etcd;
  if (o.listen.empty())
    return o == EtcdOptions() ? "" : "the --etcd- flags need --etcd-listen HOST:PORT";
  auto listen = ParseHostPort(o.listen);
  if (!listen.ok()) return absl::StrCat("--etcd-listen ", listen.status().message());
  if (!IsLoopback(o.listen) && !RequiresTls(options) && !options.insecure) {
    return absl::StrCat("--etcd-listen ", o.listen,
                        " would let other machines read and delete all data without TLS: use "
                        "--tls-dir (see kvctl cert --help), or --insecure");
  }
  if (o.compaction_mode != "periodic" && o.compaction_mode != "revision") {
    return absl::StrCat("--etcd-compaction-mode ", o.compaction_mode,
                        " is not one of: periodic, revision");
  }
  if (auto compaction = AutoCompactionOf(o); !compaction.ok())
    return std::string(compaction.status().message());
  return CheckEtcdUrl(EtcdUrlOf(options));
}

std::string EtcdUrlOf(const ServerOptions& options) {
  if (!options.etcd.advertise.empty()) return options.etcd.advertise;
  HostPort address = *ParseHostPort(options.etcd.listen);
  if (address.IsAnyAddress()) address.host = ParseHostPort(AddressOf(options))->host;
  return absl::StrCat(options.tls_dir.empty() ? "http://" : "https://", address.ToString());
}

absl::StatusOr<etcd::AutoCompaction> AutoCompactionOf(const EtcdOptions& options) {
  constexpr char kFlag[] = "--etcd-compaction-retention";
  const std::string& text = options.compaction_retention;
  int64_t number = 0;
  bool plain = absl::SimpleAtoi(text, &number) && number >= 0;
  if (plain && (options.compaction_mode == "revision" || number == 0))
    return etcd::AutoCompaction{.revisions = number};
  if (options.compaction_mode == "revision")
    return absl::InvalidArgumentError(
        absl::StrCat(kFlag, " ", text, " is not a number of revisions"));
  auto period = units::ParseDuration(
      kFlag, text, {.max = absl::Hours(24 * 365), .default_unit = absl::Hours(1)});
  if (!period.ok()) return period.status();
  return etcd::AutoCompaction{.period = absl::ToChronoMilliseconds(*period)};
}

}  // namespace kvd::server
