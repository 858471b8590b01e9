// Sends the requests for locks, queues and collections, alone or as a part of a transaction.
#pragma once

#include <chrono>
#include <functional>
#include <string_view>
#include <utility>

#include "client/lib/kv/client_impl.h"

namespace kvd::client {

// INVALID_ARGUMENT unless the text is UTF-8. A store cannot parse a message with other bytes in a
// `string` field, so all requests of that message would fail.
absl::Status CheckUtf8(std::string_view what, std::string_view text);

// `Method` is a row of proto/items/kv_operations.h, such as kv::Push.
template <class Method>
absl::StatusOr<typename Method::Response> CallRecipe(Client* client,
                                                     typename Method::Request request) {
  auto impl = ClientImpl::Of(client);
  if (!impl.ok()) return impl.status();
  RequestItem item;
  *Method::MutableRequestOf(&item) = std::move(request);
  const char* name = kKvOperations[item.request_case()].name;
  auto response = (*impl)->CallRecipe(name, std::move(item));
  if (!response.ok()) return response.status();
  return std::move(*Method::MutableResponseOf(&*response));
}

// Repeats the reads of a plan in the transaction, until `request_plan` returns one that agrees with
// them. Then adds its writes, or returns its error. `request_plan` receives the known results.
absl::Status FollowPlan(
    Transaction& transaction,
    const std::function<absl::StatusOr<v1::TransactionPlan>(v1::TransactionPlan)>& request_plan);

// As CallRecipe, within the transaction if that is not null.
template <class Method>
absl::StatusOr<typename Method::Response> CallRecipeIn(Client* client, Transaction* transaction,
                                                       typename Method::Request request) {
  if (transaction == nullptr) return CallRecipe<Method>(client, std::move(request));
  absl::StatusOr<typename Method::Response> response;
  auto request_plan = [&](v1::TransactionPlan known) -> absl::StatusOr<v1::TransactionPlan> {
    *request.mutable_plan() = std::move(known);
    response = CallRecipe<Method>(client, request);
    if (!response.ok()) return response.status();
    return std::move(*response->mutable_plan());
  };
  if (absl::Status status = FollowPlan(*transaction, request_plan); !status.ok()) return status;
  return response;
}

// Divides a caller's wait among requests.
class RecipeWait {
 public:
  explicit RecipeWait(std::chrono::milliseconds wait);

  // The options of the next request.
  v1::WaitOptions Next();
  // Whether the time has passed, and the last request has not announced a further one.
  bool over() const { return !continues_ && std::chrono::steady_clock::now() >= until_; }

 private:
  const std::chrono::steady_clock::time_point until_;
  bool continues_ = true;
};

}  // namespace kvd::client
