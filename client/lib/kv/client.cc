#include "kvd/client.h"

#include <thread>

#include "absl/strings/str_cat.h"
#include "client/lib/connection/cluster_survey.h"
#include "client/lib/connection/waiter.h"
#include "client/lib/kv/check_options.h"
#include "client/lib/kv/client_impl.h"
#include "client/lib/kv/convert.h"
#include "client/lib/kv/range_deletion.h"
#include "client/lib/kv/scanner.h"
#include "client/lib/kv/security.h"
#include "client/lib/kv/split_batch.h"
#include "proto/types/error.h"

namespace kvd {

Condition Condition::ValueEquals(std::string key, std::string value) {
  return {std::move(key), Test::kValueEquals, std::move(value), 0};
}
Condition Condition::VersionEquals(std::string key, uint64_t version) {
  return {std::move(key), Test::kVersionEquals, "", version};
}
Condition Condition::Absent(std::string key) { return {std::move(key), Test::kAbsent, "", 0}; }
Condition Condition::Present(std::string key) { return {std::move(key), Test::kPresent, "", 0}; }

Condition Condition::Unchanged(std::string start, std::string end, uint64_t since) {
  return {start.empty() ? std::string(1, '\0') : std::move(start), Test::kUnchanged, std::move(end),
          since};
}

Operation Operation::Put(std::string key, std::string value) {
  return {Type::kPut, std::move(key), std::move(value), 0};
}
Operation Operation::Append(std::string key, std::string suffix) {
  return {Type::kAppend, std::move(key), std::move(suffix), 0};
}
Operation Operation::Delete(std::string key) { return {Type::kDelete, std::move(key), "", 0}; }
Operation Operation::Increment(std::string key, int64_t delta) {
  return {Type::kIncrement, std::move(key), "", delta};
}
Operation Operation::IncrementWithTtl(std::string key, int64_t delta,
                                      std::chrono::milliseconds ttl) {
  if (!client::IsFinite(ttl)) return Increment(std::move(key), delta);
  return {Type::kIncrementWithTtl, std::move(key), std::to_string(ttl.count()), delta};
}
Operation Operation::SetTtl(std::string key, std::chrono::milliseconds ttl) {
  return {Type::kSetTtl, std::move(key), "", ttl.count()};
}
Operation Operation::ExtendTtl(std::string key, std::chrono::milliseconds extension) {
  return {Type::kExtendTtl, std::move(key), "", extension.count()};
}
Operation Operation::RemoveTtl(std::string key) {
  return {Type::kRemoveTtl, std::move(key), "", 0};
}
Operation Operation::PutOrdered(std::string prefix, std::string value,
                                std::chrono::milliseconds ttl) {
  return {Type::kPutOrdered, std::move(prefix), std::move(value),
          client::IsFinite(ttl) ? ttl.count() : 0};
}

bool IsOutcomeUnknown(const absl::Status& status) {
  return ReasonOf(status) == ErrorReason::kOutcomeUnknown;
}

absl::StatusOr<std::unique_ptr<Client>> Client::Connect(const ClientOptions& options) {
  auto credentials = Credentials::FromEnvironment();
  if (!credentials.ok()) return credentials.status();
  return ConnectAs(*credentials, options);
}

absl::StatusOr<std::unique_ptr<Client>> Client::ConnectAs(const Credentials& credentials,
                                                          const ClientOptions& options) {
  auto security = client::PrepareToConnect(credentials, options.addresses);
  if (!security.ok()) return security.status();
  return std::make_unique<client::ClientImpl>(
      options, *security, client::NewChoice(options.addresses, options.cluster_id, *security));
}

namespace client {
namespace {

// About what a call takes beside its keys and values.
constexpr size_t kCallBytes = 1 << 10;

SessionOptions SessionOptionsOf(const ClientOptions& options, SharedChoice choice) {
  SessionOptions session;
  session.choice = std::move(choice);
  session.addresses = options.addresses;
  session.cluster = ClusterId(options.cluster_id);
  return session;
}

}  // namespace

ClientImpl::ClientImpl(const ClientOptions& options, const Security& security, SharedChoice choice)
    : options_(options),
      security_(security),
      thread_(SessionThread::Start(SessionOptionsOf(options, std::move(choice)), security)) {}

ClientImpl::~ClientImpl() {
  // The parent's thread cannot be stopped from here.
  // NOLINTNEXTLINE(bugprone-unhandled-exception-at-new)
  if (thread_->process().forked()) new std::shared_ptr<WatchThread>(std::move(watches_));
  if (leases_ != nullptr && thread_->process().forked()) {
    // Its thread is the parent's, and may have held what it has.
    // NOLINTNEXTLINE(bugprone-unhandled-exception-at-new)
    new std::shared_ptr<LeaseKeeping>(std::move(leases_));
    return;
  }
  AwaitRevoked();
  // Its thread may wait for an answer, which comes when the calls end.
  if (leases_ != nullptr) leases_->Stop();
  if (lease_thread_ != nullptr) lease_thread_->End();
  thread_->End();
  if (leases_ != nullptr) leases_->Join();
}

absl::StatusOr<std::chrono::milliseconds> ClientImpl::Begin(const Method& method, size_t bytes) {
  absl::Status status = thread_->process().Check();
  status.Update(method.valid);
  if (!status.ok()) return status;
  auto time = TimeFor(method.deadline, options_);
  if (!time.ok()) return time;
  if (unanswered_bytes_.fetch_add(bytes) + bytes <= kUnansweredBytesMax) return time;
  unanswered_bytes_ -= bytes;
  return absl::ResourceExhaustedError(
      absl::StrCat("not sent: this client's pending calls would exceed ", kUnansweredBytesMax,
                   " bytes; wait for some to complete"));
}

template <class Callback>
void ClientImpl::Refuse(const absl::Status& why, Callback done) {
  auto tell = [why, done = std::move(done)] { done(why); };
  if (thread_->process().forked()) {
    std::thread(std::move(tell)).detach();
  } else {
    thread_->Post(std::move(tell));
  }
}

void ClientImpl::Submit(const Method& method, RequestItem item, Session::Callback done) {
  size_t bytes = item.ByteSizeLong() + kCallBytes;
  auto time = Begin(method, bytes);
  if (!time.ok()) return Refuse(time.status(), std::move(done));
  thread_->Post(
      [this, item = std::move(item), time = *time, bytes, done = std::move(done)]() mutable {
        MonotonicTime until = thread_->loop()->Now() + time;
        thread_->session()->Submit(std::move(item), until,
                                   [this, bytes, done = std::move(done)](auto answer) {
                                     Answered(bytes);
                                     done(std::move(answer));
                                   });
      });
}

absl::StatusOr<ResponseItem> ClientImpl::Call(const Method& method, RequestItem item) {
  absl::Status may = thread_->CheckMayWait(method.name);
  if (!may.ok()) return may;
  Waiter<absl::StatusOr<ResponseItem>> waiter;
  Submit(method, std::move(item), [&](auto answer) { waiter.Set(std::move(answer)); });
  return waiter.Wait();
}

absl::StatusOr<std::optional<Value>> ClientImpl::Get(std::string_view key,
                                                     const ReadOptions& options) {
  return GetAnswer(key, Call({"Get", CheckRead(options), options.deadline}, GetItem(key, options)));
}

absl::StatusOr<std::vector<std::optional<Value>>> ClientImpl::MultiGet(
    const std::vector<std::string>& keys, const ReadOptions& options) {
  return MultiGetAnswer(
      keys, Call({"MultiGet", CheckRead(options), options.deadline}, MultiGetItem(keys, options)));
}

absl::StatusOr<WriteResult> ClientImpl::Put(std::string_view key, std::string_view value,
                                            const WriteOptions& options) {
  return WriteAnswer(
      Call({"Put", CheckTtl(options), options.deadline}, PutItem(key, value, options)));
}

absl::StatusOr<WriteResult> ClientImpl::Append(std::string_view key, std::string_view suffix,
                                               const WriteOptions& options) {
  return WriteAnswer(Call({"Append", CheckNoTtl(options, "Append"), options.deadline},
                          AppendItem(key, suffix, options)));
}

absl::StatusOr<WriteResult> ClientImpl::Delete(std::string_view key, const WriteOptions& options) {
  // A ttl does no harm: nothing is left that would have to expire.
  return WriteAnswer(
      Call({"Delete", absl::OkStatus(), options.deadline}, DeleteItem(key, options)));
}

absl::StatusOr<WriteResult> ClientImpl::Increment(std::string_view key, int64_t delta,
                                                  const WriteOptions& options) {
  return WriteAnswer(
      Call({"Increment", CheckTtl(options), options.deadline}, IncrementItem(key, delta, options)));
}

absl::StatusOr<BatchResult> ClientImpl::Batch(const std::vector<Operation>& operations,
                                              const WriteOptions& options,
                                              const std::vector<Operation>& otherwise) {
  return BatchOrdered(operations, options, otherwise);
}

absl::StatusOr<OrderedPutResult> ClientImpl::PutOrdered(std::string_view prefix,
                                                        std::string_view value,
                                                        const WriteOptions& options) {
  Operation put = Operation::PutOrdered(std::string(prefix), std::string(value), options.ttl);
  auto response = Call({"PutOrdered", CheckTtl(options), options.deadline},
                       BatchItem({std::move(put)}, options, {}));
  auto result = WriteAnswer(response);
  if (!result.ok()) return result.status();
  std::vector<std::string> keys = OrderedKeysOf(response->batch());
  return OrderedPutResult{*result, keys.empty() ? "" : keys[0]};
}

absl::StatusOr<OrderedBatchResult> ClientImpl::BatchOrdered(
    const std::vector<Operation>& operations, const WriteOptions& options,
    const std::vector<Operation>& otherwise) {
  absl::Status may = thread_->CheckMayWait("Batch");
  if (!may.ok()) return may;
  Waiter<absl::StatusOr<OrderedBatchResult>> waiter;
  SubmitBatch(operations, options, otherwise, [&](auto result) { waiter.Set(std::move(result)); });
  return waiter.Wait();
}

absl::StatusOr<DeleteRangeResult> ClientImpl::DeleteRange(std::string_view start,
                                                          std::string_view end) {
  absl::Status may = thread_->CheckMayWait("DeleteRange");
  if (!may.ok()) return may;
  auto time = TimeFor(std::nullopt, options_);
  if (!time.ok()) return time.status();
  if (!end.empty() && start == end) return DeleteRangeResult();
  Waiter<absl::StatusOr<DeleteRangeResult>> waiter;
  thread_->Post([&] {
    std::make_shared<RangeDeletion>(thread_->loop(), thread_->session(), *time, std::string(start),
                                    std::string(end),
                                    [&](auto result) { waiter.Set(std::move(result)); })
        ->Start();
  });
  return waiter.Wait();
}

void ClientImpl::AsyncGet(std::string_view key, const ReadOptions& options, GetCallback done) {
  Submit({"AsyncGet", CheckRead(options), options.deadline}, GetItem(key, options),
         [key = std::string(key), done = std::move(done)](auto answer) {
           done(GetAnswer(key, std::move(answer)));
         });
}

void ClientImpl::AsyncMultiGet(const std::vector<std::string>& keys, const ReadOptions& options,
                               MultiGetCallback done) {
  Submit({"AsyncMultiGet", CheckRead(options), options.deadline}, MultiGetItem(keys, options),
         [keys, done = std::move(done)](auto answer) {
           done(MultiGetAnswer(keys, std::move(answer)));
         });
}

void ClientImpl::AsyncPut(std::string_view key, std::string_view value, const WriteOptions& options,
                          WriteCallback done) {
  Submit({"AsyncPut", CheckTtl(options), options.deadline}, PutItem(key, value, options),
         [done = std::move(done)](auto answer) { done(WriteAnswer(answer)); });
}

void ClientImpl::AsyncAppend(std::string_view key, std::string_view suffix,
                             const WriteOptions& options, WriteCallback done) {
  Submit({"AsyncAppend", CheckNoTtl(options, "AsyncAppend"), options.deadline},
         AppendItem(key, suffix, options),
         [done = std::move(done)](auto answer) { done(WriteAnswer(answer)); });
}

void ClientImpl::AsyncDelete(std::string_view key, const WriteOptions& options,
                             WriteCallback done) {
  Submit({"AsyncDelete", absl::OkStatus(), options.deadline}, DeleteItem(key, options),
         [done = std::move(done)](auto answer) { done(WriteAnswer(answer)); });
}

void ClientImpl::AsyncIncrement(std::string_view key, int64_t delta, const WriteOptions& options,
                                WriteCallback done) {
  Submit({"AsyncIncrement", CheckTtl(options), options.deadline},
         IncrementItem(key, delta, options),
         [done = std::move(done)](auto answer) { done(WriteAnswer(answer)); });
}

void ClientImpl::AsyncBatch(const std::vector<Operation>& operations, const WriteOptions& options,
                            const std::vector<Operation>& otherwise, BatchCallback done) {
  SubmitBatch(operations, options, otherwise, std::move(done));
}

void ClientImpl::SubmitBatch(const std::vector<Operation>& operations, const WriteOptions& options,
                             const std::vector<Operation>& otherwise,
                             std::function<void(absl::StatusOr<OrderedBatchResult>)> done) {
  Method method{"Batch", CheckNoTtl(options, "Batch"), options.deadline};
  for (const auto* branch : {&operations, &otherwise}) {
    for (const Operation& operation : *branch) method.valid.Update(CheckTtlOf(operation));
  }
  if (options.atomic) {
    Submit(method, BatchItem(operations, options, otherwise),
           [done = std::move(done)](auto answer) { done(BatchAnswer(answer)); });
    return;
  }
  if (!options.conditions.empty() || !otherwise.empty()) {
    method.valid.Update(
        absl::InvalidArgumentError("a non-atomic batch cannot have conditions or `otherwise`"));
  }
  size_t bytes = 0;
  for (const Operation& o : operations) bytes += o.key.size() + o.value.size() + kCallBytes;
  auto time = Begin(method, bytes);
  if (!time.ok()) return Refuse(time.status(), std::move(done));
  thread_->Post(
      [this, operations = operations, time = *time, bytes, done = std::move(done)]() mutable {
        auto answered = [this, bytes, done = std::move(done)](auto result) {
          Answered(bytes);
          done(std::move(result));
        };
        std::make_shared<SplitBatch>(thread_->loop(), thread_->session(), time,
                                     std::move(operations), std::move(answered))
            ->Start();
      });
}

std::unique_ptr<Scanner> ClientImpl::Scan(const ScanOptions& options) {
  return OpenScanner(thread_, options_, options,
                     discarded_at_ != 0 && options.read.timestamp == discarded_at_);
}

}  // namespace client
}  // namespace kvd
