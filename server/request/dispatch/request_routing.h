// Finds the group of a request, and describes its route in responses and refusals.
#pragma once

#include <string_view>

#include "server/request/dispatch/dispatch_context.h"
#include "server/request/protocol/refusal_streaks.h"

namespace kvd::service {

class RequestRouting {
 public:
  explicit RequestRouting(const DispatchContext* context) : context_(*context) {}

  Route RouteOf(const Request& request);
  // A request that was forwarded to a local group stays with that group. The local map may not know
  // yet that the group has the keys, and two stores would then send the request to each other.
  Route RouteMeant(GroupId meant, std::string_view key, bool reverse);
  // Adds the present owner of the key to a group's refusal.
  absl::Status WithNewOwner(const absl::Status& refusal, const Request& request,
                            const Route& route);

  void FillHeader(v1::ResponseHeader* header, const Route& route, Timestamp token) const;
  // Completes the response with its ID and header, and sends it.
  void Respond(const RequestPtr& request, const Route& route, Timestamp token,
               ResponseItem response) const;
  void Refuse(const RequestItem& item, const Route& route, const absl::Status& status,
              const ItemCallback& done);
  void Refuse(const RequestPtr& request, const Route& route, const absl::Status& status) {
    Refuse(request->item, route, status, request->done);
  }

  const RefusalStreaks& refusals() const { return refusals_; }

 private:
  const DispatchContext& context_;
  RefusalStreaks refusals_;
};

}  // namespace kvd::service
