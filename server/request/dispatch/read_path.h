// A read on a local replica: prepares it, performs it and confirms it, as docs/internals/reads.md
// describes.
#pragma once

#include <memory>

#include "server/request/dispatch/request_forwarding.h"

namespace kvd::service {

class ReadPath {
 public:
  ReadPath(const DispatchContext* context, RequestRouting* routing, RequestWaiting* waiting,
           RequestForwarding* forwarding)
      : context_(*context), routing_(*routing), waiting_(*waiting), forwarding_(*forwarding) {}

  // Responds to a get without any wait, if the group may serve it now and its data is in memory.
  // Otherwise returns false, and `pieces` names the missing parts of files, if they are the cause.
  bool AnswerAtOnce(const RequestItem& item, ResponseItem* out, std::shared_ptr<Pieces>* pieces);
  // The same, from the group of `route`.
  bool AnswerFrom(const Route& route, const RequestItem& item, ResponseItem* out,
                  std::shared_ptr<Pieces>* pieces);
  // Requires: the route has a replica on this loop.
  void ExecuteRead(const RequestPtr& request, const Route& route, bool read_index);

 private:
  bool FollowerMayServe(const Request& request, const Route& route) const;
  void ReadInTurn(const RequestPtr& request, GroupId group, const shard::ReadSpec& spec,
                  const shard::ReadPoint& point);
  void Read(const RequestPtr& request, const Route& route,
            const absl::StatusOr<shard::ReadPoint>& point);

  const DispatchContext& context_;
  RequestRouting& routing_;
  RequestWaiting& waiting_;
  RequestForwarding& forwarding_;
};

}  // namespace kvd::service
