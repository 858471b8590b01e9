// The way from a store to another one for what controller, groups and stores say to each other.
#pragma once

#include <functional>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/status/statusor.h"
#include "kvd/internal/v1/store.pb.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::node {

namespace wire = internal::v1;

using StoreDone = std::function<void(absl::StatusOr<wire::StoreResponse>)>;

// Returns the callback of an operation that yields a Status or a StatusOr. It passes an error to
// `done`, and otherwise the response that `fill` has written. `fill` takes a pointer to the
// response, followed by the operation's value if there is one.
template <class Fill>
auto Responder(StoreDone done, Fill fill) {
  return [done = std::move(done), fill = std::move(fill)](auto result) {
    wire::StoreResponse response;
    if constexpr (std::is_invocable_v<Fill, wire::StoreResponse*>) {
      if (!result.ok()) return done(result);
      std::invoke(fill, &response);
    } else {
      if (!result.ok()) return done(result.status());
      std::invoke(fill, &response, *std::move(result));
    }
    done(std::move(response));
  };
}

class StoreCaller {
 public:
  virtual ~StoreCaller() = default;
  // Calls back once, on the loop, unless the caller is gone by then. `timeout` bounds the
  // store's silence: it restarts during a large transfer.
  virtual void Call(const std::string& address, wire::StoreRequest request, Duration timeout,
                    StoreDone done) = 0;
};

}  // namespace kvd::node
