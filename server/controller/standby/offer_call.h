// The calls between the controllers of two clusters. Lives on the store's loop.
#pragma once

#include <functional>

#include "server/controller/standby/standby_context.h"

namespace kvd::node {

using OfferDone = std::function<void(absl::StatusOr<internal::v1::StandbyOffer>)>;

// Asks the store at the first address. Calls back in a later task of the loop.
void RequestOffer(const StandbyContext& context, const internal::v1::PrimaryAddress& primary,
                  internal::v1::OfferRequest request, OfferDone done);
// Keeps only the address with this index, modulo their number.
internal::v1::PrimaryAddress WithOneAddress(const internal::v1::PrimaryAddress& primary,
                                            size_t index);
// Adds the addresses that this cluster's stores advertise.
void AddOwnAddresses(const StandbyContext& context,
                     google::protobuf::RepeatedPtrField<std::string>* addresses);
// Sets the role, and the clusters that this one follows or is replaced by.
void DescribeRole(const StandbyRecord& record, internal::v1::StandbyOffer* offer);

}  // namespace kvd::node
