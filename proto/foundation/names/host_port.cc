#include "proto/foundation/names/host_port.h"

#include <arpa/inet.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"

namespace kvd {
namespace {

bool IsIpv6(const std::string& host) {
  in6_addr address;
  // A zone, as in fe80::1%eth0, names the interface.
  return inet_pton(AF_INET6, host.substr(0, host.find('%')).c_str(), &address) == 1;
}

// An IPv6 address as inet_ntop writes it, with its zone. Requires: IsIpv6(host).
std::string CanonicalIpv6(const std::string& host) {
  size_t zone = std::min(host.find('%'), host.size());
  in6_addr address = {};
  char text[INET6_ADDRSTRLEN] = "";
  inet_pton(AF_INET6, host.substr(0, zone).c_str(), &address);
  inet_ntop(AF_INET6, &address, text, sizeof text);
  return text + host.substr(zone);
}

// Digits alone: no sign, no spaces. 0 if it is no port.
uint16_t PortOf(const std::string& text) {
  uint32_t port = 0;
  bool digits = std::all_of(text.begin(), text.end(), absl::ascii_isdigit);
  return digits && absl::SimpleAtoi(text, &port) && port <= 65535 ? static_cast<uint16_t>(port) : 0;
}

// Empty, or why `host`, as it was written, can be no host.
std::string WhyNoHost(const std::string& host) {
  if (host.empty()) return ": the host is missing";
  if (host.find('/') != std::string::npos) return ": a scheme or path is not allowed";
  if (host.front() == '[' || host.back() == ']') {
    bool valid = host.size() > 2 && host.front() == '[' && host.back() == ']' &&
                 IsIpv6(host.substr(1, host.size() - 2));
    return valid ? "" : ": brackets must enclose an IPv6 address, as in [::1]:7480";
  }
  if (host.find(':') != std::string::npos)
    return ": an IPv6 address must be in brackets, as in [::1]:7480";
  return "";
}

}  // namespace

std::string HostPort::ToString() const {
  return host.find(':') == std::string::npos ? absl::StrCat(host, ":", port)
                                             : absl::StrCat("[", host, "]:", port);
}

bool HostPort::IsAnyAddress() const {
  in_addr v4;
  in6_addr v6;
  if (inet_pton(AF_INET, host.c_str(), &v4) == 1) return v4.s_addr == INADDR_ANY;
  return inet_pton(AF_INET6, host.c_str(), &v6) == 1 && IN6_IS_ADDR_UNSPECIFIED(&v6);
}

absl::StatusOr<HostPort> ParseHostPort(const std::string& text) {
  auto error = [&text](const std::string& why) {
    return absl::InvalidArgumentError(absl::StrCat(text, " is not HOST:PORT", why));
  };
  if (text.size() > kAddressBytesMax)
    return error(absl::StrCat(": it is longer than ", kAddressBytesMax, " bytes"));
  if (std::any_of(text.begin(), text.end(), absl::ascii_isspace))
    return error(": it contains whitespace");
  size_t colon = text.rfind(':');
  if (colon == std::string::npos) return error(" with a port from 1 to 65535");
  std::string host = text.substr(0, colon);
  std::string why = WhyNoHost(host);
  if (!why.empty()) return error(why);
  HostPort parsed;
  parsed.port = PortOf(text.substr(colon + 1));
  if (parsed.port == 0) return error(" with a port from 1 to 65535");
  parsed.host = host.front() == '[' ? CanonicalIpv6(host.substr(1, host.size() - 2)) : host;
  return parsed;
}

}  // namespace kvd
