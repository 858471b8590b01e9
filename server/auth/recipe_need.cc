#include "server/auth/recipe_need.h"

#include <initializer_list>

#include "proto/types/recipe_keys.h"

namespace kvd::acl {
namespace {

using RightList = std::initializer_list<Right>;
constexpr RightList kReading = {Right::kRead};
constexpr RightList kWriting = {Right::kWrite};
constexpr RightList kUpdating = {Right::kRead, Right::kWrite};

void AddDerived(RightList rights, Use::Shape shape, std::string start, std::string end,
                Need* need) {
  if (need->derived_keys == nullptr)
    need->derived_keys = std::make_shared<std::deque<std::string>>();
  const std::string& kept_start = need->derived_keys->emplace_back(std::move(start));
  const std::string& kept_end = need->derived_keys->emplace_back(std::move(end));
  for (Right right : rights) need->uses.push_back({right, shape, kept_start, kept_end});
}

void AddDerivedKey(RightList rights, std::string key, Need* need) {
  AddDerived(rights, Use::Shape::kKey, std::move(key), "", need);
}

void AddNumbered(RightList rights, const std::string& prefix, Need* need) {
  AddDerived(rights, Use::Shape::kRange, recipes::NumberedKey(prefix, 0),
             recipes::NumberedKey(prefix, recipes::kNumberMax) + '\0', need);
}

void AddQueueEnd(const std::string& queue, Need* need) {
  AddDerivedKey(kUpdating, recipes::CounterOf(queue), need);
  AddNumbered(kWriting, queue + '/', need);
}

void AddItemsAndClaims(RightList rights, const std::string& queue, Need* need) {
  AddNumbered(rights, queue + '/', need);
  AddNumbered(rights, queue + '!', need);
}

std::string PrefixOfCollection(const std::string& name) {
  return name.ends_with('/') ? name : name + '/';
}

void AddCollection(RightList rights, const std::string& name, Need* need) {
  AddDerived(rights, Use::Shape::kPrefix, PrefixOfCollection(name), "", need);
}

}  // namespace

void Add(const v1::AcquireRequest& request, Need* need) {
  AddDerivedKey(kUpdating, recipes::CounterOf(request.name()), need);
  AddNumbered(kUpdating, request.name() + '/', need);
  if (request.lease_id() != 0) need->leases.push_back(request.lease_id());
}

void Add(const v1::ReleaseRequest& request, Need* need) {
  AddNumbered(kUpdating, request.name() + '/', need);
}

void Add(const v1::GetLeaderRequest& request, Need* need) {
  AddNumbered(kReading, request.name() + '/', need);
}

void Add(const v1::PushRequest& request, Need* need) {
  if (request.delay_ms() != 0) return AddNumbered(kUpdating, request.name() + "/@", need);
  AddQueueEnd(request.name(), need);
}

void Add(const v1::TakeRequest& request, Need* need) {
  AddItemsAndClaims(kUpdating, request.name(), need);
  if (!request.uncounted()) AddNumbered(kUpdating, request.name() + "/@", need);
  if (request.lease_id() != 0) need->leases.push_back(request.lease_id());
}

void Add(const v1::FinishRequest& request, Need* need) {
  AddItemsAndClaims(kUpdating, request.name(), need);
  if (request.retry().delay_ms() != 0) AddNumbered(kUpdating, request.name() + "/@", need);
}

void Add(const v1::CancelItemRequest& request, Need* need) {
  AddItemsAndClaims(kUpdating, request.name(), need);
  AddNumbered(kUpdating, request.name() + "/@", need);
}

void Add(const v1::GetQueueRequest& request, Need* need) {
  AddItemsAndClaims(kReading, request.name(), need);
  AddNumbered(kReading, request.name() + "/@", need);
}

void Add(const v1::WriteRecordRequest& request, Need* need) {
  const std::string prefix = PrefixOfCollection(request.name());
  AddDerivedKey(kReading, prefix + ".collection", need);
  AddDerivedKey(kUpdating, prefix + "r/" + request.id(), need);
  AddDerived(kUpdating, Use::Shape::kPrefix, prefix + "i/", "", need);
}

void Add(const v1::FindRecordsRequest& request, Need* need) {
  const std::string prefix = PrefixOfCollection(request.name());
  AddDerived(kReading, Use::Shape::kPrefix, prefix + "r/", "", need);
  if (request.index().empty()) return;
  AddDerivedKey(kReading, prefix + ".collection", need);
  AddDerived(kReading, Use::Shape::kPrefix, prefix + "i/", "", need);
}

void Add(const v1::GetCollectionRequest& request, Need* need) {
  AddDerivedKey(kReading, PrefixOfCollection(request.name()) + ".collection", need);
}

// A program may declare the indexes of a collection that it only reads.
void Add(const v1::ChangeIndexRequest& request, Need* need) {
  AddDerivedKey(kReading, PrefixOfCollection(request.name()) + ".collection", need);
}

void Add(const v1::VerifyCollectionRequest& request, Need* need) {
  need->changes = request.repair();
  AddCollection(request.repair() ? kUpdating : kReading, request.name(), need);
}

void Add(const v1::ClearCollectionRequest& request, Need* need) {
  AddCollection(kUpdating, request.name(), need);
}

Need DeadLetterNeed(const std::string& queue, const v1::RetryOptions& retry) {
  Need need{.level = Level::kUser};
  AddQueueEnd(recipes::DeadLetterOf(queue, retry.dead_letter()), &need);
  return need;
}

Need IndexChangeNeed(const std::string& collection) {
  Need need{.level = Level::kUser};
  AddCollection(kUpdating, collection, &need);
  return need;
}

}  // namespace kvd::acl
