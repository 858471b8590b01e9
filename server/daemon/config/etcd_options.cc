#include "server/daemon/config/etcd_options.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "proto/foundation/names/host_port.h"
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
  if (!AutoCompactionOf(o)) {
    return absl::StrCat("--etcd-compaction-retention ", o.compaction_retention, " is not ",
                        o.compaction_mode == "revision"
                            ? "a number of revisions"
                            : "a number of hours, or a duration from 1s to one year, such as 30m");
  }
  return CheckEtcdUrl(EtcdUrlOf(options));
}

std::string EtcdUrlOf(const ServerOptions& options) {
  if (!options.etcd.advertise.empty()) return options.etcd.advertise;
  HostPort address = *ParseHostPort(options.etcd.listen);
  if (address.IsAnyAddress()) address.host = ParseHostPort(AddressOf(options))->host;
  return absl::StrCat(options.tls_dir.empty() ? "http://" : "https://", address.ToString());
}

std::optional<etcd::AutoCompaction> AutoCompactionOf(const EtcdOptions& options) {
  int64_t number = 0;
  bool plain = absl::SimpleAtoi(options.compaction_retention, &number) && number >= 0;
  if (options.compaction_mode == "revision" || (plain && number == 0))
    return plain ? std::optional(etcd::AutoCompaction{.revisions = number}) : std::nullopt;
  absl::Duration period = absl::Hours(number);
  if (!plain && !absl::ParseDuration(options.compaction_retention, &period)) return std::nullopt;
  if (period < absl::Seconds(1) || period > absl::Hours(24 * 365)) return std::nullopt;
  return etcd::AutoCompaction{.period = absl::ToChronoMilliseconds(period)};
}

}  // namespace kvd::server
