// Leases as the public header has them: see kvd/lease.h.
#include <algorithm>

#include "client/lib/connection/waiter.h"
#include "client/lib/kv/check_options.h"
#include "client/lib/kv/client_impl.h"
#include "client/lib/kv/convert.h"

namespace kvd::client {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kReadKeysDeadline{2'000};
constexpr milliseconds kReleaseTimeout{1'000};

// Starts a read that calls back only on success.
void ReadKeys(SessionThread* thread, const std::vector<std::string>& keys,
              std::function<void(const v1::MultiGetResponse&)> done) {
  thread->Post([thread, item = MultiGetItem(keys, {}), done = std::move(done)]() mutable {
    thread->session()->Submit(std::move(item), thread->loop()->Now() + kReadKeysDeadline,
                              [done = std::move(done)](const auto& response) {
                                if (response.ok()) done(response->multi_get());
                              });
  });
}

class LeaseImpl : public KeptLease {
 public:
  LeaseImpl(uint64_t id, std::shared_ptr<LeaseKeeping> keeping, Client* client,
            std::function<void(uint64_t)> revoke_later)
      : id_(id),
        keeping_(std::move(keeping)),
        client_(client),
        revoke_later_(std::move(revoke_later)) {}
  ~LeaseImpl() override {
    if (keeping_ != nullptr) LeaseImpl::RevokeLater();
  }

  uint64_t id() const override { return id_; }
  bool Holds() const override { return LeaseKeeping::Clock::now() < HeldUntil(); }
  LeaseKeeping::Clock::time_point HeldUntil() const override {
    std::lock_guard lock(mutex_);
    return kept() ? keeping_->HeldUntil(id_) : LeaseKeeping::Clock::time_point();
  }
  void DependOn(const KeyVersion& key) override {
    std::lock_guard lock(mutex_);
    if (kept()) keeping_->DependOn(id_, key);
  }
  bool SetOnLost(std::function<void()> on_lost) override {
    std::lock_guard lock(mutex_);
    return kept() && keeping_->SetOnLost(id_, std::move(on_lost));
  }
  absl::Status Revoke() override {
    {
      std::lock_guard lock(mutex_);
      if (recycled_) return absl::OkStatus();
      StopKeeping();
    }
    absl::Status over = client_->Revoke(id_);
    std::lock_guard lock(mutex_);
    ended_ = ended_ || over.ok();
    return over;
  }
  void RevokeLater() override {
    std::lock_guard lock(mutex_);
    StopKeeping();
    if (!std::exchange(ended_, true)) revoke_later_(id_);
  }
  void Recycle() override {
    {
      std::lock_guard lock(mutex_);
      if (kept() && keeping_->MakeIdle(id_)) recycled_ = ended_ = true;
    }
    RevokeLater();
  }
  void Detach() override {
    std::lock_guard lock(mutex_);
    StopKeeping();
    ended_ = true;
  }

 private:
  // Both require the mutex.
  bool kept() const { return keeping_ != nullptr && !ended_; }
  void StopKeeping() {
    if (kept()) keeping_->Remove(id_);
  }

  const uint64_t id_;
  const std::shared_ptr<LeaseKeeping> keeping_;  // null: nothing keeps it alive
  Client* const client_;
  const std::function<void(uint64_t)> revoke_later_;
  mutable std::mutex mutex_;
  bool ended_ = false;     // the destructor does not revoke it
  bool recycled_ = false;  // it may belong to another hold
};

RequestItem RevokeItem(uint64_t id) {
  RequestItem item;
  item.mutable_lease()->set_action(v1::LeaseRequest::REVOKE);
  item.mutable_lease()->add_lease_ids(id);
  return item;
}

// A grant that takes longer has probably waited for an election.
constexpr std::chrono::milliseconds kFailoverMin(500);

// A lock or a work item needs both sessions, which would each wait for a frozen store.
void ShareFailover(SessionThread* from, SessionThread* to) {
  std::string leader;
  if (from->Run([&] { leader = from->session()->leader(); }))
    (void)to->Run([&] { to->session()->ResetLeaders(leader); });
}

}  // namespace

absl::StatusOr<v1::LeaseResponse> ClientImpl::AskOfLeases(SessionThread* thread,
                                                          const v1::LeaseRequest& request,
                                                          milliseconds deadline) {
  absl::Status may = thread_->CheckMayWait("Leases");
  auto time = TimeFor(deadline, options_);
  if (!may.ok() || !time.ok()) return may.ok() ? time.status() : may;
  RequestItem item;
  *item.mutable_lease() = request;
  Waiter<absl::StatusOr<ResponseItem>> waiter;
  // Leases are kept alive while the client is destroyed, too: then a request may be dropped, and
  // its callback is never called.
  bool sent = thread->Post([&] {
    thread->session()->Submit(std::move(item), thread->loop()->Now() + *time,
                              [&waiter](auto answer) { waiter.Set(std::move(answer)); });
  });
  if (!sent) return absl::UnavailableError("the client is shutting down");
  auto answer = waiter.Wait();
  if (!answer.ok()) return answer.status();
  return std::move(*answer->mutable_lease());
}

void ClientImpl::StartLeaseKeeping() {
  {
    std::lock_guard lock(leases_mutex_);
    if (leases_ != nullptr) return;
  }
  // The stores in the options may be gone by now. Not under the mutex, which callbacks take.
  SessionOptions session;
  session.addresses = options_.addresses;
  session.choice = thread_->choice();
  (void)thread_->Run([&] {
    session.addresses = thread_->session()->addresses();
    session.cluster = thread_->session()->cluster();
  });
  std::lock_guard lock(leases_mutex_);
  if (leases_ != nullptr) return;
  lease_thread_ = SessionThread::Start(session, security_);
  leases_ = std::make_shared<LeaseKeeping>(
      [this](const auto& request, milliseconds deadline) {
        return AskOfLeases(lease_thread_.get(), request, deadline);
      },
      [this](const auto& keys, auto done) { ReadKeys(lease_thread_.get(), keys, std::move(done)); },
      [this](uint64_t id) { RevokeLater(id); }, thread_->choice());
}

absl::StatusOr<std::unique_ptr<Lease>> ClientImpl::Grant(const LeaseOptions& options) {
  absl::Status may = thread_->CheckMayWait("Grant");
  if (!may.ok()) return may;
  v1::LeaseRequest request;
  request.set_action(v1::LeaseRequest::GRANT);
  request.set_ttl_ms(static_cast<uint64_t>(std::max<int64_t>(options.ttl.count(), 0)));
  if (options.keep) StartLeaseKeeping();
  // Time that the grant spends in a queue counts against the TTL.
  SessionThread* thread = options.keep ? lease_thread_.get() : thread_.get();
  uint64_t id = options.id;
  // Chosen here, so that a second attempt begins no other lease.
  while (id == 0 && thread->Run([&] { id = thread->loop()->random().Next(); })) {
  }
  request.add_lease_ids(id);
  auto asked = LeaseKeeping::Clock::now();
  auto granted = AskOfLeases(thread, request, options_.deadline);
  if (!granted.ok()) return granted.status();
  if (options.keep && LeaseKeeping::Clock::now() - asked > kFailoverMin)
    ShareFailover(thread, thread_.get());
  std::shared_ptr<LeaseKeeping> keeping = options.keep ? leases_ : nullptr;
  if (keeping != nullptr) keeping->Add(id, options, asked);
  return std::make_unique<LeaseImpl>(id, std::move(keeping), this,
                                     [this](uint64_t ended) { RevokeLater(ended); });
}

absl::StatusOr<std::unique_ptr<KeptLease>> ClientImpl::LeaseForHold(milliseconds ttl, bool pooled) {
  if (absl::Status may = thread_->CheckMayWait("Grant"); !may.ok()) return may;
  StartLeaseKeeping();
  if (uint64_t id = pooled ? leases_->TakeIdle(ttl) : 0; id != 0) {
    return std::make_unique<LeaseImpl>(id, leases_, this,
                                       [this](uint64_t ended) { RevokeLater(ended); });
  }
  auto granted = Grant({.ttl = ttl});
  if (!granted.ok()) return granted.status();
  return std::unique_ptr<KeptLease>(static_cast<KeptLease*>(granted->release()));
}

void ClientImpl::RevokeLater(uint64_t lease) {
  ReleaseLater(RevokeItem(lease), [](const auto&) {});
}

void ClientImpl::ReleaseLater(RequestItem item, Session::Callback done) {
  // The holds of a forked process belong to its parent.
  if (thread_->process().forked()) return;
  uint64_t number = 0;
  {
    std::lock_guard lock(leases_mutex_);
    number = ++last_release_;
    releases_.emplace(number, item.has_lease() ? "" : RoutingKey(item));
  }
  Submit({"Release", absl::OkStatus(), options_.deadline}, std::move(item),
         [this, number, done = std::move(done)](auto response) {
           done(std::move(response));
           std::lock_guard lock(leases_mutex_);
           releases_.erase(number);
           released_.notify_all();
         });
}

void ClientImpl::AwaitReleases(std::string_view name) {
  if (!thread_->CheckMayWait("Release").ok()) return;
  std::unique_lock lock(leases_mutex_);
  const uint64_t last = last_release_;
  released_.wait_for(lock, kReleaseTimeout, [&] {
    return std::none_of(releases_.begin(), releases_.upper_bound(last),
                        [name](const auto& release) { return release.second == name; });
  });
}

void ClientImpl::AwaitRevoked() {
  if (leases_ != nullptr) leases_->ClosePool();
  if (!thread_->CheckMayWait("Revoke").ok()) return;
  std::unique_lock lock(leases_mutex_);
  released_.wait_for(lock, kReleaseTimeout, [this] { return releases_.empty(); });
}

absl::StatusOr<WriteResult> ClientImpl::PutWithLease(std::string_view key, std::string_view value,
                                                     uint64_t lease, const WriteOptions& options) {
  RequestItem item = PutItem(key, value, options);
  item.mutable_put()->set_lease_id(lease);
  return WriteAnswer(Call({"PutWithLease", CheckTtl(options), options.deadline}, std::move(item)));
}

absl::StatusOr<WriteResult> ClientImpl::PutKeepingLifetime(const std::string& key,
                                                           const std::string& value,
                                                           const WriteOptions& options) {
  RequestItem item = BatchItem({Operation::Put(key, value)}, options, {});
  item.mutable_batch()->mutable_operations(0)->mutable_put()->set_keep_lifetime(true);
  return WriteAnswer(Call({"Put", absl::OkStatus(), options.deadline}, std::move(item)));
}

absl::StatusOr<std::vector<LeaseInfo>> ClientImpl::Leases(uint64_t id) {
  v1::LeaseRequest request;
  if (id != 0) request.add_lease_ids(id);
  request.set_keys(id != 0);
  auto answer = AskOfLeases(thread_.get(), request, options_.deadline);
  if (!answer.ok()) return answer.status();
  std::vector<LeaseInfo> leases;
  for (const auto& told : answer->leases()) {
    leases.push_back({told.lease_id(),
                      milliseconds(told.ttl_ms()),
                      milliseconds(told.left_ms()),
                      {told.keys().begin(), told.keys().end()}});
  }
  return leases;
}

absl::Status ClientImpl::Revoke(uint64_t lease) {
  return Call({"Revoke", absl::OkStatus(), options_.deadline}, RevokeItem(lease)).status();
}

}  // namespace kvd::client
