#include "server/recipes/collection/bypassed_collections.h"

#include <map>

namespace kvd::served {
namespace {

using Conditions = google::protobuf::RepeatedPtrField<v1::Condition>;
using Operations = google::protobuf::RepeatedPtrField<v1::BatchOperation>;
using ByPrefix = std::map<std::string_view, BypassedCollection>;

void AddBranch(const Operations& operations, bool BypassedCollection::*branch, ByPrefix* found) {
  std::vector<BypassedCollection*> deleted;
  for (const v1::BatchOperation& operation : operations) {
    const std::string_view prefix = collections::PrefixOfKey(operation.key());
    if (prefix.empty()) continue;
    auto place = found->find(prefix);
    if (place == found->end())
      place = found->emplace(prefix, BypassedCollection{collections::Keys(prefix), false}).first;
    place->second.*branch = true;
    place->second.has_records |= collections::HasRecordForm(operation.key());
    if (operation.has_delete_() && operation.key() == place->second.keys.definition())
      deleted.push_back(&place->second);
  }
  // Without the definition, every query of an index fails.
  for (BypassedCollection* collection : deleted) collection->*branch = false;
}

std::vector<BypassedCollection> WithValidation(ByPrefix found, const Conditions& conditions) {
  for (const v1::Condition& condition : conditions) {
    if (found.empty()) break;
    if (condition.has_unchanged()) {
      const KeyRange range{condition.key(), condition.unchanged().end()};
      for (auto& [prefix, one] : found) one.validated |= range.Contains(one.keys.definition());
    } else if (auto one = found.find(collections::PrefixOfKey(condition.key()));
               one != found.end() && condition.key() == one->second.keys.definition()) {
      one->second.validated = true;
    }
  }
  std::vector<BypassedCollection> bypassed;
  for (auto& [prefix, collection] : found) {
    if ((collection.in_operations || collection.in_otherwise) &&
        (!collection.validated || collection.has_records))
      bypassed.push_back(std::move(collection));
  }
  return bypassed;
}

template <class Request>
std::vector<BypassedCollection> BypassedByKey(const Request& request) {
  const std::string_view prefix = collections::PrefixOfKey(request.key());
  if (prefix.empty()) return {};
  const BypassedCollection one{.keys = collections::Keys(prefix),
                               .has_records = collections::HasRecordForm(request.key())};
  return WithValidation({{prefix, one}}, request.conditions());
}

// A range that begins earlier deletes the definition before any entry or record.
std::vector<BypassedCollection> BypassedByRange(const KeyRange& range) {
  std::vector<BypassedCollection> bypassed;
  for (collections::Keys& keys : collections::CollectionsAround(range.start)) {
    if (range.start > keys.definition() && !range.Empty() &&
        (range.Overlaps(keys.entries()) || range.Overlaps(keys.records())))
      bypassed.push_back({std::move(keys)});
  }
  return bypassed;
}

}  // namespace

std::vector<BypassedCollection> BypassedCollections(const RequestItem& write) {
  if (write.has_put()) return BypassedByKey(write.put());
  if (write.has_append()) return BypassedByKey(write.append());
  if (write.has_increment()) return BypassedByKey(write.increment());
  if (write.has_delete_()) return BypassedByKey(write.delete_());
  // An atomic deletion becomes a batch, which is examined in its turn.
  if (write.has_delete_range() && !write.delete_range().atomic()) {
    const v1::KeyRange& range = write.delete_range().range();
    return BypassedByRange({range.start(), range.end()});
  }
  if (!write.has_batch()) return {};
  ByPrefix found;
  AddBranch(write.batch().operations(), &BypassedCollection::in_operations, &found);
  AddBranch(write.batch().otherwise(), &BypassedCollection::in_otherwise, &found);
  return WithValidation(std::move(found), write.batch().conditions());
}

}  // namespace kvd::served
