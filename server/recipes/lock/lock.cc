#include "server/recipes/lock/lock.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "server/recipes/base/entries.h"
#include "server/recipes/lock/counter.h"

namespace kvd::served {
namespace {

char KindOf(v1::AcquireRequest::Mode mode) {
  if (mode == v1::AcquireRequest::PARTY) return recipes::kParty;
  return mode == v1::AcquireRequest::SHARED ? recipes::kShared : recipes::kExclusive;
}

absl::Status PlaceDeletedError(const std::string& key) {
  return absl::AbortedError(absl::StrCat(
      "key ", Printable(key), " was deleted, or its lease has ended, while waiting: try again"));
}

}  // namespace

Lock::Lock(Runner* runner, std::string name)
    : runner_(*runner),
      name_(std::move(name)),
      counter_(recipes::CounterOf(name_)),
      places_(name_ + '/') {}

std::string Lock::KeyOf(uint64_t number) const { return recipes::NumberedKey(places_, number); }

OutcomeCallback Lock::AfterSync(OutcomeCallback done) {
  ++syncing_;
  return [self = shared_from_this(), done = std::move(done)](const Outcome& outcome) {
    // The next transaction begins its reads after this one, so they include these deletions.
    --self->syncing_;
    self->line_.ForgetDeleted();
    done(outcome);
  };
}

absl::StatusOr<uint64_t> Lock::Sync(Transaction& t) {
  if (absl::Status turn = t.Serialize(counter_); !turn.ok()) return turn;
  const std::string keys[] = {counter_, recipes::QueueMarkOf(name_)};
  auto stored = t.MultiGet(keys, Validation::kNone);
  if (!stored.ok()) return stored.status();
  const Transaction::Value counter = stored->front();
  auto last = ParseCounter(counter_, counter);
  if (!last.ok()) return last;
  const bool is_queue = stored->back() != nullptr;
  if (counter == nullptr || counter->version() != counter_version_ || reload_ || is_queue) {
    const bool continues = counter != nullptr && !reload_ && *last > synced_;
    absl::Status read = ReadLine(t, continues ? synced_ + 1 : 0, is_queue);
    if (!read.ok()) return read;
    // Without a counter, only earlier clients that have lost it can still have places.
    synced_ = counter != nullptr ? *last : line_.last();
    counter_version_ = counter != nullptr ? counter->version() : 0;
  }
  t.Require(counter_, counter_version_);
  t.Require(keys[1], 0);
  if (counter != nullptr) return last;
  // The counter could be created and deleted again before the commit.
  v1::Condition unchanged;
  unchanged.set_key(counter_);
  unchanged.mutable_unchanged()->set_end(counter_ + '\0');
  unchanged.mutable_unchanged()->set_since(t.ReadTimestamp(counter_));
  t.Require(std::move(unchanged));
  return last;
}

absl::Status Lock::ReadLine(Transaction& t, uint64_t first, bool is_queue) {
  auto is_place = [this](const Entry& entry) { return IsPlace(entry, /*is_queue=*/false); };
  // The first entries reveal a queue before all its items are read.
  constexpr uint64_t kFirstEntries = 16;
  EntryQuery query{.prefix = places_, .first = first, .limit = kFirstEntries, .keys_only = false};
  auto entries = is_queue ? std::vector<Entry>() : ReadEntries(t, query);
  if (entries.ok() && entries->size() == query.limit && std::ranges::all_of(*entries, is_place)) {
    query.limit = 0;
    entries = ReadEntries(t, query);
  }
  if (!entries.ok()) return entries.status();
  if (is_queue || !std::ranges::all_of(*entries, is_place)) {
    return absl::FailedPreconditionError(absl::StrCat(
        Printable(name_), " is the name of a queue: choose another name for the lock"));
  }
  if (first == 0) line_.Clear();
  for (const auto& [number, version] : *entries)
    line_.Add(number, {version->version(), version->value()});
  reload_ = false;
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> Lock::FindBlocker(Transaction& t, const v1::AcquireRequest& request) {
  while (true) {
    const std::vector<uint64_t> blockers = line_.Blockers(request, recipes::kNumberMax + 1);
    if (blockers.empty()) return 0;
    std::vector<std::string> keys;
    keys.reserve(blockers.size());
    for (uint64_t number : blockers) keys.push_back(KeyOf(number));
    auto stored = t.MultiGet(keys, Validation::kNone);
    if (!stored.ok()) return stored.status();
    if (std::ranges::find(*stored, nullptr) == stored->end()) return blockers.front();
    for (size_t i = 0; i < blockers.size(); ++i) {
      if ((*stored)[i] == nullptr) line_.NoteDeleted(blockers[i], /*remember=*/true);
    }
  }
}

absl::Status Lock::Enter(Transaction& t, Call* call) {
  const v1::AcquireRequest& request = call->request().acquire();
  auto last = Sync(t);
  if (!last.ok()) return last.status();
  const bool waits = request.wait().ms() != 0 || request.wait().continues();
  // A call that fails must have met a live blocker.
  auto blocker = watching_ && request.wait().continues() ? 0 : FindBlocker(t, request);
  if (!blocker.ok()) return blocker.status();
  if (*blocker != 0 && !waits) {
    call->response().mutable_acquire()->set_holder(line_.Find(*blocker)->owner());
    return absl::OkStatus();
  }
  // The counter orders the places, also those of clients that only increment it. A delete or a
  // restore can lower it; the clock keeps numbers from repeating then.
  const uint64_t number =
      std::max({*last + 1, line_.last() + 1, NumberAt(t.ReadTimestamp(counter_))});
  if (request.mode() == v1::AcquireRequest::PARTY) {
    t.Put(counter_, std::to_string(number));
  } else {
    PutCounter(runner_.context(), t, counter_, number);
  }
  const std::string value = KindOf(request.mode()) + request.owner();
  t.Put(KeyOf(number), value)->set_lease_id(request.lease_id());
  t.OnCommit([this, call, number, value](uint64_t version) {
    synced_ = number;
    counter_version_ = version;
    line_.Add(number, {version, value});
    call->response().mutable_acquire()->set_number(number);
    call->response().mutable_acquire()->set_version(version);
  });
  return absl::OkStatus();
}

void Lock::Acquire(const CallPtr& call) {
  if (uint64_t number = call->request().acquire().number(); number != 0)
    return Resume(call, number);
  auto recover = [this, call](Transaction& t) {
    auto counter = t.Get(counter_);
    auto number = counter.ok() ? ParseCounter(counter_, *counter) : counter.status();
    if (number.ok()) call->response().mutable_acquire()->set_number(*number);
    return number.status();
  };
  auto entered = [this, call](const Outcome& outcome) {
    if (!outcome.status.ok() || !outcome.applied) return call->Respond(outcome.status);
    const v1::AcquireResponse& response = call->response().acquire();
    // The other parties of a barrier delete its place when it has passed.
    if (call->request().acquire().mode() == v1::AcquireRequest::PARTY) {
      call->response().mutable_acquire()->set_acquired(true);
      call->response().mutable_acquire()->set_key(KeyOf(response.number()));
      call->response().mutable_acquire()->set_version(outcome.timestamp);
      return call->Respond();
    }
    response.version() != 0 ? Wait(call, response.number()) : Resume(call, response.number());
  };
  runner_.Serve(
      call, {.primary = counter_, .recover = recover},
      [this, call](Transaction& t) { return Enter(t, call.get()); }, AfterSync(entered));
}

void Lock::Resume(const CallPtr& call, uint64_t number) {
  auto find = [this, number](Transaction& t) {
    auto synced = Sync(t);
    auto place = synced.ok() ? t.Get(KeyOf(number), Validation::kNone) : synced.status();
    if (place.ok() && *place == nullptr) line_.NoteDeleted(number, /*remember=*/true);
    return place.status();
  };
  auto found = [this, call, number](const Outcome& outcome) {
    if (outcome.status.ok()) return Wait(call, number);
    // The caller is in the line, so an error that permits a new request would be wrong.
    const bool entered = call->request().acquire().number() == 0;
    call->Respond(entered ? OutcomeUnknownError(FromAbsl(outcome.status.message()))
                          : outcome.status);
  };
  runner_.Run(call->header().owner(), find, AfterSync(found));
}

void Lock::Describe(Call* call, uint64_t number) const {
  v1::AcquireResponse* response = call->response().mutable_acquire();
  const std::vector<uint64_t> blockers = line_.Blockers(call->request().acquire(), number);
  response->set_acquired(blockers.empty());
  response->set_number(number);
  response->set_key(KeyOf(number));
  response->set_version(line_.Find(number)->version);
  response->set_holder(blockers.empty() ? "" : line_.Find(blockers.front())->owner());
}

void Lock::Wait(const CallPtr& call, uint64_t number) {
  if (line_.Find(number) == nullptr) return call->Respond(PlaceDeletedError(KeyOf(number)));
  Describe(call.get(), number);
  if (call->response().acquire().acquired()) return call->Respond();
  Watch();
  if (call->wait_is_over()) return call->Respond();
  // An earlier attempt may still be waiting.
  if (CallPtr earlier = std::exchange(waiters_[number], call)) earlier->Respond();
  call->AtEndOfWait([this, number] { waiters_.extract(number).mapped()->Respond(); });
}

void Lock::GrantTurns() {
  while (!waiters_.empty()) {
    const auto [number, call] = *waiters_.begin();
    if (!line_.Blockers(call->request().acquire(), number).empty()) break;
    waiters_.erase(number);
    Grant(call, number);
  }
}

// The watch may have yet to report that the place itself was deleted.
void Lock::Grant(const CallPtr& call, uint64_t number) {
  call->AtEndOfWait(nullptr);
  auto confirm = [call, key = KeyOf(number)](Transaction& t) {
    auto place = t.Get(key);
    if (!place.ok()) return place.status();
    v1::AcquireResponse* response = call->response().mutable_acquire();
    if (*place == nullptr || (*place)->version() != response->version())
      return PlaceDeletedError(key);
    response->set_acquired(true);
    response->clear_holder();
    return absl::OkStatus();
  };
  runner_.Run(call->header().owner(), confirm, [call](const Outcome& outcome) {
    call->NoteTimestamp(outcome.timestamp);
    // After another error the caller is still in the line.
    call->Respond(absl::IsAborted(outcome.status) ? outcome.status : absl::OkStatus());
  });
}

void Lock::Release(const CallPtr& call) {
  const v1::ReleaseRequest& request = call->request().release();
  const std::string key = KeyOf(request.number());
  auto released = [call](Transaction&) {
    call->response().mutable_release()->set_released(true);
    return absl::OkStatus();
  };
  auto release = [this, &request, key, released](Transaction& t) {
    if (t.failed_tries() > 0) return absl::OkStatus();
    t.Require(key, request.version());
    DeleteLeased(runner_.context(), t, key, request.lease_id());
    t.OnCommit([self = shared_from_this(), number = request.number()](uint64_t) {
      self->OnDeleted(number);
      self->GrantTurns();
    });
    return released(t);
  };
  runner_.Serve(
      call, {.primary = key, .recover = released}, release,
      [self = shared_from_this(), call](const Outcome& outcome) { call->Respond(outcome.status); });
}

void Lock::OnDeleted(uint64_t number) {
  line_.NoteDeleted(number, /*remember=*/syncing_ > 0);
  if (auto waiter = waiters_.extract(number))
    waiter.mapped()->Respond(PlaceDeletedError(KeyOf(number)));
}

void Lock::GetLeader(const CallPtr& call) {
  auto read = [this, call](Transaction& t) {
    const std::string mark = recipes::QueueMarkOf(name_);
    auto is_queue = t.Get(mark, Validation::kNone);
    if (!is_queue.ok()) return is_queue.status();
    auto first = ReadEntries(t, {.prefix = places_, .limit = 1, .keys_only = false});
    if (!first.ok()) return first.status();
    v1::GetLeaderResponse* leader = call->response().mutable_get_leader();
    leader->Clear();
    if (first->empty() || !IsPlace(first->front(), *is_queue != nullptr)) return absl::OkStatus();
    leader->set_number(first->front().number);
    leader->set_owner(Line::Place{0, first->front().version->value()}.owner());
    return absl::OkStatus();
  };
  const uint64_t changes = changes_;
  auto done = [this, self = shared_from_this(), call, changes](const Outcome& outcome) {
    const uint64_t known = call->request().get_leader().other_than();
    if (!outcome.status.ok() || call->response().get_leader().number() != known ||
        call->wait_is_over())
      return call->Respond(outcome.status);
    if (changes != changes_) return GetLeader(call);
    Watch();
    observers_[++last_observer_] = call;
    call->AtEndOfWait([this, id = last_observer_] { observers_.extract(id).mapped()->Respond(); });
  };
  runner_.Run(call->header().owner(), read, done);
}

void Lock::Watch() {
  if (watch_ != nullptr) return;
  v1::WatchRequest request;
  request.mutable_range()->set_start(KeyOf(0));
  request.mutable_range()->set_end(KeyOf(recipes::kNumberMax) + '\0');
  watch_ = runner_.context().watch(std::move(request), std::bind_front(&Lock::OnWatch, this));
}

void Lock::OnWatch(const absl::StatusOr<v1::WatchResponse>& response) {
  if (!response.ok()) return EndWaits(response.status());
  // The watch has missed the deletions before its start.
  bool changed = !std::exchange(watching_, true);
  if (changed) Reload();
  for (const v1::WatchEvent& event : response->events()) {
    auto number = recipes::NumberIn(places_, event.key());
    if (!number) continue;
    // A place behind the first one does not concern the observers.
    changed = changed || reload_ || line_.first() == 0 || *number <= line_.first();
    const v1::Version& version = event.version();
    if (event.deleted()) OnDeleted(*number);
    if (!event.deleted() && IsPlace({*number, &version}, /*is_queue=*/false))
      line_.NoteWritten(*number, {version.version(), version.value()});
  }
  GrantTurns();
  if (changed) WakeObservers();
}

void Lock::WakeObservers() {
  ++changes_;
  for (const auto& [id, call] : std::exchange(observers_, {})) {
    call->AtEndOfWait(nullptr);
    GetLeader(call);
  }
}

void Lock::Reload() {
  auto reload = [this](Transaction& t) {
    // A transaction that is ahead in the line may have read before the watch began.
    if (absl::Status turn = t.Serialize(counter_); !turn.ok()) return turn;
    reload_ = true;
    return Sync(t).status();
  };
  runner_.Run(0, reload, AfterSync([this](const Outcome& outcome) {
                if (!outcome.status.ok() && !absl::IsFailedPrecondition(outcome.status))
                  return EndWaits(outcome.status);
                GrantTurns();
                WakeObservers();
              }));
}

void Lock::EndWaits(const absl::Status& error) {
  watch_.reset();
  watching_ = false;
  // The waiters are still in the line.
  for (const auto& [number, call] : std::exchange(waiters_, {})) call->Respond();
  for (const auto& [id, call] : std::exchange(observers_, {})) call->Respond(error);
}

bool Lock::IsPlace(const Entry& entry, bool is_queue) const {
  // A lease that was attached before cluster version 8 is not visible in its key.
  return entry.version->leased() ||
         (!is_queue && recipes::NameOfPlace(KeyOf(entry.number), entry.version->value()));
}

}  // namespace kvd::served
