#include "server/console/kv/key_write.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "server/console/kv/responses.h"
#include "server/console/kv/url.h"

namespace kvd::console {
namespace {

enum class WriteKind { kPut, kOrderedPut, kDelete, kChangeTtl };

struct WriteOutcome {
  bool applied = false;
  bool existed = false;
  std::string created_key;
};

WriteOutcome WriteOutcomeOf(const v1::WriteResponse& response) {
  return {response.applied(), response.existed(), ""};
}

WriteOutcome WriteOutcomeOf(const v1::BatchResponse& response) {
  if (response.items().empty()) return {};
  return {response.conditions_held(), response.items(0).existed(), response.items(0).key()};
}

void ExpectVersion(uint64_t version, v1::Condition* condition) {
  version == 0 ? condition->set_absent(true) : condition->set_version_equals(version);
}

// Sets a test that implies the preconditions. It is equivalent to them in the usual cases.
void SetFirstTest(const Preconditions& conditions, v1::Condition* condition) {
  constexpr uint64_t kVersionOfNoKey = 1;
  if (!conditions.match) return condition->set_absent(true);
  if (conditions.match->any && !conditions.none_match) return condition->set_absent(false);
  for (uint64_t version : conditions.match->versions) {
    if (conditions.Hold(version)) return ExpectVersion(version, condition);
  }
  ExpectVersion(kVersionOfNoKey, condition);
}

// The protocol cannot express "one of" or "none of". If a write fails at a version that satisfies
// the preconditions, it is therefore repeated for exactly that version.
template <class Request, class Response>
class KeyWrite final : public KvExchange {
 public:
  KeyWrite(const char* route, WriteKind kind, std::string key, Request request,
           Preconditions conditions)
      : route_(route),
        kind_(kind),
        key_(std::move(key)),
        conditions_(std::move(conditions)),
        request_(std::move(request)) {
    if (conditions_.empty()) return;
    request_.add_conditions()->set_key(key_);
    SetFirstTest(conditions_, request_.mutable_conditions(0));
  }

  KvCall Begin() override { return {route_, &request_, &response_}; }

  KvStep OnSuccess() override {
    const WriteOutcome outcome = WriteOutcomeOf(response_);
    if (!outcome.applied) return OnFailedTest(response_.current_version());
    if (NeedsKey() && !outcome.existed) return KeyNotFound(key_);
    const bool created = !conditions_.empty() && request_.conditions(0).absent();
    service::HttpResponse response{.code = created ? 201 : 204};
    if (kind_ == WriteKind::kOrderedPut) {
      response = JsonObjectResponse(absl::StrCat(JsonBytesMember("key", outcome.created_key), ",",
                                                 JsonVersionMember(response_.version())));
      response.code = 201;
      response.fields.emplace_back("Location", PathOfKey(outcome.created_key));
    }
    if (kind_ != WriteKind::kDelete && response_.version() != 0)
      response.fields.emplace_back("ETag", EntityTagOf(response_.version()));
    return response;
  }

 private:
  bool NeedsKey() const { return kind_ == WriteKind::kDelete || kind_ == WriteKind::kChangeTtl; }

  KvStep OnFailedTest(uint64_t version) {
    constexpr int kAttemptsMax = 16;
    if (conditions_.empty()) return KvFailure{absl::InternalError("the write has no result")};
    // An error of the unconditional request takes precedence (RFC 9110, 13.2.1).
    if (version == 0 && NeedsKey()) return KeyNotFound(key_);
    if (!conditions_.Hold(version)) return PreconditionFailure(conditions_, version);
    if (++attempts_ == kAttemptsMax)
      return KvFailure{ConflictError(key_, "the key changed during every attempt to write it")};
    ExpectVersion(version, request_.mutable_conditions(0));
    return Begin();
  }

  const char* const route_;
  const WriteKind kind_;
  const std::string key_;
  const Preconditions conditions_;
  Request request_;
  Response response_;
  int attempts_ = 0;
};

}  // namespace

KvExchangePtr MakeKeyWrite(v1::PutRequest put, Preconditions conditions) {
  std::string key = put.key();
  return std::make_unique<KeyWrite<v1::PutRequest, v1::WriteResponse>>(
      "Kv/Put", WriteKind::kPut, key, std::move(put), std::move(conditions));
}

KvExchangePtr MakeKeyWrite(v1::DeleteRequest deletion, Preconditions conditions) {
  std::string key = deletion.key();
  return std::make_unique<KeyWrite<v1::DeleteRequest, v1::WriteResponse>>(
      "Kv/Delete", WriteKind::kDelete, key, std::move(deletion), std::move(conditions));
}

KvExchangePtr MakeKeyWrite(v1::BatchOperation operation, Preconditions conditions) {
  WriteKind kind = operation.has_ordered_put() ? WriteKind::kOrderedPut : WriteKind::kPut;
  if (operation.has_change_ttl()) kind = WriteKind::kChangeTtl;
  std::string key = operation.key();
  v1::BatchRequest batch;
  *batch.add_operations() = std::move(operation);
  return std::make_unique<KeyWrite<v1::BatchRequest, v1::BatchResponse>>(
      "Kv/Batch", kind, key, std::move(batch), std::move(conditions));
}

}  // namespace kvd::console
