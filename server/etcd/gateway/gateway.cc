#include "server/etcd/gateway/gateway.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/runtime/thread_name.h"
#include "server/etcd/gateway/connection.h"

namespace kvd::etcd {
namespace {

constexpr uint64_t kMailboxId = 0;
constexpr std::chrono::milliseconds kTimeCheckInterval(1'000);

bool Await(int epoll, int operation, int fd, uint64_t id, uint32_t events) {
  epoll_event event = {.events = events, .data = {.u64 = id}};
  return epoll_ctl(epoll, operation, fd, &event) == 0;
}

}  // namespace

// What other threads have for the gateway's.
struct Gateway::Mailbox {
  struct Mail {
    std::vector<int> accepted;
    std::vector<uint64_t> woken;
    bool stops = false;
  };

  ~Mailbox() {
    for (int fd : mail.accepted) close(fd);
    if (event >= 0) close(event);
  }

  template <class Change>
  void Put(Change change) {
    MutexLock lock(&mutex);
    if (mail.accepted.empty() && mail.woken.empty()) eventfd_write(event, 1);
    change(mail);
  }

  Mail Take() {
    MutexLock lock(&mutex);
    eventfd_t count = 0;
    eventfd_read(event, &count);
    return std::exchange(mail, {});
  }

  const int event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  Mutex mutex;
  Mail mail ABSL_GUARDED_BY(mutex);
};

absl::StatusOr<std::unique_ptr<Gateway>> Gateway::Start(Loop* loop, CallServer* server,
                                                        service::PortSecurity security,
                                                        Metrics metrics) {
  auto mailbox = std::make_shared<Mailbox>();
  int epoll = mailbox->event < 0 ? -1 : epoll_create1(EPOLL_CLOEXEC);
  if (epoll < 0 || !Await(epoll, EPOLL_CTL_ADD, mailbox->event, kMailboxId, EPOLLIN)) {
    std::string cause = std::strerror(errno);
    if (epoll >= 0) close(epoll);
    return absl::UnavailableError(absl::StrCat("the JSON gateway can't be started: ", cause));
  }
  return std::unique_ptr<Gateway>(new Gateway(loop, server, std::move(security), std::move(metrics),
                                              epoll, std::move(mailbox)));
}

Gateway::Gateway(Loop* loop, CallServer* server, service::PortSecurity security, Metrics metrics,
                 int epoll, std::shared_ptr<Mailbox> mailbox)
    : loop_(loop),
      server_(server),
      security_(std::move(security)),
      metrics_(std::move(metrics)),
      epoll_(epoll),
      mailbox_(std::move(mailbox)),
      thread_([this] { Run(); }) {}

Gateway::~Gateway() {
  Stop();
  close(epoll_);
}

void Gateway::Take(int fd) {
  mailbox_->Put([fd](Mailbox::Mail& mail) { mail.accepted.push_back(fd); });
}

void Gateway::Stop() {
  if (!thread_.joinable()) return;
  mailbox_->Put([](Mailbox::Mail& mail) { mail.stops = true; });
  thread_.join();
  entries_.clear();
}

void Gateway::Run() {
  NameThread("etcd-gateway");
  constexpr int kEventsMax = 64;
  auto checked_at = HttpConnection::Clock::now();
  while (true) {
    epoll_event events[kEventsMax];
    int timeout_ms = entries_.empty() ? -1 : static_cast<int>(kTimeCheckInterval.count());
    int count = epoll_wait(epoll_, events, kEventsMax, timeout_ms);
    for (int i = 0; i < count; ++i) {
      if (events[i].data.u64 != kMailboxId) {
        Serve(events[i].data.u64, events[i].events);
      } else if (!ReadMailbox()) {
        return;
      }
    }
    auto now = HttpConnection::Clock::now();
    if (now - checked_at < kTimeCheckInterval) continue;
    checked_at = now;
    for (auto next = entries_.begin(); next != entries_.end();) {
      auto at = next++;
      Settle(at, at->second.connection->CheckTime(now));
    }
  }
}

bool Gateway::ReadMailbox() {
  Mailbox::Mail mail = mailbox_->Take();
  for (int fd : mail.accepted) Add(fd);
  for (uint64_t id : mail.woken) Serve(id, 0);
  return !mail.stops;
}

void Gateway::Add(int fd) {
  uint64_t id = ++last_id_;
  auto wake = [mailbox = mailbox_, id] {
    mailbox->Put([id](Mailbox::Mail& mail) { mail.woken.push_back(id); });
  };
  auto connection =
      std::make_unique<HttpConnection>(fd, &security_, loop_, server_, &metrics_, wake);
  uint32_t awaited = connection->awaited();
  if (Await(epoll_, EPOLL_CTL_ADD, fd, id, awaited))
    entries_[id] = {std::move(connection), fd, awaited};
}

void Gateway::Serve(uint64_t id, uint32_t events) {
  auto at = entries_.find(id);
  if (at == entries_.end()) return;
  Settle(at, at->second.connection->Proceed(events));
  ShedLoad(id);
}

void Gateway::Settle(Entries::iterator at, bool goes_on) {
  Entry& entry = at->second;
  uint32_t awaited = entry.connection->awaited();
  if (goes_on && std::exchange(entry.awaited, awaited) != awaited)
    goes_on = Await(epoll_, EPOLL_CTL_MOD, entry.fd, at->first, awaited);
  held_bytes_ -= entry.held_bytes;
  if (!goes_on) {
    // A child process may hold a copy of the descriptor, which would keep it in epoll.
    Await(epoll_, EPOLL_CTL_DEL, entry.fd, at->first, 0);
    entries_.erase(at);
    return;
  }
  entry.held_bytes = entry.connection->held_bytes();
  held_bytes_ += entry.held_bytes;
}

void Gateway::ShedLoad(uint64_t spared_id) {
  // Closing a connection that holds less frees little, and would hit ordinary clients.
  constexpr size_t kSmallBytes = 16 << 10;
  while (held_bytes_ > kHeldBytesMax) {
    auto slowest = entries_.end();
    for (auto at = entries_.begin(); at != entries_.end(); ++at) {
      if (at->first == spared_id || at->second.held_bytes <= kSmallBytes) continue;
      if (slowest == entries_.end() ||
          at->second.connection->progress_at() < slowest->second.connection->progress_at())
        slowest = at;
    }
    if (slowest == entries_.end()) return;
    Settle(slowest, /*goes_on=*/false);
  }
}

}  // namespace kvd::etcd
