#include "server/controller/standby/offer_call.h"

#include <algorithm>

#include "server/cluster/standby/primary_call.h"
#include "server/cluster/standby/role_message.h"

namespace kvd::node {

void RequestOffer(const StandbyContext& context, const internal::v1::PrimaryAddress& primary,
                  internal::v1::OfferRequest request, OfferDone done) {
  internal::v1::StandbyRequest wrapped;
  request.set_cluster_id(context.cluster_id.value());
  request.set_nonce(context.cluster->identity().birth);
  *wrapped.mutable_offer() = std::move(request);
  SenderTo(context.caller, primary, std::chrono::seconds(3))(
      WrapStandby(wrapped), Posted(context.loop, [done = std::move(done)](const auto& response) {
        auto parsed = UnwrapStandby(response);
        parsed.ok() ? done(parsed->offer()) : done(parsed.status());
      }));
}

internal::v1::PrimaryAddress WithOneAddress(const internal::v1::PrimaryAddress& primary,
                                            size_t index) {
  internal::v1::PrimaryAddress one = primary;
  one.clear_addresses();
  if (const auto count = static_cast<size_t>(primary.addresses_size()); count != 0)
    one.add_addresses(primary.addresses(static_cast<int>(index % count)));
  return one;
}

void AddOwnAddresses(const StandbyContext& context,
                     google::protobuf::RepeatedPtrField<std::string>* addresses) {
  constexpr int kAddressesMax = 16;
  for (const auto& [id, store] : context.cluster->stores()) {
    if (store.state != shardctrler::StoreState::kGone && addresses->size() < kAddressesMax)
      *addresses->Add() = store.address;
  }
}

void DescribeRole(const StandbyRecord& record, internal::v1::StandbyOffer* offer) {
  *offer->mutable_role() = RoleMessageOf(record);
  if (record.has_successor()) *offer->mutable_superior() = record.successor().peer();
  if (!record.has_source() && !record.has_intent()) return;
  const auto& source = record.has_intent() ? record.intent().source() : record.source();
  if (record.has_source()) *offer->mutable_superior() = AllAddressesOf(record.source());
  offer->add_upstream(source.primary().nonce());
  for (uint64_t nonce : source.upstream()) {
    if (std::ranges::count(offer->upstream(), nonce) == 0) offer->add_upstream(nonce);
  }
}

}  // namespace kvd::node
