#include "server/admission/stream_memory.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/check.h"

namespace kvd::admission {

StreamMemory::Stream::Stream(StreamMemory* pool, const std::string& owner,
                             const std::string* client)
    : pool_(*pool), client_(*client), account_(pool->accounts_.try_emplace(owner).first) {
  std::list<Stream*>& streams = account_->second.streams;
  place_ = streams.insert(streams.end(), this);
}

StreamMemory::Stream::~Stream() {
  Account& account = account_->second;
  (resume_ ? account.waiting : account.streams).erase(place_);
  Return(bytes_);
  if (account.streams.empty() && account.waiting.empty()) pool_.accounts_.erase(account_);
}

bool StreamMemory::Stream::HasRoom() const {
  const Account& account = account_->second;
  return account.waiting.empty() && account.bytes < pool_.ShareOf(account);
}

void StreamMemory::Stream::Await(Task resume) {
  if (resume_) return;
  resume_ = std::move(resume);
  Account& account = account_->second;
  account.waiting.splice(account.waiting.end(), account.streams, place_);
}

void StreamMemory::Stream::Add(size_t bytes) {
  bytes_ += bytes;
  account_->second.bytes += bytes;
  pool_.bytes_ += bytes;
}

void StreamMemory::Stream::Return(size_t bytes) {
  KVD_CHECK(bytes_ >= bytes);
  Account& account = account_->second;
  KVD_CHECK(account.bytes >= bytes_ && pool_.bytes_ >= account.bytes);
  bytes_ -= bytes;
  account.bytes -= bytes;
  pool_.bytes_ -= bytes;
  unread_since_ = kLongAgo;
  // Waking all streams for each free byte would take quadratic time.
  if (!account.waiting.empty() && account.bytes < pool_.ShareOf(account) / 2) Wake(&account);
}

size_t StreamMemory::ShareOf(const Account& account) const {
  return (bytes_max_ - std::min(bytes_max_, bytes_ - account.bytes)) / 2;
}

void StreamMemory::Wake(Account* account) {
  for (Stream* stream : account->waiting) std::exchange(stream->resume_, nullptr)();
  account->streams.splice(account->streams.end(), account->waiting);
}

std::set<std::string> StreamMemory::Sweep(MonotonicTime now) {
  constexpr Duration kUnreadMax = std::chrono::seconds(30);
  bool exhausted = false;  // an owner waits only because of the others
  for (auto& [owner, account] : accounts_) {
    if (account.bytes < ShareOf(account)) Wake(&account);
    exhausted = exhausted || (!account.waiting.empty() && ShareOf(account) == 0);
  }
  std::set<std::string> stalled;
  for (auto& [owner, account] : accounts_) {
    if (account.bytes == 0) continue;
    for (const std::list<Stream*>* streams : {&account.streams, &account.waiting}) {
      for (Stream* stream : *streams) {
        if (stream->bytes_ == 0) continue;
        if (stream->unread_since_ == kLongAgo) stream->unread_since_ = now;
        if ((exhausted || !account.waiting.empty()) && now - stream->unread_since_ >= kUnreadMax)
          stalled.insert(stream->client_);
      }
    }
  }
  return stalled;
}

}  // namespace kvd::admission
