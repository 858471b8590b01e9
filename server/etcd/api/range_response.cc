// Sends the response of KV.Range. A large one is serialized in several turns of its owner.
#include "proto/foundation/base/budget.h"
#include "server/etcd/api/services.h"

namespace kvd::etcd {
namespace {

// The end of the part that begins at the row `first`.
int EndOfPart(const pb::RangeResponse& response, int first) {
  constexpr size_t kRowOverheadBytes = 128;
  const auto part_bytes = Budget<size_t>(512 << 10, 1 << 10);
  int end = first;
  for (size_t bytes = 0; end < response.kvs_size() && bytes < part_bytes; ++end)
    bytes += kRowOverheadBytes + response.kvs(end).key().size() + response.kvs(end).value().size();
  return end;
}

// Frees the rows that it has serialized, so that the next part can reuse their memory.
void SendRangeParts(const std::shared_ptr<pb::RangeResponse>& response, int first,
                    const ExchangePtr& exchange) {
  if (exchange->ended()) return;
  const int end = EndOfPart(*response, first);
  pb::RangeResponse part;
  for (int i = first; i < end; ++i) part.add_kvs()->Swap(response->mutable_kvs(i));
  exchange->SendPart(part);
  if (end == response->kvs_size()) {
    response->clear_kvs();
    return exchange->Answer(response.get(), response->header().revision());
  }
  const admission::TicketPtr& ticket = exchange->ticket();
  ticket->Continue([response, end, exchange, ticket] { SendRangeParts(response, end, exchange); });
}

}  // namespace

void AnswerRange(pb::RangeResponse* response, const ExchangePtr& exchange) {
  if (!exchange->TakesParts() || EndOfPart(*response, 0) == response->kvs_size())
    return exchange->Answer(response, response->header().revision());
  auto kept = std::make_shared<pb::RangeResponse>();
  kept->Swap(response);
  SendRangeParts(kept, 0, exchange);
}

}  // namespace kvd::etcd
