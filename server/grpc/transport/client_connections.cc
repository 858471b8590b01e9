#include "server/grpc/transport/client_connections.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <spdlog/spdlog.h>
#include <sys/socket.h>
#include <unistd.h>

#include <vector>

#include "proto/foundation/base/descriptor_limit.h"
#include "proto/foundation/runtime/thread_name.h"
#include "server/grpc/transport/disconnect.h"

namespace kvd::service {
namespace {

using admission::Held;

constexpr std::chrono::milliseconds kSweepInterval(500);
// Descriptors reserved for the Raft log, other files and outgoing connections.
constexpr int kOtherDescriptors = 512;

// 0 unless the descriptor is a socket.
uint64_t CookieOf(int fd) {
  uint64_t cookie = 0;
  socklen_t size = sizeof cookie;
  return getsockopt(fd, SOL_SOCKET, SO_COOKIE, &cookie, &size) == 0 ? cookie : 0;
}

bool IsSilentSocket(int fd) {
  constexpr uint32_t kSilenceMillis = 5'000;
  tcp_info info = {};
  socklen_t size = sizeof info;
  return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         info.tcpi_last_data_recv >= kSilenceMillis;
}

}  // namespace

int ClientConnections::DescriptorsMax() {
  const int limit = RaiseDescriptorLimit();
  return limit - std::min(limit / 2, StateDescriptors(limit) + kOtherDescriptors);
}

ClientConnections::ClientConnections(std::shared_ptr<admission::Holdings> holdings)
    : holdings_(std::move(holdings)), thread_([this] { Run(); }) {}

ClientConnections::~ClientConnections() {
  {
    std::lock_guard lock(mutex_);
    stopped_ = true;
  }
  stop_.notify_one();
  thread_.join();
}

bool ClientConnections::Add(int fd) {
  Entry added{CookieOf(fd), PeerAddressOfSocket(fd)};
  std::lock_guard lock(mutex_);
  // Descriptors are assigned lowest first.
  const bool full = fd >= descriptors_max_;
  if (!std::exchange(full_, full) && full) {
    spdlog::warn(
        "connections have reached their limit of {} file descriptors; new connections are refused",
        descriptors_max_);
  }
  if (full) return false;
  if (const auto former = entries_.find(fd); former != entries_.end()) Erase(former);
  added.hold = holdings_->Take(Held::kConnections, admission::HolderOfAddress(added.address))
                   .value_or(nullptr);
  descriptors_[added.address] = fd;
  const auto entry = entries_.emplace(fd, std::move(added)).first;
  if (entry->second.hold == nullptr) MarkSurplus(entry);
  return true;
}

absl::Status ClientConnections::Claim(const std::string& address, const std::string& holder) {
  std::lock_guard lock(mutex_);
  const auto known = descriptors_.find(address);
  if (known == descriptors_.end()) return absl::OkStatus();
  const auto found = entries_.find(known->second);
  Entry& entry = found->second;
  const bool of_host = holder == admission::HolderOfAddress(address);
  if (entry.settled || (of_host && entry.hold != nullptr)) return absl::OkStatus();
  entry.hold = nullptr;
  if (!holder.empty()) {
    absl::StatusOr<admission::Holdings::Hold> hold = holdings_->Take(Held::kConnections, holder);
    if (!hold.ok()) {
      // A connection of a host may still log in.
      if (!entry.refused_at && !of_host) entry.refused_at = Clock::now();
      MarkSurplus(found);
      return hold.status();
    }
    entry.hold = *std::move(hold);
  }
  entry.settled = !of_host;
  entry.refused_at.reset();
  if (entry.surplus) surplus_.erase(*std::exchange(entry.surplus, std::nullopt));
  return absl::OkStatus();
}

void ClientConnections::MarkSurplus(Entries::iterator entry) {
  if (entry->second.surplus) return;
  if (surplus_.size() >= std::max<uint64_t>(holdings_->capacity(Held::kConnections) / 8, 4))
    Close(entries_.find(surplus_.front()));
  entry->second.surplus = surplus_.insert(surplus_.end(), entry->first);
}

// The descriptor stays open until its server notices.
void ClientConnections::Close(Entries::iterator entry) {
  // Another thread can close the descriptor and reuse its number, but not that of the duplicate.
  if (const int own = fcntl(entry->first, F_DUPFD_CLOEXEC, 0); own >= 0) {
    if (CookieOf(own) == entry->second.cookie) shutdown(own, SHUT_RDWR);
    close(own);
  }
  Erase(entry);
}

void ClientConnections::Erase(Entries::iterator entry) {
  if (entry->second.surplus) surplus_.erase(*entry->second.surplus);
  const auto known = descriptors_.find(entry->second.address);
  if (known != descriptors_.end() && known->second == entry->first) descriptors_.erase(known);
  entries_.erase(entry);
}

void ClientConnections::Run() {
  NameThread("connections");
  while (true) {
    {
      std::unique_lock lock(mutex_);
      if (stop_.wait_for(lock, kSweepInterval, [this] { return stopped_; })) return;
    }
    ForgetClosed();
    CloseSurplus();
  }
}

void ClientConnections::ForgetClosed() {
  std::vector<std::pair<int, uint64_t>> sockets;
  {
    std::lock_guard lock(mutex_);
    for (const auto& [fd, entry] : entries_) sockets.emplace_back(fd, entry.cookie);
  }
  for (const auto& [fd, cookie] : sockets) {
    if (CookieOf(fd) == cookie) continue;
    std::lock_guard lock(mutex_);
    const auto entry = entries_.find(fd);
    if (entry != entries_.end() && entry->second.cookie == cookie) Erase(entry);
  }
}

void ClientConnections::CloseSurplus() {
  std::unique_lock lock(mutex_);
  const std::list<int> surplus = surplus_;
  lock.unlock();
  for (int fd : surplus) {
    const bool silent = IsSilentSocket(fd);
    std::lock_guard closing(mutex_);
    const auto found = entries_.find(fd);
    if (found == entries_.end() || !found->second.surplus) continue;
    const std::optional<Clock::time_point>& refused_at = found->second.refused_at;
    if (refused_at ? Clock::now() >= *refused_at + kSweepInterval : silent) Close(found);
  }
}

}  // namespace kvd::service
