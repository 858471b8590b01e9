#include "server/grpc/transport/connection_keyspaces.h"

#include <arpa/inet.h>
#include <grpcpp/server_context.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <cstring>

#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"

namespace kvd::service {
namespace {

uint64_t SocketInode(int fd) {
  struct stat status = {};
  return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

}  // namespace

std::optional<ConnectionKeyspaces::Address> ConnectionKeyspaces::AddressOf(int fd) {
  sockaddr_in6 peer = {};
  socklen_t size = sizeof peer;
  if (getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) != 0) return std::nullopt;
  Address address{ntohs(peer.sin6_port), {}};
  if (peer.sin6_family == AF_INET6) {
    std::memcpy(address.second.data(), &peer.sin6_addr, sizeof peer.sin6_addr);
    return address;
  }
  sockaddr_in v4 = {};
  std::memcpy(&v4, &peer, sizeof v4);
  address.second[10] = address.second[11] = 0xff;
  std::memcpy(&address.second[12], &v4.sin_addr, sizeof v4.sin_addr);
  return address;
}

// The forms are ipv4:HOST:PORT and ipv6:[HOST%ZONE]:PORT, percent-encoded by some versions of gRPC.
std::optional<ConnectionKeyspaces::Address> ConnectionKeyspaces::AddressOf(
    const std::string& peer) {
  size_t colon = peer.rfind(':');
  std::string host = absl::StrReplaceAll(peer.substr(0, colon),
                                         {{"ipv4:", "::ffff:"}, {"ipv6:[", ""}, {"ipv6:%5B", ""}});
  host = host.substr(0, host.find_first_of("%]"));
  Address address;
  uint32_t port = 0;
  if (!absl::SimpleAtoi(peer.substr(colon + 1), &port) ||
      inet_pton(AF_INET6, host.c_str(), address.second.data()) != 1)
    return std::nullopt;
  address.first = static_cast<uint16_t>(port);
  return address;
}

bool ConnectionKeyspaces::IsClosedFor(Entry* entry, std::chrono::seconds duration, Time now) {
  auto closed = [](const auto& socket) { return SocketInode(socket.first) != socket.second; };
  if (std::erase_if(entry->sockets, closed) != 0) entry->closed_at = now;
  return entry->sockets.empty() && now >= entry->closed_at + duration;
}

ConnectionKeyspaces::Claim ConnectionKeyspaces::Add(int fd, const std::string& keyspace, Time now) {
  constexpr std::chrono::seconds kSweepInterval(5);
  std::optional<Address> address = AddressOf(fd);
  if (!address) return {Claim::Result::kRefused};
  MutexLock lock(&mutex_);
  if (now >= next_sweep_) {
    next_sweep_ = now + kSweepInterval;
    for (auto it = entries_.begin(); it != entries_.end();)
      it = IsClosedFor(&it->second, kSweepInterval, now) ? entries_.erase(it) : std::next(it);
  }
  bool closing = false;
  for (int slot = 0; slot < kConnectionSlots; ++slot) {
    Entry& entry = entries_.try_emplace({*address, slot}, Entry{keyspace, {}, now}).first->second;
    if (entry.keyspace != keyspace && !IsClosedFor(&entry, kCallsBeginWithin, now)) {
      closing = closing || entry.sockets.empty();
      continue;
    }
    entry.keyspace = keyspace;
    entry.sockets.emplace_back(fd, SocketInode(fd));
    if (!keyspace.empty()) any_selected_ = true;
    return {Claim::Result::kGranted, slot};
  }
  return {closing ? Claim::Result::kWait : Claim::Result::kRefused};
}

std::optional<std::string> ConnectionKeyspaces::Find(const grpc::ServerContext& context) const {
  if (!any_selected_) return "";
  std::optional<Address> address = AddressOf(context.peer());
  if (!address) return std::nullopt;
  int slot = SlotOf(context);
  MutexLock lock(&mutex_);
  auto found = entries_.find({*address, slot});
  if (found == entries_.end()) return std::nullopt;
  return found->second.keyspace;
}

}  // namespace kvd::service
